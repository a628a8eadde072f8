#include "lib/rebalance/traffic.h"

#include <fmt/format.h>

#include "lib/base/collections.h"

namespace millrace::rebalance {
namespace {

// The comparisons are false for what is not a number.
bool is_plausible(const kafka::BrokerLoad& load) {
    constexpr double kSumMax = 1e12;  // of all rates of a broker
    const auto is_time = [&](std::int64_t ms) { return ms >= 0 && ms <= load.window_ms; };
    const auto is_share = [](double busy) { return busy == -1 || (busy >= 0 && busy <= 1); };
    bool is_sound = load.window_ms <= INT32_MAX && is_time(load.covered_ms) &&
                    is_time(load.steady_ms) && is_share(load.busy) && is_share(load.recent_busy);
    double sum = 0;
    for (const auto& row : load.replicas) {
        is_sound &= is_time(row.covered_ms);
        for (const auto& [in, out, follower_out, requests] : {row.whole, row.recent}) {
            is_sound &= std::min({in, out, follower_out, requests}) >= 0;
            sum += in + out + follower_out + requests;
        }
    }
    return is_sound && sum <= kSumMax;
}

// A young broker's rate covers only the `share` of the time that the sum covers. Added in full, it
// would count a partition twice that the broker has taken over.
void add_rates(const kafka::LoadRates& rates, double share, auto& sums) {
    const auto add = [share]<class Sum>(Sum& sum, double rate) {
        sum = static_cast<Sum>(std::max(static_cast<double>(sum) + (rate * share), rate));
    };
    add(sums.bytes_in, rates.bytes_in);
    add(sums.bytes_out, rates.bytes_out);
    add(sums.requests, rates.requests);
}

kafka::LoadRates with_all_reads(kafka::LoadRates rates) {
    rates.bytes_out += rates.follower_bytes_out;
    return rates;
}

void add_broker_load(std::int32_t id, const kafka::BrokerLoad& load, double share,
                     Snapshot& snapshot) {
    Broker& broker = snapshot.brokers.at(id);
    if (load.busy >= 0 && load.recent_busy >= 0) {
        broker.load.busy = load.busy;
        broker.recent.busy = load.recent_busy;
    }
    if (load.steady_ms < load.window_ms && snapshot.load_problem.empty()) {
        snapshot.load_problem =
            fmt::format("broker {} has not measured for a whole window since {}", id,
                        load.steady_ms < load.covered_ms ? "a move or an election" : "its start");
    }
    for (const auto& row : load.replicas) {
        add_rates(with_all_reads(row.whole), 1, broker.load);
        add_rates(with_all_reads(row.recent), 1, broker.recent);
        const kafka::TopicPartition at{row.topic, kafka::PartitionId(row.partition)};
        if (Partition* const partition = find_value(snapshot.partitions, at)) {
            // The readers of a follower that has left go to the leader.
            const bool stays = contains(partition->replicas, id);
            add_rates(stays ? row.whole : with_all_reads(row.whole), share, *partition);
            if (stays && row.whole.follower_bytes_out >= 1) {
                partition->follower_bytes_out[id] =
                    static_cast<std::int64_t>(row.whole.follower_bytes_out);
            }
        }
    }
}

}  // namespace

void add_measured_load(const std::map<std::int32_t, kafka::BrokerLoad>& loads, Snapshot& snapshot) {
    std::multimap<double, std::int32_t, std::greater<>> oldest_first;
    for (const auto& [id, broker] : snapshot.brokers) {
        const kafka::BrokerLoad* const load = find_value(loads, id);
        if (load == nullptr || load->window_ms == 0) {
            snapshot.load_problem =
                fmt::format("broker {} does not measure its load, which needs Millrace 0.8", id);
            return;
        }
        if (!is_plausible(*load)) {
            snapshot.load_problem = fmt::format("broker {} reports an impossible load", id);
            return;
        }
        snapshot.window = std::max<Duration>(snapshot.window, 1ms * load->window_ms);
        oldest_first.emplace(std::max(static_cast<double>(load->covered_ms), 1.0), id);
    }
    snapshot.has_traffic = snapshot.is_measured = true;
    snapshot.load_problem.clear();
    for (const auto& [at, partition] : snapshot.partitions) {
        for (const std::int32_t id : partition.replicas) {
            if (!snapshot.brokers.contains(id) && snapshot.load_problem.empty()) {
                snapshot.load_problem = fmt::format("broker {} has replicas, but is offline", id);
            }
        }
    }
    for (const auto& [age, id] : oldest_first) {
        add_broker_load(id, loads.at(id), age / oldest_first.begin()->first, snapshot);
    }
}

void estimate_traffic(const Offsets& offsets, Partition& partition) {
    if (offsets.start < 0 || offsets.recent < offsets.start || offsets.end <= offsets.recent) {
        return;
    }
    const auto rate_up_to = [&](std::int64_t offset) {
        const std::int64_t records =
            std::clamp(offset, offsets.recent, offsets.end) - offsets.recent;
        const double share =
            static_cast<double>(records) / static_cast<double>(offsets.end - offsets.start);
        return static_cast<std::int64_t>(share * static_cast<double>(partition.bytes)) /
               kTrafficSeconds;
    };
    partition.bytes_in = rate_up_to(offsets.end);
    partition.bytes_out = 0;
    for (const std::int64_t offset : offsets.committed) {
        partition.bytes_out += rate_up_to(offset);
    }
}

}  // namespace millrace::rebalance
