// The rebalance planner: which replicas and leaders go where. Pure; equal input gives an equal plan. README.md has the goals.
#pragma once

#include "lib/base/result.h"
#include "lib/rebalance/snapshot.h"

namespace millrace::rebalance {

// Disks count as even within this share of their mean, or within so many bytes: smaller differences are not worth a move.
inline constexpr double kDiskTolerance = 0.05;
inline constexpr double kDiskSlackBytes = 64e6;

enum class Mode {
    full,     // any replica may move
    add,      // replicas move only to the named brokers
    remove,   // all replicas leave the named brokers, and no other moves
    leaders,  // only preferred leaders change; no data moves
};

// What a plan may not do.
struct Restrictions {
    std::vector<std::string> excluded_topics{};  // names; one that ends with * is a prefix
    // To copy. Replicas of brokers that are removed move whatever it says.
    std::optional<std::int64_t> bytes_max{};

    bool excludes(std::string_view topic) const;
};

struct Plan {
    std::vector<Move> moves;  // in the order of their partitions
    // Partitions that break a hard goal and cannot be moved, each as "orders-3: why".
    std::vector<std::string> blocked;
    // The least and the most that a broker has: "replicas 0 to 12, leaders 0 to 4, disk 0 B to 1.5 GB".
    std::string before;
    std::string after;
};

// brokers: those to add or remove; one to remove may be down. Errors: busy while partitions are being reassigned; not_found when a
// broker to add is not registered.
Result<Plan> plan(const Snapshot& snapshot, Mode mode, const BrokerIds& brokers,
                  const Restrictions& restrictions = {});

// "512 B", "1.5 GB": powers of 1000.
std::string bytes_text(std::int64_t bytes);

}  // namespace millrace::rebalance
