#include "tests/sim/balance/judge.h"

#include <fmt/format.h>

#include "lib/base/collections.h"
#include "tests/sim/balance/witness.h"

namespace millrace::rebalance::weeks {
namespace {

constexpr double kAim = 1.1001;
constexpr double kThreshold = 1.2;

bool has_busy_loop(const Cluster& cluster) {
    return std::ranges::any_of(cluster.state.brokers,
                               [](const auto& one) { return one.second.load.busy > 0.7; });
}

}  // namespace

void Judge::expect(Check check, bool holds) {
    const auto index = static_cast<std::size_t>(check);
    ++x_counts.at(index).applied;
    if (!holds) {
        ++x_counts.at(index).failed;
        const Rates most = busiest(x_cluster);
        fmt::print("FAILED in minute {} of --seed {}: {} (in {:.3f}, out {:.3f}, fill {:.2f})\n",
                   x_cluster.now, x_setting.seed, kCheckTexts.at(index), most.in, most.out,
                   fullest(x_cluster));
    }
}

bool Judge::is_steady_since(int minute) const {
    const Surge& surge = x_cluster.surge;
    const auto is_outside = [&](int edge) {
        return edge <= minute - kWindow || edge >= x_cluster.now;
    };
    return is_outside(surge.begin) && is_outside(surge.end);
}

void Judge::tick(bool is_blind) {
    const int now = x_cluster.now;
    if (now - x_seen >= 2 * kWindow) {
        x_gap_ended = now;
    }
    x_seen = is_blind ? x_seen : now;
    double& work = x_work.at(static_cast<std::size_t>(now % kDay / kTick));
    work = 0;
    for (const auto& [id, broker] : x_cluster.state.brokers) {
        work += broker.load.busy.value_or(0);
    }
    if (x_cluster.surge.end != x_cluster.surge.begin + 1 || is_steady_since(now)) {
        x_lasting_peak = std::max(x_lasting_peak, work);
    }
    if (!x_setting.is_calm && !is_steady_since(x_run_began)) {
        x_was_free = false;
    }
    if (const Rates most = busiest(x_cluster); std::max(most.in, most.out) <= kThreshold) {
        x_even_at = now;
    }
    if (x_cluster.state.brokers.size() != x_before_run.state.brokers.size()) {
        x_was_free = false;  // A broker is lost.
    }
    check_surge();
    check_idleness();
    if (now % kDay == 0) {
        check_day();
    }
    if (now % kHour != 0 || is_blind) {
        return;
    }
    if (x_was_free && x_cluster.wave == 0 && !x_setting.data_grows) {
        expect(Check::steady, true);  // A run in this hour would have failed in run_begins.
    }
    const int since = now - (2 * kHour);
    if (now % (6 * kHour) == 3 * kHour && !x_setting.budget && is_steady_since(since) &&
        std::max({x_forgot, x_gap_ended, x_copied_at}) < since && can_be_even(x_cluster)) {
        expect(Check::lasting, now - x_even_at <= 2 * kWindow);
    }
}

void Judge::check_surge() {
    const Surge& surge = x_cluster.surge;
    const auto is_last_tick_until = [&](int age) {
        return x_cluster.now / kTick == (surge.begin + age) / kTick && !surge.rates.empty();
    };
    const auto is_placed_well = [this] {
        return busiest(x_cluster).in < (has_busy_loop(x_cluster) ? kAim : kThreshold) &&
               fullest(x_cluster) < kThreshold &&
               std::ranges::all_of(
                   x_cluster.state.brokers,
                   [this](const auto& one) { return x_cluster.fill(one.first) < 0.79; });
    };
    if (is_last_tick_until(0)) {
        x_was_even =
            x_seen == x_cluster.now && is_placed_well() && busiest(x_cluster).out < kThreshold;
        x_leaders_suffice = false;
    } else if (surge.end == surge.begin + 1) {
        if (x_was_even && is_last_tick_until(3 * kWindow) && !x_setting.data_grows) {
            expect(Check::burst, x_run_began < surge.begin);
        }
    } else if (x_run_began < surge.begin && x_cluster.now >= surge.begin + kWindow - kTick &&
               x_cluster.now <= surge.begin + (2 * kWindow)) {
        x_leaders_suffice = x_was_even && is_placed_well() &&
                            busiest(x_cluster).out > kThreshold + 0.02 &&
                            can_leaders_mend(x_cluster);
    } else if (x_was_even && x_leaders_suffice && is_last_tick_until((2 * kWindow) + kTick)) {
        // This tick sees what the last one within the two windows has done.
        expect(Check::leaders, x_copied_at < surge.begin && x_mended_at > surge.begin);
    }
}

void Judge::check_idleness() {
    const auto brokers = static_cast<double>(x_cluster.state.brokers.size());
    const double remaining = brokers - (x_cluster.has_racks ? 3 : 1);
    // The planner puts even rates before even disks, so the smallest disk may get an equal share.
    double mean_bytes = 0;
    for (const auto& [id, broker] : x_cluster.state.brokers) {
        mean_bytes += static_cast<double>(broker.spaces.front().log_bytes) / brokers;
    }
    const bool is_idle =
        x_setting.scales && remaining >= kReplicas &&
        std::ranges::all_of(x_cluster.state.brokers, [&](const auto& one) {
            const auto size = static_cast<double>(one.second.spaces.front().total_bytes);
            const double most = std::max(
                {one.second.load.busy.value_or(1), x_cluster.fill(one.first), mean_bytes / size});
            return most * brokers / remaining < 0.45;
        });
    if (!is_idle) {
        x_needed_at = x_cluster.now;
    } else if (x_cluster.now - std::max({x_needed_at, x_forgot, x_gap_ended}) ==
               kDay + (2 * kHour)) {
        expect(Check::idle, false);
    }
}

// On the first day a pool finds its size.
void Judge::check_day() {
    if (x_setting.scales && x_setting.is_calm && x_cluster.wave > 0 && x_cluster.now > kDay) {
        expect(Check::wave, x_scalings <= 2);
        const auto brokers = static_cast<double>(x_cluster.state.brokers.size());
        expect(Check::enough, brokers == kBrokersMax || x_lasting_peak / brokers < 0.75);
    }
    x_scalings = 0;
    x_lasting_peak = 0;
}

void Judge::run_begins(Cause cause, const std::vector<Move>& moves) {
    const int now = x_cluster.now;
    const bool is_routine = cause == Cause::skew;
    // A loop above 70 % is a reason of its own, unless a burst is in the window.
    if (x_cluster.surge.end == x_cluster.surge.begin + 1 && is_steady_since(now) &&
        has_busy_loop(x_cluster)) {
        x_was_even = false;
    }
    if (is_routine && x_was_free && x_cluster.wave == 0 && !x_setting.data_grows) {
        expect(Check::steady, false);
    }
    x_was_free =
        is_routine && !x_setting.budget && now - std::max(x_forgot, x_copied_at) > kHour + kTick;
    x_was_even =
        x_was_even && (cause != Cause::brokers || x_cluster.surge.end == x_cluster.surge.begin + 1);
    x_could_be_even = x_was_free && can_be_even(x_cluster);
    x_before_run = x_cluster;
    x_run_began = now;
    for (const Move& move : moves) {
        const auto rack = [this](std::int32_t id) { return x_cluster.has_racks ? id % 3 : id; };
        expect(Check::racks, move.to.size() == kReplicas &&
                                 to_set<std::int32_t>(move.to, rack).size() == kReplicas);
        const auto copies = std::ranges::count_if(
            move.to, [&move](std::int32_t id) { return !contains(move.from, id); });
        if (is_routine && copies > 0) {
            expect(Check::rest, now - value_or(x_moved, move.partition, -kDay) >= kHour);
            x_spent[now] += copies * x_cluster.state.partitions.at(move.partition).bytes;
        }
    }
    if (x_setting.budget && x_spent.contains(now)) {
        std::int64_t spent = 0;
        for (const auto& [minute, bytes] : x_spent) {
            spent += minute > now - kDay ? bytes : 0;
        }
        expect(Check::budget, spent <= *x_setting.budget);
    }
}

void Judge::copies_begun(const Changes& changes) {
    for (const auto& [name, target] : changes.reassign) {
        const Partition& partition = x_cluster.state.partitions.at(name);
        for (const std::int32_t id : partition.replicas) {
            if (!contains(partition.isr, id) && x_cluster.state.brokers.contains(id)) {
                expect(Check::mark, x_cluster.fill(id) <= 0.8);
                x_moved[name] = x_copied_at = x_cluster.now;
            }
        }
    }
}

// The aim holds for each rate that was above the threshold, under the load that the run began with.
void Judge::run_ended() {
    const Rates before = busiest(x_before_run);
    for (auto& [name, partition] : x_before_run.state.partitions) {
        partition.isr = x_cluster.state.partitions.at(name).isr;
        partition.leader = x_cluster.state.partitions.at(name).leader;
    }
    const Rates after = busiest(x_before_run, 10e6);  // An excess of 1 MB/s is not worth a move.
    x_mended_at = after.out <= kAim ? x_cluster.now : x_mended_at;
    for (const auto rate : {&Rates::in, &Rates::out}) {
        if (x_could_be_even && before.*rate > kThreshold) {
            expect(Check::aim, after.*rate <= kAim);
        }
    }
}

void Judge::scales_to(std::int64_t brokers) {
    ++x_scalings;
    if (brokers < std::ssize(x_cluster.state.brokers)) {
        x_was_even = false;
        if (x_cluster.now - std::exchange(x_needed_at, x_cluster.now) >= kDay) {
            expect(Check::idle, true);
        }
        expect(Check::removal, brokers >= 3 &&
                                   x_cluster.now - std::max(x_forgot, x_gap_ended) >= kDay &&
                                   std::ranges::max(x_work) / static_cast<double>(brokers) < 0.5);
        return;
    }
    x_was_even = x_was_even && x_cluster.wave == 0;
    expect(Check::addition,
           brokers <= kBrokersMax &&
               std::ranges::any_of(x_cluster.state.brokers, [this](const auto& one) {
                   return one.second.load.busy > 0.7 ||
                          (x_cluster.fill(one.first) > 0.8 &&
                           one.second.spaces.front().total_bytes >= x_setting.volume_limit);
               }));
}

}  // namespace millrace::rebalance::weeks
