// Decides how many brokers each pool needs, by asking the planner.
#pragma once

#include "lib/rebalance/policy.h"

namespace millrace::rebalance {

struct Pool {
    std::string name;
    BrokerIds brokers;  // in the order in which they would be removed
    std::int64_t min = 1;
    std::int64_t max = INT32_MAX;
    bool is_automatic = false;      // the caller follows the decision
    std::int64_t volume_limit = 0;  // the bytes to which each volume can grow; 0 if it cannot

    bool operator==(const Pool&) const = default;
};

struct SizeDecision {
    // The reason for another number is Overloaded or Underused. Otherwise it is Sufficient,
    // LoadUnknown, Observing, Waiting, NeedsBalancing, AtMaximum or MoreWouldNotHelp.
    Verdict verdict;
    std::optional<std::int64_t> replicas{};  // at most one step away; absent with LoadUnknown
};

struct PoolMemory {
    Streak overloaded{};
    Streak underused{};
    // The planner's last answer, and the figures that it was given.
    Instant asked{};
    BrokerFigures figures{};
    SizeDecision answer{};
};

struct SizeMemory {
    Instant seen{};              // the last complete measurement
    std::vector<Pool> judged{};  // other brokers or limits begin all waits anew
    std::map<std::string, PoolMemory> pools{};
};

// Returns a decision for each pool. Of the automatic pools, at most one changes.
std::vector<SizeDecision> decide_sizes(const Snapshot& snapshot, const std::vector<Pool>& pools,
                                       const Policy& policy, Instant now, SizeMemory& memory);

}  // namespace millrace::rebalance
