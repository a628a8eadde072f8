// Estimates the traffic of partitions from their offsets, so that any Kafka tells it at once. Pure.
#pragma once

#include "lib/rebalance/snapshot.h"

namespace millrace::rebalance {

// Traffic is the mean over so many seconds before now.
inline constexpr std::int64_t kTrafficSeconds = 600;

// Offsets of one partition; -1: unknown.
struct Offsets {
    std::int64_t start = -1;
    std::int64_t end = -1;
    std::int64_t recent = -1;               // of the first record with a timestamp in that time
    std::vector<std::int64_t> committed{};  // by consumer groups
};

// Sets bytes_in and bytes_out. Recent records count with the mean size of all; each group counts with those that it has read of them.
void estimate_traffic(const Offsets& offsets, Partition& partition);

}  // namespace millrace::rebalance
