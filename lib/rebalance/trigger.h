// Decides when a rebalance starts unasked.
#pragma once

#include "lib/rebalance/policy.h"

namespace millrace::rebalance {

struct BalanceMemory {
    // The runs since then are known. All partitions count as moved at that time, and a whole budget
    // as spent. The first decision sets it, unless the caller has.
    std::optional<Instant> known_since{};
    std::map<kafka::TopicPartition, Instant> moved{};  // in the last hour
    std::map<Instant, std::int64_t> copied{};          // bytes, in the last day
    Instant seen{};
    Streak uneven{};
    Streak changing{};
    Instant next_relief{};  // of a full disk
    Instant next_plan{};
    // The last plan that was not worth a run.
    Verdict futile{};
    double futile_skew = 0;
    Instant futile_until{};
};

struct Obstacles {
    std::string to_all{};      // what every run waits for, such as "the rollout"
    std::string to_routine{};  // what a nearly full disk does not wait for
};

struct BalanceDecision {
    // With a run the reason is Uneven or DiskFull. Without one it is Even, LoadUnknown, Observing,
    // Waiting, Resting, BudgetSpent, PartitionTooHot, NoBetterPlan or DiskFull.
    Verdict verdict;
    std::optional<Restrictions> run{};  // start a rebalance in Mode::full with these
};

BalanceDecision decide_balance(const Snapshot& snapshot, const Policy& policy,
                               const Obstacles& obstacles, Instant now, BalanceMemory& memory);

// Records a run that has ended or was stopped. Repeating it with the same time changes nothing.
void note_run(const std::vector<Move>& moves, std::int64_t bytes, Instant ended,
              BalanceMemory& memory);

}  // namespace millrace::rebalance
