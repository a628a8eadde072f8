// A model of brokers, disks and clients, in minutes. It computes its own figures, so the checks do
// not depend on those of the planner.
#pragma once

#include "lib/base/random.h"
#include "lib/rebalance/execution.h"

namespace millrace::rebalance::weeks {

inline constexpr int kTick = 5;
inline constexpr int kWindow = 15;
inline constexpr int kHour = 60;
inline constexpr int kDay = 24 * kHour;
inline constexpr std::size_t kReplicas = 3;
inline constexpr double kLoopBytes = 400e6;  // a second, in and out, saturate a broker

// Bytes a second.
struct Rates {
    double in = 0;
    double out = 0;
};

// Further load on some partitions.
struct Surge {
    int begin = 0;
    int end = 0;
    std::map<const Partition*, Rates> rates{};
};

struct Cluster {
    Snapshot state;
    std::vector<Rates> usual;  // in the order of the partitions
    double wave = 0;           // its height, as a share of the usual load
    Surge surge;
    bool has_racks = false;
    std::int64_t disk_bytes = 0;  // of a new broker
    int now = 0;
    int blind_until = kWindow;

    explicit Cluster(Random& random);

    std::int32_t add_broker();
    // Brings the rates and the disks in `state` up to date.
    void measure();
    void count_disks();
    void carry_out(const Changes& changes);
    void finish_copies();

    // What each broker receives and sends, with replication.
    std::map<std::int32_t, Rates> traffic() const;
    double fill(std::int32_t id) const;
};

// What a partition costs its leader.
inline Rates leader_rates(const Partition& partition) {
    const auto in = static_cast<double>(partition.bytes_in);
    return {in, static_cast<double>(partition.bytes_out) + (in * (kReplicas - 1))};
}

inline double uniform(Random& random, double low, double high) {
    return low + ((high - low) * static_cast<double>(random.below(1001)) / 1000);
}

}  // namespace millrace::rebalance::weeks
