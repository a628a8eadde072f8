// The next step in carrying out a plan. Pure, and without memory: progress is read from the cluster, so whoever has the moves can
// go on where another process stopped.
#pragma once

#include "lib/base/time.h"
#include "lib/rebalance/snapshot.h"

namespace millrace::rebalance {

// Reassignments under way at once in a cluster, and elections in one step.
inline constexpr std::size_t kBatchMax = 1000;

struct Limits {
    std::int64_t throttle = 0;  // bytes a second that a broker sends, and fetches; 0: no limit
    std::int64_t moves_per_broker =
        5;  // copies that a broker sends or receives at once; at least 1
    // The throttle is a default, not a user's choice. It rises above what is written to the moving
    // partitions, and falls towards that while other replicas are behind.
    bool adapts = false;
};

// The settings of a replication throttle (KIP-73).
struct Throttle {
    struct Replicas {
        std::string leaders;  // "partition:broker,…"
        std::string followers;
    };
    std::int64_t rate = 0;  // bytes a second; 0: the settings are removed
    BrokerIds brokers;
    std::map<std::string, Replicas> topics;
    bool is_for_directories = false;  // of moves inside brokers, in place of those between them
};

// Requests to a cluster, in this order.
struct Changes {
    std::map<kafka::TopicPartition, std::optional<BrokerIds>> reassign;  // none: cancel
    std::vector<kafka::TopicPartition> elect;                            // the preferred leader
    std::map<std::int32_t, DirectoryMoves> log_moves;  // by broker; to where a log is: cancel
    std::optional<Throttle> throttle;
};

struct Step {
    Changes changes;
    // Moves that are over. Those of partitions that somebody else deleted or reassigned count, and are left alone.
    std::size_t done = 0;
    std::int64_t bytes_left = 0;
    std::string waiting_for;  // why one of the moves cannot go on; empty: all can
    std::string warning;      // that the throttle may be too low for the moves to end
};

// throttle_set: the rate of the last Changes::throttle that was carried out; 0 at first. The plan is complete when done counts all
// moves and the changes of that step, which remove the throttle, were carried out.
Step next_step(const Snapshot& snapshot, const std::vector<Move>& moves, const Limits& limits,
               std::int64_t throttle_set);

// Whether the disks have filled so much since the moves were planned that these no longer fit.
bool lacks_room(const Snapshot& snapshot, const std::vector<Move>& moves);

// "3/8 moves done, 1.5 GB left", and what it waits for.
std::string progress_text(const Step& step, std::size_t moves);

// The time between two steps. A snapshot lists every partition, so large clusters are asked less often.
inline Duration step_pause(const Snapshot& snapshot) {
    return 300ms + 500us * std::ssize(snapshot.partitions);
}

// Cancels the moves that are under way and, if is_throttled, removes the throttle. What has arrived stays.
Changes stop(const Snapshot& snapshot, const std::vector<Move>& moves, bool is_throttled);

}  // namespace millrace::rebalance
