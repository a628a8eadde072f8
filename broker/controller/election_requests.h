// Leader elections on request: ElectLeaders, /admin/preferred_replica_election, and the periodic
// return to the preferred leaders.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/controller/partition_states.h"
#include "broker/controller/topic_deletions.h"

namespace millrace::broker::controller {

// A requested election, until the leader of each partition is written or refused.
struct Election {
    enum class Origin { request, znode, balancing };  // znode: /admin/preferred_replica_election
    Origin origin = Origin::request;
    ControlToken token;  // of the request
    ElectionKind kind = ElectionKind::preferred;
    std::map<kafka::TopicPartition, bool> open;  // whether a leader has been written for it
    PartitionsAnswer answer;
    Cause cause = {};
};

class ElectionRequests {
 public:
    ElectionRequests(ControlContext& context, PartitionStates& partitions,
                     const TopicDeletions& deletions)
        : x_context(context), x_partitions(partitions), x_deletions(deletions) {}

    void elect_leaders(ControlToken token, ElectionKind kind,
                       const std::set<kafka::TopicPartition>& partitions, const events::Asker& by);
    void preferred_elections_read(
        const std::optional<std::vector<kafka::TopicPartition>>& partitions);
    void balance_leaders();
    void progress(const std::string& name);
    void answer_finished();
    void finished(const PendingElectionsNode&, zk::ErrorCode error);
    // Answers the waiting requests with NOT_CONTROLLER.
    void resign();
    bool empty() const { return x_elections.empty(); }
    std::size_t count_led_elsewhere() const;

 private:
    std::optional<PartitionOutcome> elect_leader(const kafka::TopicPartition& at, ElectionKind kind,
                                                 bool& is_written, NextStates& writes) const;

    ControlContext& x_context;
    PartitionStates& x_partitions;
    const TopicDeletions& x_deletions;
    std::vector<Election> x_elections;
};

}  // namespace millrace::broker::controller
