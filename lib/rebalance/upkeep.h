// Changes that have one purpose each, beside the planner's: another replication factor, the preferred leaders, an empty log directory. Pure.
#pragma once

#include <set>

#include "lib/rebalance/execution.h"
#include "lib/rebalance/planner.h"

namespace millrace::rebalance {

// Gives every partition of the topic so many replicas, spread over the racks, on the brokers with the fewest. Preferred leaders stay.
// avoided: brokers that get no replica and lose theirs first. Errors: busy while a partition of the topic is being reassigned; not_found.
Result<Plan> plan_replicas(const Snapshot& snapshot, const std::string& topic, std::size_t factor,
                           const BrokerIds& avoided);

struct Elections {
    Changes changes;
    // Partitions that a later step has to look at: their preferred leader is registered and catches up, or they are beyond kBatchMax.
    std::int64_t left = 0;
};
Elections elect_preferred(const Snapshot& snapshot);

// One log directory of a broker.
struct Directory {
    bool is_offline = false;
    std::optional<std::int64_t> free_bytes{};
    std::map<kafka::TopicPartition, std::int64_t> logs{};  // with their bytes
    std::set<kafka::TopicPartition> arriving{};            // being copied here
};
using Directories = std::map<std::string, Directory>;                 // by path
using DirectoryMoves = std::map<kafka::TopicPartition, std::string>;  // to this path

struct DirectoryStep {
    DirectoryMoves moves;
    std::string problem;  // why a log cannot move; empty: all can
};
// The next moves that empty the named directories, each to the other directory with the most room.
// moves_max: how many may be under way at once.
DirectoryStep empty_directories(const Directories& directories, const std::set<std::string>& named,
                                std::size_t moves_max);

}  // namespace millrace::rebalance
