// The traffic of partitions: as the brokers have measured it, or estimated from offsets. Pure.
#pragma once

#include "lib/kafka/log_dirs.h"
#include "lib/rebalance/snapshot.h"

namespace millrace::rebalance {

// Adds the answers of the brokers, by their ids, to a snapshot without traffic. If an answer is
// missing or absurd, the snapshot only gains a load_problem.
void add_measured_load(const std::map<std::int32_t, kafka::BrokerLoad>& loads, Snapshot& snapshot);

// An estimate is the mean over so many seconds before now.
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
