// Decides when a volume grows, and to what size.
#pragma once

#include "lib/rebalance/policy.h"

namespace millrace::rebalance {

struct Volume {
    Space space;
    std::int64_t size = 0;  // the bytes that its claim asks for
    std::int64_t limit = 0;
    bool is_receiving = false;  // replicas are being copied, which says nothing about the trend
};

struct GrowthMemory {
    std::optional<Instant> sampled{};
    double total = 0;  // each step needs a trend of its own
    double used = 0;   // bytes, at that time
    double trend = 0;  // bytes in the hour before it
};

struct GrowthDecision {
    Verdict verdict;  // Growing, Sufficient, Resizing, LimitReached or SpaceUnknown
    std::optional<std::int64_t> size{};  // ask for so many bytes
};

GrowthDecision decide_growth(const Volume& volume, const Policy& policy, Instant now,
                             GrowthMemory& memory);

}  // namespace millrace::rebalance
