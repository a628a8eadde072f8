#include "tests/sim/balance/cluster.h"

#include <cmath>
#include <numbers>

#include "lib/base/collections.h"

namespace millrace::rebalance::weeks {
namespace {

constexpr double kRequestBytes = 1e6;

void add_load(Load& load, Rates rates) {
    load.bytes_in += std::llround(rates.in);
    load.bytes_out += std::llround(rates.out);
    load.requests += (rates.in + rates.out) / kRequestBytes;
}

void add_work(Load& load, double bytes) {
    load.busy = std::min(1.0, load.busy.value_or(0) + (bytes / kLoopBytes));
}

// Takes the means of the last minutes.
void measure_span(Cluster& cluster, int minutes, Load Broker::* mean) {
    const Surge& surge = cluster.surge;
    const int now = cluster.now;
    const double level =
        1 - (cluster.wave * std::cos(2 * std::numbers::pi * (now - (minutes / 2.0)) / kDay));
    const double surging =
        std::max(0, std::min(now, surge.end) - std::max(now - minutes, surge.begin)) /
        (1.0 * minutes);
    for (auto& [id, broker] : cluster.state.brokers) {
        broker.*mean = {.busy = 0};
    }
    auto usual = cluster.usual.begin();
    for (auto& [name, partition] : cluster.state.partitions) {
        const Rates more = value_or(surge.rates, &partition, {});
        const Rates rates{(usual->in * level) + (more.in * surging),
                          (usual->out * level) + (more.out * surging)};
        ++usual;
        partition.bytes_in = std::llround(rates.in);
        partition.bytes_out = std::llround(rates.out);
        partition.requests = (rates.in + rates.out) / kRequestBytes;
        for (const std::int32_t id : partition.isr) {
            Load& load = cluster.state.brokers.at(id).*mean;
            add_work(load, rates.in);
            if (id == partition.leader) {
                add_load(load, rates);
                add_work(load, leader_rates(partition).out);
            }
        }
    }
}

}  // namespace

Cluster::Cluster(Random& random) : has_racks(random.chance(0.5)) {
    const auto brokers =
        static_cast<int>(has_racks ? 3 * random.between(1, 2) : random.between(4, 6));
    double work = 0;
    double bytes = 0;
    for (const char* topic : {"clicks", "logs", "orders", "payments"}) {
        const double weight = uniform(random, 1, 3);
        const double readers = uniform(random, 0, 4);
        const double size = uniform(random, 1e9, 20e9);
        for (int index = 0; index < 12; ++index) {
            Partition& partition = state.partitions[{topic, kafka::PartitionId(index)}];
            const auto first = static_cast<int>(random.between(0, brokers - 1));
            partition.replicas =
                partition.isr = {first, (first + 1) % brokers, (first + 2) % brokers};
            partition.leader = first;
            partition.bytes = std::llround(size * uniform(random, 0.7, 1.3));
            const double in = weight * uniform(random, 0.5, 1.5);
            usual.push_back({in, in * readers});
            work += in * ((2 * kReplicas) - 1 + readers);
            bytes += static_cast<double>(partition.bytes) * kReplicas;
        }
    }
    const double most = random.chance(0.2) ? 0.2 : 0.6;  // Some clusters are far too large.
    const double scale = uniform(random, 0.1, most) * brokers * kLoopBytes / work;
    for (Rates& rates : usual) {
        rates = {rates.in * scale, rates.out * scale};
    }
    disk_bytes = std::llround(bytes / brokers / uniform(random, 0.15, most));
    const double inequality = random.chance(0.5) ? 0.4 : 0;
    for (int i = 0; i < brokers; ++i) {
        add_broker();
    }
    count_disks();
    for (auto& [id, broker] : state.brokers) {
        Space& space = broker.spaces.front();
        const double size =
            static_cast<double>(disk_bytes) * uniform(random, 1 - inequality, 1 + inequality);
        space.total_bytes = std::max<std::int64_t>(std::llround(size), space.log_bytes * 10 / 9);
    }
    state.has_traffic = state.is_measured = true;
    state.window = kWindow * 60s;
}

std::int32_t Cluster::add_broker() {
    const std::int32_t id = state.brokers.empty() ? 0 : state.brokers.rbegin()->first + 1;
    state.brokers[id] = {.rack = has_racks ? std::to_string(id % 3) : "",
                         .spaces = {{.free_bytes = disk_bytes, .total_bytes = disk_bytes}}};
    return id;
}

void Cluster::measure() {
    measure_span(*this, 1, &Broker::recent);
    measure_span(*this, kWindow, &Broker::load);
    state.load_problem = now < blind_until ? "a short window" : "";
    count_disks();
}

// A copy that is under way counts with its whole size.
void Cluster::count_disks() {
    for (auto& [id, broker] : state.brokers) {
        broker.spaces.front().log_bytes = 0;
    }
    for (const auto& [name, partition] : state.partitions) {
        for (const std::int32_t id : partition.replicas) {
            if (Broker* broker = find_value(state.brokers, id)) {
                broker->spaces.front().log_bytes += partition.bytes;
            }
        }
    }
    for (auto& [id, broker] : state.brokers) {
        Space& space = broker.spaces.front();
        space.free_bytes = std::max<std::int64_t>(0, space.total_bytes - space.log_bytes);
    }
}

void Cluster::carry_out(const Changes& changes) {
    for (const auto& [name, target] : changes.reassign) {
        Partition& partition = state.partitions.at(name);
        for (const std::int32_t id :
             std::exchange(partition.replicas, target.value_or(partition.isr))) {
            if (!contains(partition.replicas, id)) {
                partition.replicas.push_back(id);
                partition.is_reassigning = true;
            }
        }
    }
    for (const kafka::TopicPartition& name : changes.elect) {
        Partition& partition = state.partitions.at(name);
        partition.leader = partition.replicas.front();
    }
    count_disks();
    blind_until = std::max(blind_until, now + kWindow);
}

void Cluster::finish_copies() {
    for (auto& [name, partition] : state.partitions) {
        if (std::exchange(partition.is_reassigning, false)) {
            partition.replicas.resize(kReplicas);
            partition.isr = partition.replicas;
            if (!contains(partition.isr, partition.leader)) {
                partition.leader = partition.isr.front();
            }
        }
    }
}

std::map<std::int32_t, Rates> Cluster::traffic() const {
    std::map<std::int32_t, Rates> all;
    for (const auto& [id, broker] : state.brokers) {
        all[id] = {};
    }
    for (const auto& [name, partition] : state.partitions) {
        const Rates rates = leader_rates(partition);
        all[partition.leader].out += rates.out;
        for (const std::int32_t id : partition.isr) {
            all[id].in += rates.in;
        }
    }
    return all;
}

double Cluster::fill(std::int32_t id) const {
    const Space& space = state.brokers.at(id).spaces.front();
    return static_cast<double>(space.log_bytes) / static_cast<double>(space.total_bytes);
}

}  // namespace millrace::rebalance::weeks
