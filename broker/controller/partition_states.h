// Keeps every partition led: writes states and assignments to ZooKeeper, and tells the brokers when
// a write has succeeded.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/controller/control_context.h"
#include "broker/controller/reassignment.h"
#include "lib/base/random.h"

namespace millrace::broker::controller {

using NextStates = std::vector<std::pair<std::int32_t, PartitionState>>;
using Moves = std::map<std::int32_t, Move>;

class PartitionStates {
 public:
    PartitionStates(ControlContext& context, Random& random)
        : x_context(context), x_random(random) {}

    // Compares the partitions of a topic with what they should be, and writes the difference.
    void reconcile_topic(const std::string& name, TopicInfo& topic);
    void write_states(const std::string& name, const NextStates& next, const Cause& cause = {});
    void write_moves(const std::string& name, const Moves& moves, const Cause& cause = {});
    void finished(const PendingStates& pending, zk::ErrorCode error);
    void finished(const PendingMoves& pending, zk::ErrorCode error);
    void finished(const PendingTopicId& pending, zk::ErrorCode error);

    // Tells the brokers the state of a partition.
    void announce(const kafka::TopicPartition& at);
    void tell_leader(std::int32_t broker_id, const kafka::TopicPartition& at,
                     bool is_new_partition = false);
    // Deletes the replicas on brokers that the assignment no longer names, unless they are in sync.
    void stop_strangers(const kafka::TopicPartition& at, std::vector<std::int32_t> brokers);

    std::uint64_t unclean_elections() const { return x_unclean_elections; }

 private:
    void count_refusal(const std::string& name, TopicInfo& topic, zk::ErrorCode error) const;
    // Returns nullopt when the partition's state needs no change.
    std::optional<PartitionState> wanted_state(const TopicInfo& topic,
                                               const PartitionInfo& partition) const;
    void write_topic_id(const std::string& name, TopicInfo& topic);
    void announce_untold(const std::string& name, TopicInfo& topic);
    void state_written(const std::string& name, std::int32_t number, PartitionState state,
                       const Cause& cause);
    void stop_replicas(const kafka::TopicPartition& at, const std::vector<std::int32_t>& brokers);

    ControlContext& x_context;
    Random& x_random;
    std::uint64_t x_unclean_elections = 0;
};

}  // namespace millrace::broker::controller
