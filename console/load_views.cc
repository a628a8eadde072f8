#include "console/load_views.h"

#include <nlohmann/json.hpp>

#include "console/verdict.h"

namespace millrace::console {
namespace {

struct Traffic {
    Sum<double> in;
    Sum<double> out;
    Sum<double> requests;

    void add(const kafka::LoadRates& rates) {
        in.add(rates.bytes_in);
        out.add(rates.bytes_out + rates.follower_bytes_out);
        requests.add(rates.requests);
    }
};

// Its window is 0 if the load is unknown.
const kafka::BrokerLoad& current_load(const Broker& broker) {
    static const kafka::BrokerLoad kNone;
    return broker.is_live && !broker.is_slow ? broker.load : kNone;
}

double highest_fill(const Broker& broker) {
    double fill = kUnknown;
    for (const LogDirectory& one : broker.directories) {
        if (!broker.is_slow && disk_use(one) != DiskUse::unknown) {
            const auto total = static_cast<double>(one.total_bytes);
            fill = std::max(fill, 1 - static_cast<double>(one.usable_bytes) / total);
        }
    }
    return fill;
}

}  // namespace

void show_load(Call& call, const ClusterState& state) {
    const bool is_whole = call.has("whole");
    nlohmann::json brokers = nlohmann::json::array();
    for (const auto& [id, broker] : state.brokers) {
        call.warn(broker.is_live ? broker.sizes_trouble.message : "");
        const kafka::BrokerLoad& load = current_load(broker);
        Traffic sum = load.window_ms > 0 ? Traffic{{0}, {0}, {0}} : Traffic{};
        for (const auto& replica : load.replicas) {
            sum.add(is_whole ? replica.whole : replica.recent);
        }
        brokers.push_back(object({{"id", id},
                                  {"in", sum.in.value},
                                  {"out", sum.out.value},
                                  {"requests", sum.requests.value},
                                  {"busy", 100 * (is_whole ? load.busy : load.recent_busy)},
                                  {"fill", 100 * highest_fill(broker)}}));
    }
    call.answer({{"brokers", brokers}});
}

void show_hot_partitions(Call& call, const ClusterState& state) {
    const bool is_whole = call.has("whole");
    std::map<kafka::TopicPartition, Traffic> sums;
    bool is_partial = false;
    for (const auto& [id, broker] : state.brokers) {
        is_partial |= current_load(broker).window_ms <= 0;
        for (const auto& replica : current_load(broker).replicas) {
            sums[{replica.topic, kafka::PartitionId(replica.partition)}].add(
                is_whole ? replica.whole : replica.recent);
        }
    }
    std::vector<Row> rows;
    for (const auto& [at, sum] : sums) {
        // The metadata lacks the topics that the login may not describe.
        if (state.find(at) != nullptr && sum.requests.value > 0) {
            rows.push_back({at.topic, &at, at.partition.value(), -sum.in.value - sum.out.value});
        }
    }
    const auto render = [&](const Row& row) {
        const auto& at = row.as<kafka::TopicPartition>();
        return object({{"topic", row.name},
                       {"partition", row.partition},
                       {"leader", state.find(at)->leader},
                       {"in", sums.at(at).in.value},
                       {"out", sums.at(at).out.value},
                       {"requests", sums.at(at).requests.value}});
    };
    call.answer({{"partitions", call.page(std::move(rows), render)}, {"partial", is_partial}});
}

}  // namespace millrace::console
