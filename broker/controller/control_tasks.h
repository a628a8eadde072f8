// The controller's writes without an outcome, and helpers for requests that name partitions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <ranges>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "broker/controller/control_effects.h"
#include "broker/metadata/zk_records.h"
#include "lib/kafka/uuid.h"

namespace millrace::broker::controller {

// For the events of a write. It is empty if the controller only reacts to the state of the brokers.
struct Cause {
    std::string why = {};
    events::Asker by = {};
};

// What each write is for, until its outcome is known.
struct PendingElection {};
struct PendingStepDown {};
struct PendingStates {
    std::string topic;
    std::vector<std::int32_t> partitions;
    Cause cause;
};
struct PendingTopicId {
    std::string topic;
    kafka::Uuid id;
};
struct PendingRemoval {
    std::string topic;
};
struct PendingProducerIds {
    std::int64_t first = 0;
};
struct PendingMoves {
    std::string topic;
    std::map<std::int32_t, PartitionAssignment> assignments;
    Cause cause;
};
struct PendingListed {  // /admin/reassign_partitions
    ReplicaTargets rest;
};
struct PendingElectionsNode {};  // /admin/preferred_replica_election, to be deleted
struct PendingLevels {
    LevelsRecord record;
};
struct PendingAny {};  // its outcome changes nothing
using Pending = std::variant<PendingElection, PendingStates, PendingTopicId, PendingRemoval,
                             PendingProducerIds, PendingMoves, PendingListed, PendingElectionsNode,
                             PendingLevels, PendingStepDown, PendingAny>;

// The writes without an outcome, and how many operations they hold.
class PendingWrites {
 public:
    WriteTicket add(Pending pending, std::size_t operations);
    // nullopt: no such write is under way.
    std::optional<Pending> take(WriteTicket ticket);
    // The outcomes of all writes under way will be ignored.
    void clear();
    std::size_t operations() const { return x_operations; }

 private:
    std::map<WriteTicket, std::pair<Pending, std::size_t>> x_writes;
    WriteTicket x_next_ticket{1};
    std::size_t x_operations = 0;
};

// The entries of one topic in a map by partition.
template <class Map>
auto entries_of(Map& by_partition, const std::string& topic) {
    return std::ranges::subrange(by_partition.lower_bound({topic, kafka::PartitionId(INT32_MIN)}),
                                 by_partition.upper_bound({topic, kafka::PartitionId(INT32_MAX)}));
}

// Moves the open partitions of a topic into the answer, as far as decide knows their outcome.
template <class Task, class Decide>
void settle(Task& task, const std::string& topic, Decide decide) {
    for (auto [at, end] = entries_of(task.open, topic); at != end;) {
        std::optional<PartitionOutcome> outcome = decide(at->first, at->second);
        if (outcome) {
            task.answer.outcomes.push_back(*std::move(outcome));
            at = task.open.erase(at);
        } else {
            ++at;
        }
    }
}
// The answer when nothing more can be done.
template <class Task>
PartitionsAnswer refused(Task task, kafka::ErrorCode error) {
    for (const auto& [at, asked] : task.open) {
        task.answer.outcomes.push_back({.partition = at, .error = error});
    }
    return std::move(task.answer);
}

}  // namespace millrace::broker::controller
