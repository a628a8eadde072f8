// Changes that have one purpose each, beside the planner's: another replication factor, the preferred leaders, empty or even log directories. Pure.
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

struct DirectoryStep {
    DirectoryMoves moves;
    std::string problem;  // why a log cannot move; empty: all can
};
// The next moves that empty the named directories, each to the other directory with the most room.
// moves_max: how many may be under way at once.
DirectoryStep empty_directories(const Directories& directories, const std::set<std::string>& named,
                                std::size_t moves_max);

// Evens out the log directories of each broker, by their sizes. The snapshot has to hold them. Errors: busy while a log is being moved.
Result<Plan> plan_directories(const Snapshot& snapshot, const Restrictions& restrictions);

}  // namespace millrace::rebalance
