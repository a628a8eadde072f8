// What the controller and the leader of a partition agree on.
#pragma once

#include <cstdint>
#include <vector>

namespace millrace::broker::replica {

// The replica id in a Fetch that reads the committed records of any replica, also of a follower
// (Kafka's DEBUGGING_CONSUMER_ID).
inline constexpr std::int32_t kAnyReplicaReader = -2;

// What the controller says of a partition (LeaderAndIsr). Epochs only grow.
struct Leadership {
    std::int32_t leader = -1;
    std::int32_t leader_epoch = -1;
    std::int32_t partition_epoch = -1;
    std::int32_t controller_epoch = -1;
    std::vector<std::int32_t> isr;
    std::vector<std::int32_t> replicas;
    // Those of the replicas that are new, and that will go, while the partition is on its way to other brokers.
    std::vector<std::int32_t> adding;
    std::vector<std::int32_t> removing;
};

// An ISR that the leader wants to have (AlterPartition). The epochs are those of the state that it is to replace.
// With only a leader epoch, it is a follower's request to compare the logs of the replicas.
struct IsrProposal {
    std::int32_t leader_epoch = -1;
    std::int32_t partition_epoch = -1;
    std::vector<std::int32_t> isr;
};

}  // namespace millrace::broker::replica
