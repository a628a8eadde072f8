#include "tests/sim/balance/witness.h"

#include "lib/base/collections.h"

namespace millrace::rebalance::weeks {
namespace {

std::vector<Partition*> hottest_first(Cluster& cluster, double Rates::* rate) {
    auto all =
        to_vector<Partition*>(cluster.state.partitions, [](auto& one) { return &one.second; });
    std::ranges::sort(all, {},
                      [rate](const Partition* one) { return -(leader_rates(*one).*rate); });
    return all;
}

}  // namespace

Rates busiest(const Cluster& cluster, double mean_min) {
    Rates sum;
    Rates most;
    for (const auto& [id, rates] : cluster.traffic()) {
        sum = {sum.in + rates.in, sum.out + rates.out};
        most = {std::max(most.in, rates.in), std::max(most.out, rates.out)};
    }
    const auto count = static_cast<double>(cluster.state.brokers.size());
    const auto multiple = [&](double Rates::* rate) {
        const double mean = sum.*rate / count;
        return 1 + ((most.*rate - mean) / std::max(mean, mean_min));
    };
    return {multiple(&Rates::in), multiple(&Rates::out)};
}

double fullest(const Cluster& cluster) {
    double sum = 0;
    double most = 0;
    for (const auto& [id, broker] : cluster.state.brokers) {
        sum += cluster.fill(id);
        most = std::max(most, cluster.fill(id));
    }
    return most * static_cast<double>(cluster.state.brokers.size()) / sum;
}

bool can_leaders_mend(Cluster cluster) {
    std::map<std::int32_t, double> out;
    for (Partition* partition : hottest_first(cluster, &Rates::out)) {
        partition->leader =
            std::ranges::min(partition->isr, {}, [&out](std::int32_t id) { return out[id]; });
        out[partition->leader] += leader_rates(*partition).out;
    }
    return busiest(cluster).out <= 1.1;
}

bool can_be_even(Cluster cluster) {
    std::map<std::int32_t, double> in;
    BrokerIds ids = key_vector(cluster.state.brokers);
    for (Partition* partition : hottest_first(cluster, &Rates::in)) {
        std::ranges::sort(ids, {}, [&in](std::int32_t id) { return std::pair(in[id], id); });
        std::set<std::int32_t> racks;
        partition->isr.clear();
        for (const std::int32_t id : ids) {
            if (racks.size() < kReplicas && racks.insert(cluster.has_racks ? id % 3 : id).second) {
                partition->isr.push_back(id);
                in[id] += leader_rates(*partition).in;
            }
        }
        partition->replicas = partition->isr;
    }
    cluster.count_disks();
    return std::ranges::all_of(ids, [&](std::int32_t id) { return cluster.fill(id) <= 0.8; }) &&
           busiest(cluster).in <= 1.1 && can_leaders_mend(std::move(cluster));
}

}  // namespace millrace::rebalance::weeks
