#include "lib/rebalance/sizing.h"

#include <fmt/format.h>

#include "lib/base/collections.h"

namespace millrace::rebalance {
namespace {

constexpr double kFillLow = 0.5;
constexpr double kRise = 0.02;  // of a loop or a disk; it makes the planner's last answer stale

// Volumes grow before brokers are added, so they count with the size that they can reach.
Snapshot with_grown_volumes(Snapshot snapshot, const std::vector<Pool>& pools) {
    for (const Pool& pool : pools) {
        for (const std::int32_t id : pool.brokers) {
            for (Space& space : snapshot.brokers.at(id).spaces) {
                // A file system is a little smaller than its volume, even at the limit.
                const std::int64_t more = pool.volume_limit - space.total_bytes;
                if (more > pool.volume_limit / 10) {
                    space.free_bytes += more;
                    space.total_bytes += more;
                }
            }
        }
    }
    return snapshot;
}

// The decision about one pool, on complete measurements.
struct Sizing {
    const Snapshot& snapshot;
    const BrokerFigures& figures;
    const std::vector<Pool>& pools;
    const Pool& pool;
    const Policy& policy;
    std::int64_t size = std::ssize(pool.brokers);

    SizeDecision decide(Instant now, PoolMemory& memory) const {
        const bool is_overloaded = overload(figures, pool.brokers) > 0;
        if (is_overloaded != memory.overloaded.since.has_value()) {
            memory = {};
        }
        memory.overloaded.note(is_overloaded, now);
        if (!is_overloaded && (size <= pool.min || !has_slack(figures))) {
            memory.underused = {};
            return sufficient();
        }
        const bool may_ask =
            !is_overloaded || (memory.overloaded.has_lasted(policy.patience, now) && is_pressed());
        if (may_ask && is_stale(memory, now)) {
            memory.answer = is_overloaded ? try_more() : try_fewer();
            memory.asked = now;
            memory.figures = figures;
        }
        const bool needs_fewer = memory.answer.replicas.value_or(size) < size;
        memory.underused.note(needs_fewer, now);
        if (needs_fewer && !memory.underused.has_lasted(policy.shrink_after, memory.asked)) {
            const Duration low = now - memory.underused.since.value_or(now);
            return {
                {"Observing",
                 fmt::format(
                     "fewer brokers would have done for {} of the required {} minutes; a peak or "
                     "a gap in the measurements, as in a long move, restarts the count",
                     low / 60s, policy.shrink_after / 60s)},
                size};
        }
        if (!memory.answer.replicas) {
            return {{"Observing", peaks(figures) + "; waiting to see whether that lasts"}, size};
        }
        return memory.answer;
    }

    SizeDecision sufficient() const { return {{"Sufficient", "the brokers fit the load"}, size}; }

    bool is_stale(const PoolMemory& memory, Instant now) const {
        const auto has_risen = [&memory](const auto& one) {
            const Figures before = value_or(memory.figures, one.first, {});
            return one.second.busy > before.busy.value_or(0) + kRise ||
                   one.second.fill > before.fill.value_or(0) + kRise;
        };
        // A removal may begin at any look after the wait, so none rests on an earlier plan.
        const bool ends_wait =
            memory.underused.has_lasted(policy.shrink_after, now) &&
            (pool.is_automatic || !memory.underused.has_lasted(policy.shrink_after, memory.asked));
        return !memory.answer.replicas || ends_wait || now - memory.asked >= policy.hour() ||
               (now - memory.asked >= policy.patience && std::ranges::any_of(figures, has_risen));
    }

    // Whether the overload is more than the trace of a burst that has ended.
    bool is_pressed() const {
        return std::ranges::any_of(pool.brokers, [this](std::int32_t id) {
            return snapshot.brokers.at(id).recent.busy > policy.busy_high ||
                   figures.at(id).fill > kFillMark;
        });
    }

    // The sum of the shares by which these brokers are above their marks.
    double overload(const BrokerFigures& all, const BrokerIds& ids) const {
        double sum = 0;
        for (const std::int32_t id : ids) {
            sum += std::max(0.0, all.at(id).busy.value_or(0) - policy.busy_high) +
                   std::max(0.0, all.at(id).fill.value_or(0) - kFillMark);
        }
        return sum;
    }

    bool has_slack(const BrokerFigures& all) const {
        return std::ranges::all_of(all, [this](const auto& one) {
            return one.second.busy.value_or(1) < policy.busy_low &&
                   one.second.fill.value_or(1) < kFillLow;
        });
    }

    static std::string peaks(const BrokerFigures& all) {
        double busy = 0;
        double fill = 0;
        for (const auto& [id, one] : all) {
            busy = std::max(busy, one.busy.value_or(0));
            fill = std::max(fill, one.fill.value_or(0));
        }
        return fmt::format("loops are up to {:.0f} % busy and disks up to {:.0f} % full",
                           100 * busy, 100 * fill);
    }

    std::map<std::string, std::int64_t> racks() const {
        std::map<std::string, std::int64_t> sizes;
        for (const std::int32_t id : pool.brokers) {
            ++sizes[snapshot.brokers.at(id).rack];
        }
        return sizes;
    }

    // What the best plan leaves once empty brokers have brought the pool to this size.
    std::pair<double, std::string> overload_with(std::int64_t count) const {
        Snapshot larger = with_grown_volumes(snapshot, pools);
        std::vector<Space> spaces = larger.brokers.at(pool.brokers.front()).spaces;
        for (Space& space : spaces) {
            space.free_bytes += std::exchange(space.log_bytes, 0);
            space.log_count = 0;
        }
        BrokerIds ids = pool.brokers;
        auto sizes = racks();
        for (std::int32_t id = 0; std::ssize(ids) < count; ++id) {
            auto& [rack, members] =
                *std::ranges::min_element(sizes, {}, [](const auto& one) { return one.second; });
            if (larger.brokers.emplace(id, Broker{rack, spaces}).second) {
                ++members;
                ids.push_back(id);
            }
        }
        const Result<Plan> best = plan(larger, Mode::full, {}, {policy.excluded_topics});
        const BrokerFigures after = best ? best->brokers_after : figures_of(larger);
        return {overload(after, ids), "with the best plan, " + peaks(after)};
    }

    SizeDecision try_more() const {
        const auto [left, why] = overload_with(size);
        if (left == 0) {
            return {{"NeedsBalancing", "a rebalance or the growth of volumes is enough"}, size};
        }
        if (size >= pool.max) {
            return {{"AtMaximum", why + "; raise the maximum of the pool"}, size};
        }
        // A step is also right if it is only the first of several.
        const std::int64_t next = std::min(size + std::ssize(racks()), pool.max);
        const std::int64_t far = 2 * size;
        if (overload_with(next).first <= left / 2 ||
            (far > next && overload_with(far).first <= left / 2)) {
            return {{"Overloaded", why}, next};
        }
        return {{"MoreWouldNotHelp", why + "; the partitions or racks allow no relief"}, size};
    }

    // The planner blocks a drain that leaves fewer brokers than a partition has replicas.
    SizeDecision try_fewer() const {
        const std::int64_t step = std::ssize(racks());
        const std::int64_t next = std::max({size - step, step, pool.min});
        if (next >= size) {
            return sufficient();
        }
        const auto drain =
            plan(snapshot, Mode::remove, {pool.brokers.begin(), pool.brokers.end() - next});
        if (!drain || !drain->blocked.empty() || !has_slack(drain->brokers_after)) {
            return sufficient();
        }
        return {
            {"Underused", fmt::format("with {} brokers, {}", next, peaks(drain->brokers_after))},
            next};
    }
};

std::string sizing_doubt(const Snapshot& snapshot, const std::vector<Pool>& pools) {
    for (const Pool& pool : pools) {
        for (const std::int32_t id : pool.brokers) {
            const Broker* broker = find_value(snapshot.brokers, id);
            if (broker != nullptr && broker->is_cordoned) {
                return fmt::format("broker {} is cordoned", id);
            }
            if (snapshot.load_problem.empty() && (broker == nullptr || !broker->load.busy)) {
                return fmt::format("broker {} has not reported its load", id);
            }
        }
    }
    return load_doubt(snapshot);
}

}  // namespace

std::vector<SizeDecision> decide_sizes(const Snapshot& snapshot, const std::vector<Pool>& pools,
                                       const Policy& policy, Instant now, SizeMemory& memory) {
    if (const std::string doubt = sizing_doubt(snapshot, pools); !doubt.empty()) {
        return {pools.size(), SizeDecision{{"LoadUnknown", doubt}}};
    }
    // A measurement looks back for one window. A longer gap may hide the peak.
    const Duration gap_max = snapshot.window + std::min(policy.patience, Policy{}.patience);
    if (now < memory.seen || now - memory.seen > gap_max || memory.judged != pools) {
        memory = {.judged = pools};
    }
    memory.seen = now;
    const BrokerFigures figures = figures_of(snapshot);
    std::vector<SizeDecision> decisions;
    const Pool* changing = nullptr;
    for (const Pool& pool : pools) {
        const Sizing sizing{snapshot, figures, pools, pool, policy};
        SizeDecision& decision =
            decisions.emplace_back(sizing.decide(now, memory.pools[pool.name]));
        const bool changes = pool.is_automatic && decision.replicas != sizing.size;
        if (changes && changing != nullptr) {
            decision = {{"Waiting", "the pool " + changing->name + " changes first"}, sizing.size};
        } else if (changes) {
            changing = &pool;
        }
    }
    return decisions;
}

}  // namespace millrace::rebalance
