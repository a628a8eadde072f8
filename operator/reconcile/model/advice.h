// What the last look at a cluster's load has concluded. It is lost with the operator's process.
#pragma once

#include "operator/api/metadata.h"

namespace millrace::kube_operator::reconcile {

// Types of conditions: the first of a cluster, the others of a pool.
inline constexpr const char* kBalanced = "Balanced";
inline constexpr const char* kScalingBlocked = "ScalingBlocked";
inline constexpr const char* kGrowthBlocked = "GrowthBlocked";

struct PoolAdvice {
    std::int64_t generation = 0;  // of the pool at that time
    std::int64_t brokers = 0;     // that it had
    std::optional<std::int64_t> replicas{};
    api::Condition why{};
    std::map<std::string, std::int64_t> grown{};  // the bytes to ask for, by claim
    std::optional<api::Condition> growth_block{};

    bool operator==(const PoolAdvice&) const = default;
};

struct Advice {
    std::optional<api::Condition> balance{};
    std::string run{};                          // the name of a Rebalance to create
    std::optional<std::int64_t> bytes_max{};    // that it may copy
    std::map<std::string, PoolAdvice> pools{};  // by UID

    bool operator==(const Advice&) const = default;
};

}  // namespace millrace::kube_operator::reconcile
