// Starts and cancels reassignments (KIP-455), requested over the API or in
// /admin/reassign_partitions. Every step is one multi of assignments and states, so the next
// controller can continue from what it reads.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/controller/partition_states.h"
#include "broker/controller/topic_deletions.h"

namespace millrace::broker::controller {

// A request to move partitions, until the start of each move is written or refused.
struct Reassignment {
    struct Asked {
        std::optional<std::vector<std::int32_t>> target;  // nullopt cancels the move
        bool is_written = false;
        bool may_resize = true;  // whether the replication factor may change
    };
    ControlToken token;
    std::map<kafka::TopicPartition, Asked> open;
    PartitionsAnswer answer;
    events::Asker by;
};

// The content of /admin/reassign_partitions.
struct ListedReassignments {
    ReplicaTargets targets;
    std::int32_t node_version = 0;
    std::set<kafka::TopicPartition> superseded;  // by a request over the API
    std::set<kafka::TopicPartition> finished;    // arrived or refused
    bool is_being_written = false;
    std::size_t targets_max = SIZE_MAX;  // lowered when the node is refused for its size
};

class ReassignmentRequests {
 public:
    ReassignmentRequests(ControlContext& context, PartitionStates& partitions,
                         const TopicDeletions& deletions)
        : x_context(context), x_partitions(partitions), x_deletions(deletions) {}

    void alter_reassignments(ControlToken token, const WantedReplicas& wanted, bool may_resize,
                             const events::Asker& by);
    void listed_reassignments_read(std::optional<ListedReassignments> listed);
    void progress(const std::string& name);
    void answer_finished();
    void update_listed_node();
    void finished(const PendingListed& pending, zk::ErrorCode error);
    // Answers the waiting requests with NOT_CONTROLLER.
    void resign();
    bool empty() const { return x_reassignments.empty(); }

 private:
    std::optional<PartitionOutcome> reassign(const kafka::TopicPartition& at,
                                             Reassignment::Asked& asked, bool is_listed,
                                             Moves& moves);

    ControlContext& x_context;
    PartitionStates& x_partitions;
    const TopicDeletions& x_deletions;
    std::vector<Reassignment> x_reassignments;
    std::optional<ListedReassignments> x_listed;
};

}  // namespace millrace::broker::controller
