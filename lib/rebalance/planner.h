// The rebalance planner: which replicas and leaders go where. Pure; equal input gives an equal plan. README.md has the goals.
#pragma once

#include "lib/base/result.h"
#include "lib/rebalance/snapshot.h"

namespace millrace::rebalance {

// Disks count as even within this share of their mean, or within so many bytes: smaller differences are not worth a move.
inline constexpr double kDiskTolerance = 0.05;
inline constexpr double kDiskSlackBytes = 64e6;
// The same for the rates of brokers. The slacks are per second.
inline constexpr double kTrafficTolerance = 0.1;
inline constexpr double kTrafficSlackBytes = 1e6;
inline constexpr double kSlackRequests = 500;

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
    // These have moved lately. They are copied only for a hard goal, but their leaders may change.
    std::set<kafka::TopicPartition> resting{};

    bool excludes(std::string_view topic) const;
};

// What one broker has: before a plan with the present leaders, and after it with the preferred ones.
// Rates are per second.
struct Figures {
    std::int64_t replicas = 0;
    std::int64_t leaders = 0;
    std::int64_t bytes = 0;
    std::int64_t bytes_in = 0;   // as leader and as follower
    std::int64_t bytes_out = 0;  // to consumers and to followers
    std::int64_t requests = 0;
    std::optional<double> busy{};  // the share of its loop; a prediction can exceed 1
    std::optional<double> fill{};  // of its disks together; 0.8 is the mark
};
using BrokerFigures = std::map<std::int32_t, Figures>;

struct Plan {
    std::vector<Move> moves;  // in the order of their partitions
    // Partitions that break a hard goal and cannot be moved, each as "orders-3: why".
    std::vector<std::string> blocked;
    // The least and the most that a broker has: "replicas 0 to 12, leaders 0 to 4, disk 0 B to 1.5 GB".
    std::string before;
    std::string after;
    BrokerFigures brokers_before{};
    BrokerFigures brokers_after{};  // without the removed brokers that end empty
    std::int64_t bytes = 0;         // to copy between brokers
    // Each of these alone has a higher rate than a balanced broker may have.
    std::vector<kafka::TopicPartition> too_hot{};
    // "measured", "measured only in part", "estimated from offsets" or "unknown", and after a colon what is missing.
    std::string load{};
};

// The figures as they are, at a small part of the cost of a plan.
BrokerFigures figures_of(const Snapshot& snapshot);

// brokers: those to add or remove; one to remove may be down. Errors: busy while partitions are being reassigned; not_found when a
// broker to add is not registered. To ask what a further broker would change, put one with a rack and spaces into the snapshot.
Result<Plan> plan(const Snapshot& snapshot, Mode mode, const BrokerIds& brokers,
                  const Restrictions& restrictions = {});

// "512 B", "1.5 GB": powers of 1000.
std::string bytes_text(std::int64_t bytes);

}  // namespace millrace::rebalance
