#include "tests/sim/balance/week.h"

#include <fmt/format.h>

#include <cmath>

#include "lib/base/check.h"
#include "lib/base/collections.h"
#include "lib/rebalance/growth.h"
#include "lib/rebalance/sizing.h"
#include "lib/rebalance/trigger.h"
#include "tests/sim/balance/judge.h"

namespace millrace::rebalance::weeks {
namespace {

enum class Event {
    none,
    burst,
    lost_memory,
    absurd_load,
    readers,
    hot_key,
    batch_job,
    lost_broker
};
constexpr std::array kEventNames{"no event", "burst",   "lost memory", "absurd load",
                                 "readers",  "hot key", "batch job",   "lost broker"};

struct Memory {
    BalanceMemory balance;
    SizeMemory size;
    std::map<std::int32_t, GrowthMemory> growth;
};

class Week {
 public:
    Week(std::uint64_t seed, bool is_verbose, Counts& counts)
        : x_random(seed),
          x_cluster(x_random),
          x_setting{.seed = seed,
                    .is_calm = x_random.chance(0.35),
                    .scales = x_random.chance(0.6),
                    .data_grows = x_random.chance(0.3),
                    .volume_limit = x_random.chance(0.5) ? 2 * x_cluster.disk_bytes : 0},
          x_judge(x_cluster, x_setting, counts),
          x_is_verbose(is_verbose) {
        x_cluster.wave = x_random.chance(0.6) ? uniform(x_random, 0.2, 0.6) : 0;
        if (x_random.chance(0.25)) {
            x_policy.bytes_per_day = x_setting.budget = x_random.between(20, 200) * 1'000'000'000;
        }
    }

    void run() {
        for (int& now = x_cluster.now; now <= 7 * kDay; now += kTick) {
            if (!x_run) {
                change_world();
            }
            x_cluster.finish_copies();
            x_cluster.measure();
            const bool is_blind = now < std::max(x_cluster.blind_until, x_absurd_until);
            x_judge.tick(is_blind);
            grow_volumes();
            decide(is_blind);
            execute();
        }
    }

 private:
    Instant instant() const { return {x_cluster.now * 60s}; }
    Snapshot& state() { return x_cluster.state; }
    auto& any_of(auto& map) {
        return *std::next(map.begin(), x_random.between(0, std::ssize(map) - 1));
    }

    void tell(std::string_view what, std::string_view detail = "") const {
        if (x_is_verbose) {
            fmt::print("{:5} {} {}\n", x_cluster.now, what, detail);
        }
    }

    void change_world() {
        const int now = x_cluster.now;
        if (x_setting.data_grows && now % kHour == 0) {
            for (auto& [name, partition] : state().partitions) {
                partition.bytes += name.topic < "m" ? partition.bytes / 200 : 0;
            }
        }
        if (x_lost && now + kWindow >= x_cluster.blind_until) {
            end_outage();
        }
        if (now == 0 || now % (6 * kHour) != 0) {
            return;
        }
        const std::size_t drawn = x_setting.is_calm ? x_random.below(x_random.chance(0.2) ? 4 : 2)
                                                    : x_random.below(kEventNames.size());
        tell(kEventNames.at(drawn));
        const auto event = static_cast<Event>(drawn);
        if (event == Event::lost_memory) {
            x_memory = {};
            x_judge.memory_lost();
        } else if (event == Event::absurd_load) {
            x_absurd_until = now + kHour;
        } else if (event == Event::lost_broker) {
            lose_broker();
        } else if (event != Event::none) {
            begin_surge(event);
        }
    }

    void begin_surge(Event event) {
        const int begin = x_cluster.now + static_cast<int>(x_random.below(kTick));
        const int length = event == Event::batch_job ? kHour : 4 * kHour;
        Surge surge{begin, begin + (event == Event::burst ? 1 : length)};
        const auto& [chosen_name, chosen] = any_of(state().partitions);
        const double factor = uniform(x_random, 0.5, 2);
        for (const auto& [name, partition] : state().partitions) {
            const double in = factor * static_cast<double>(partition.bytes_in);
            const double out = factor * leader_rates(partition).out;
            if (event == Event::burst && partition.leader == chosen.leader) {
                surge.rates[&partition] = {5 * in, 5 * out};
            } else if (event == Event::readers && partition.leader == chosen.leader) {
                surge.rates[&partition] = {0, out / 2};
            } else if (event == Event::hot_key && name == chosen_name) {
                surge.rates[&partition] = {6 * in, 3 * out};
            } else if (event == Event::batch_job && name.topic == chosen_name.topic) {
                surge.rates[&partition] = {in, out};
            }
        }
        x_cluster.surge = std::move(surge);
    }

    void lose_broker() {
        x_lost = state().brokers.extract(any_of(state().brokers).first);
        for (auto& [name, partition] : state().partitions) {
            std::erase(partition.isr, x_lost.key());
            partition.leader =
                partition.leader == x_lost.key() ? partition.isr.front() : partition.leader;
        }
        x_cluster.blind_until = x_cluster.now + static_cast<int>(x_random.between(30, 120));
    }

    // The broker returns, or the others take its replicas.
    void end_outage() {
        auto lost = std::exchange(x_lost, {});
        if (!x_cluster.has_racks && x_random.chance(0.2)) {
            x_cluster.count_disks();
            start(Cause::brokers, Mode::remove, {lost.key()});
        }
        if (!x_run) {
            state().brokers.insert(std::move(lost));
            const bool elects = x_random.chance(0.5);
            for (auto& [name, partition] : state().partitions) {
                partition.isr = partition.replicas;
                partition.leader = elects ? partition.replicas.front() : partition.leader;
            }
        }
    }

    void grow_volumes() {
        const std::int64_t limit = x_setting.volume_limit;
        for (auto& [id, broker] : state().brokers) {
            Space& space = broker.spaces.front();
            const std::int64_t before = space.total_bytes;
            const std::int64_t size = decide_growth({space, before, limit, x_run.has_value()},
                                                    x_policy, instant(), x_memory.growth[id])
                                          .size.value_or(before);
            // The data grows slowly, so only a move can look like a steep trend.
            const bool is_due = before < limit && x_cluster.fill(id) >= 0.75;
            if (is_due || size != before) {
                x_judge.expect(Check::growth,
                               is_due && size >= std::min(limit, before * 5 / 4) && size <= limit);
                space.free_bytes += size - before;
                space.total_bytes = size;
            }
        }
    }

    void decide(bool is_blind) {
        if (x_cluster.now < x_absurd_until) {
            state().partitions.begin()->second.requests = x_setting.seed % 2 == 0 ? 1e15 : -1;
        }
        Pool pool{"pool", key_vector(state().brokers), 1, kBrokersMax,
                  true,   x_setting.volume_limit};
        std::ranges::reverse(pool.brokers);
        const std::int64_t present = std::ssize(pool.brokers);
        const SizeDecision size =
            x_setting.scales
                ? decide_sizes(state(), {pool}, x_policy, instant(), x_memory.size).front()
                : SizeDecision{};
        const std::int64_t wanted = size.replicas.value_or(present);
        const BalanceDecision balance =
            decide_balance(state(), x_policy, {x_run || wanted != present ? "a run" : ""},
                           instant(), x_memory.balance);
        const bool is_urgent = balance.verdict.reason == "DiskFull";
        if (is_blind && !x_run) {
            x_judge.expect(Check::blind, wanted == present && (!balance.run || is_urgent));
        }
        if (const std::string reasons = balance.verdict.reason + " " + size.verdict.reason;
            std::exchange(x_reasons, reasons) != reasons) {
            tell(reasons, balance.verdict.message + " | " + size.verdict.message);
        }
        if (balance.run) {
            start(is_urgent ? Cause::full_disk : Cause::skew, Mode::full, {}, *balance.run);
        } else if (!x_run && wanted != present) {
            scale(pool.brokers, wanted);
        }
    }

    void scale(const BrokerIds& present, std::int64_t wanted) {
        x_judge.scales_to(wanted);
        if (wanted < std::ssize(present)) {
            x_leaving.assign(present.begin(), present.end() - wanted);
            start(Cause::brokers, Mode::remove, x_leaving);
            CHECK(x_run.has_value());
            return;
        }
        BrokerIds added;
        while (std::ssize(state().brokers) < wanted) {
            added.push_back(x_cluster.add_broker());
        }
        start(Cause::brokers, Mode::add, added);
    }

    void start(Cause cause, Mode mode, const BrokerIds& ids, const Restrictions& allowed = {}) {
        Result<Plan> found = plan(state(), mode, ids, allowed);
        CHECK(found.has_value());
        if (mode != Mode::remove || found->blocked.empty()) {
            tell("run", fmt::format("of {} moves and {} on {} brokers\n\t{}\n\t{}",
                                    found->moves.size(), bytes_text(found->bytes),
                                    state().brokers.size(), found->before, found->after));
            x_judge.run_begins(cause, found->moves);
            x_run = std::move(*found);
        }
    }

    // A copy takes one tick, and an election no time.
    void execute() {
        while (x_run) {
            const Step step = next_step(state(), x_run->moves, {}, 0);
            x_cluster.carry_out(step.changes);
            x_judge.copies_begun(step.changes);
            if (step.done == x_run->moves.size()) {
                note_run(x_run->moves, x_run->bytes, instant(), x_memory.balance);
                x_run.reset();
                for (const std::int32_t id : std::exchange(x_leaving, {})) {
                    state().brokers.erase(id);
                    x_memory.growth.erase(id);
                }
                x_judge.run_ended();
            } else if (step.changes.reassign.empty() && step.changes.elect.empty()) {
                return;
            }
        }
    }

    Random x_random;
    Cluster x_cluster;
    Setting x_setting;
    Judge x_judge;
    bool x_is_verbose;
    Policy x_policy;
    Memory x_memory;
    std::optional<Plan> x_run;
    BrokerIds x_leaving;
    std::map<std::int32_t, Broker>::node_type x_lost;
    int x_absurd_until = 0;
    std::string x_reasons;
};

}  // namespace

bool run_weeks(std::uint64_t first, std::uint64_t seeds, bool is_verbose, bool expects_all) {
    Counts counts{};
    for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
        Week(seed, is_verbose, counts).run();
    }
    fmt::print("applied failed\n");
    for (std::size_t i = 0; i < counts.size(); ++i) {
        fmt::print("{:7} {:6} {}\n", counts.at(i).applied, counts.at(i).failed, kCheckTexts.at(i));
    }
    return std::ranges::all_of(counts, [expects_all](const Count& count) {
        return count.failed == 0 && (count.applied > 0 || !expects_all);
    });
}

}  // namespace millrace::rebalance::weeks
