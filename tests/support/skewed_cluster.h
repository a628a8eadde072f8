// Random clusters with an uneven load, for the tests and the benchmark of the rebalance planner.
#pragma once

#include <cmath>

#include "lib/base/random.h"
#include "lib/rebalance/planner.h"

namespace millrace::testing {

struct ClusterShape {
    std::int32_t brokers = 3;
    std::int32_t partitions = 8;
    std::size_t factor = 1;
    std::int32_t racks = 0;  // 0: each broker is on its own
    std::int32_t topic_size = 12;
    double spread = 10;  // between the least and the most of a partition's size, and of each rate
};

// Brokers with low ids have more replicas than the others.
inline rebalance::Snapshot skewed_cluster(const ClusterShape& shape, std::uint64_t seed) {
    Random random(seed);
    const auto share = [&] { return static_cast<double>(random.below(1'000'000)) / 1e6; };
    const auto up_to = [&](double most) {
        return std::llround(most / std::pow(shape.spread, share()));
    };
    const std::int32_t racks = shape.racks == 0 ? shape.brokers : shape.racks;
    rebalance::Snapshot snapshot{.has_traffic = true, .is_measured = true};
    for (std::int32_t id = 0; id < shape.brokers; ++id) {
        snapshot.brokers[id].rack = std::to_string(id % racks);
    }
    for (std::int32_t i = 0; i < shape.partitions; ++i) {
        rebalance::BrokerIds ids;
        for (std::set<std::int32_t> used; ids.size() < shape.factor;) {
            const auto id = static_cast<std::int32_t>(std::pow(share(), 1.4) * shape.brokers);
            if (used.insert(id % racks).second) {
                ids.push_back(id);
            }
        }
        const std::int64_t in = up_to(30e6);
        const kafka::TopicPartition name{"topic-" + std::to_string(i / shape.topic_size),
                                         kafka::PartitionId(i % shape.topic_size)};
        snapshot.partitions[name] = {
            .replicas = ids,
            .isr = ids,
            .leader = ids.front(),
            .bytes = up_to(10e9),
            .bytes_in = in,
            .bytes_out = in * static_cast<std::int64_t>(1 + random.below(3))};
    }
    return snapshot;
}

inline rebalance::Snapshot carried_out(rebalance::Snapshot snapshot, const rebalance::Plan& plan) {
    for (const rebalance::Move& move : plan.moves) {
        rebalance::Partition& partition = snapshot.partitions.at(move.partition);
        partition.replicas = partition.isr = move.to;
        partition.leader = move.to.front();
    }
    return snapshot;
}

// The highest rate of any kind on any broker, as a multiple of its mean.
inline double busiest_to_mean(const rebalance::BrokerFigures& brokers) {
    using rebalance::Figures;
    double ratio = 0;
    for (const auto rate : {&Figures::bytes_in, &Figures::bytes_out, &Figures::requests}) {
        double sum = 1;
        double most = 0;
        for (const auto& [id, figures] : brokers) {
            sum += static_cast<double>(figures.*rate);
            most = std::max(most, static_cast<double>(figures.*rate));
        }
        ratio = std::max(ratio, most * static_cast<double>(brokers.size()) / sum);
    }
    return ratio;
}

}  // namespace millrace::testing
