#include "lib/rebalance/trigger.h"

#include <fmt/format.h>

#include <cmath>

#include "lib/base/collections.h"
#include "lib/rebalance/room.h"

namespace millrace::rebalance {
namespace {

constexpr double kFillFloor = 0.1;
constexpr double kNotable = 0.05;  // smaller shares of a load are noise

struct Skew {
    double sum = 0;     // of the shares by which brokers are above the planner's aim
    std::string worst;  // empty if no broker is above the threshold
    std::set<std::string_view> above_aim;  // names of figures
    std::set<std::string_view> above_threshold;
};

Skew skew_of(const BrokerFigures& brokers, const Policy& policy) {
    Skew skew;
    // A pool gets no broker while a rebalance would do, so a busy loop makes a smaller skew count.
    const bool is_busy = std::ranges::any_of(
        brokers, [&policy](const auto& one) { return one.second.busy > policy.busy_high; });
    double highest = is_busy ? std::min(policy.threshold, kTrafficTolerance) : policy.threshold;
    const auto add = [&](std::string_view name, auto figure, double floor) {
        double mean = 0;
        for (const auto& [id, figures] : brokers) {
            mean += static_cast<double>(std::invoke(figure, figures));
        }
        mean /= static_cast<double>(brokers.size());
        for (const auto& [id, figures] : brokers) {
            const double above = static_cast<double>(std::invoke(figure, figures)) - mean;
            const double share = above / std::max({mean, floor / policy.threshold, kFillFloor});
            if (share > kTrafficTolerance) {
                skew.sum += share - kTrafficTolerance;
                skew.above_aim.insert(name);
            }
            if (share > policy.threshold) {
                skew.above_threshold.insert(name);
            }
            if (share > highest && above > floor) {
                highest = share;
                skew.worst = fmt::format("broker {} is {:.0f} % above the mean in {}", id,
                                         100 * above / mean, name);
            }
        }
    };
    add("bytes in", &Figures::bytes_in, kTrafficSlackBytes);
    add("bytes out", &Figures::bytes_out, kTrafficSlackBytes);
    add("requests", &Figures::requests, kSlackRequests);
    highest = std::max(highest, policy.threshold);
    if (std::ranges::all_of(brokers, [](const auto& one) { return one.second.fill.has_value(); })) {
        add("disk fill", [](const Figures& one) { return one.fill.value_or(0); }, kFillFloor);
    }
    return skew;
}

// Whether the window holds a load that has ended, or only a part of one that has begun.
bool is_changing(const Snapshot& snapshot) {
    return std::ranges::any_of(snapshot.brokers, [](const auto& broker) {
        const auto differs = [&broker](auto rate, double floor) {
            const auto mean = static_cast<double>(broker.second.load.*rate);
            const auto recent = static_cast<double>(broker.second.recent.*rate);
            return std::abs(recent - mean) > kNotable * std::max(mean, floor);
        };
        return differs(&Load::bytes_in, kTrafficSlackBytes) ||
               differs(&Load::bytes_out, kTrafficSlackBytes) ||
               differs(&Load::requests, kSlackRequests);
    });
}

// Leaders may change, and only a hard goal copies anything.
Restrictions all_resting(const Snapshot& snapshot, const Policy& policy) {
    return {.excluded_topics = policy.excluded_topics, .resting = key_set(snapshot.partitions)};
}

// A full disk needs no measured load and no budget, but the room on all other disks must be known.
std::optional<BalanceDecision> relieve(const Snapshot& snapshot, const Policy& policy,
                                       const BrokerFigures& brokers, std::string obstacle,
                                       Instant now, Instant& next_plan) {
    std::pair<double, std::int32_t> fullest;
    for (const auto& [id, broker] : snapshot.brokers) {
        if (obstacle.empty() && !has_known_disks(broker)) {
            obstacle = fmt::format("broker {} to report its disks", id);
        }
        for (const Space& space : broker.spaces) {
            if (is_valid_space(space)) {
                fullest = std::max(fullest, {fill_with({space}, 0).value_or(0), id});
            }
        }
    }
    const auto [fill, id] = fullest;
    if (fill <= kFillMark) {
        return std::nullopt;
    }
    const std::string full = fmt::format("a disk of broker {} is {:.0f} % full", id, 100 * fill);
    if (!obstacle.empty()) {
        return {{{"DiskFull", full + "; waiting for " + obstacle}}};
    }
    if (now >= next_plan) {
        Restrictions allowed = all_resting(snapshot, policy);
        const Result<Plan> found = plan(snapshot, Mode::full, {}, allowed);
        const bool relieves =
            found && std::ranges::any_of(brokers, [&found](const auto& one) {
                return one.second.fill > kFillMark &&
                       value_or(found->brokers_after, one.first, {}).fill < one.second.fill;
            });
        // If a whole cluster has no room, asking again soon finds none either.
        const bool is_futile = found && !relieves && snapshot.load_problem.empty();
        next_plan = now + (is_futile ? policy.hour() : policy.patience);
        if (relieves) {
            return {{{"DiskFull", full}, std::move(allowed)}};
        }
    }
    return {{{"DiskFull",
              full + (value_or(brokers, id, {}).fill.value_or(1) > kFillMark
                          ? "; no plan has found enough room, so add disk space or brokers"
                          : "; its other disks have room, so create a Rebalance of mode Disks")}}};
}

Restrictions restrictions_at(const Snapshot& snapshot, const Policy& policy, Instant now,
                             const BalanceMemory& memory) {
    const Duration known = now - memory.known_since.value_or(now);
    Restrictions allowed{policy.excluded_topics};
    allowed.resting = known < policy.hour() ? key_set(snapshot.partitions) : key_set(memory.moved);
    if (policy.bytes_per_day) {
        std::int64_t left = known < policy.day() ? 0 : *policy.bytes_per_day;
        for (const auto& [ended, bytes] : memory.copied) {
            left -= std::min(left, bytes);
        }
        allowed.bytes_max = left;
    }
    return allowed;
}

BalanceDecision weigh_run(const Snapshot& snapshot, const Policy& policy, const Skew& skew,
                          Restrictions allowed) {
    const auto helps = [&](const Result<Plan>& found) {
        return found &&
               skew_of(found->brokers_after, policy).sum <=
                   skew.sum - std::min(kNotable, skew.sum / 2) &&
               !found->moves.empty();
    };
    // Nothing is copied if leaders bring every figure that is above the threshold down to the aim.
    Restrictions leaders = all_resting(snapshot, policy);
    leaders.bytes_max = 0;
    Result<Plan> found = plan(snapshot, Mode::full, {}, leaders);
    const Skew left = found ? skew_of(found->brokers_after, policy) : skew;
    const auto remains = [&left](auto name) { return left.above_aim.contains(name); };
    if (helps(found) && left.worst.empty() && std::ranges::none_of(skew.above_threshold, remains)) {
        return {{"Uneven", skew.worst}, std::move(leaders)};
    }
    found = plan(snapshot, Mode::full, {}, allowed);
    if (helps(found)) {
        return {{"Uneven", skew.worst}, std::move(allowed)};
    }
    if (allowed.bytes_max || !allowed.resting.empty()) {
        found = plan(snapshot, Mode::full, {}, {policy.excluded_topics});
    }
    if (helps(found)) {
        return {allowed.resting.empty() || found->bytes > allowed.bytes_max.value_or(INT64_MAX)
                    ? Verdict{"BudgetSpent",
                              skew.worst + "; the last day's budget is spent or not known"}
                    : Verdict{"Resting", skew.worst + "; partitions rest between two moves"}};
    }
    if (found && !found->too_hot.empty()) {
        return {{"PartitionTooHot",
                 fmt::format("{}; {} alone exceeds a broker's share, so spread its keys or readers",
                             skew.worst, found->too_hot.front().to_string())}};
    }
    return {{"NoBetterPlan", skew.worst + "; no move within the racks and disks improves that"}};
}

BalanceDecision even_out(const Snapshot& snapshot, const Policy& policy, const Skew& skew,
                         const std::string& obstacle, Instant now, BalanceMemory& memory) {
    if (skew.worst.empty()) {
        return {{"Even", "no broker is far above the mean"}};
    }
    // A burst stays in the means for a window. A load that never settles is judged after that.
    const Duration outlasting = snapshot.window * 4 / 3;
    const bool is_lasting =
        memory.uneven.has_lasted(policy.patience, now) &&
        (!memory.changing.since || (memory.changing.has_lasted(outlasting, now) &&
                                    memory.uneven.has_lasted(outlasting, now)));
    if (is_lasting && !obstacle.empty()) {
        return {{"Waiting", fmt::format("{}; waiting for {}", skew.worst, obstacle)}};
    }
    if (now < memory.futile_until && std::abs(skew.sum - memory.futile_skew) < kNotable) {
        return {memory.futile};
    }
    if (!is_lasting || now < memory.next_plan) {
        return {{"Observing", skew.worst + "; waiting to see whether that lasts"}};
    }
    BalanceDecision decision =
        weigh_run(snapshot, policy, skew, restrictions_at(snapshot, policy, now, memory));
    memory.next_plan = now + policy.patience;
    memory.futile = decision.verdict;
    memory.futile_skew = skew.sum;
    memory.futile_until = decision.run ? now : now + policy.hour();
    return decision;
}

}  // namespace

BalanceDecision decide_balance(const Snapshot& snapshot, const Policy& policy,
                               const Obstacles& obstacles, Instant now, BalanceMemory& memory) {
    memory.known_since = memory.known_since.value_or(now);
    std::erase_if(memory.moved, [&](const auto& one) { return now - one.second >= policy.hour(); });
    std::erase_if(memory.copied, [&](const auto& one) { return now - one.first >= policy.day(); });
    if (now - std::exchange(memory.seen, now) > policy.patience) {
        memory.uneven = memory.changing = {};
    }
    const std::string doubt = load_doubt(snapshot);
    const BrokerFigures brokers = figures_of(snapshot);
    const Skew skew = doubt.empty() ? skew_of(brokers, policy) : Skew{};
    memory.uneven.note(!skew.worst.empty(), now);
    memory.changing.note(doubt.empty() && is_changing(snapshot), now);

    const auto relief =
        relieve(snapshot, policy, brokers, obstacles.to_all, now, memory.next_relief);
    if (relief && relief->run) {
        return *relief;
    }
    const std::string& obstacle =
        obstacles.to_all.empty() ? obstacles.to_routine : obstacles.to_all;
    const BalanceDecision routine = doubt.empty()
                                        ? even_out(snapshot, policy, skew, obstacle, now, memory)
                                        : BalanceDecision{{"LoadUnknown", doubt}};
    return routine.run ? routine : relief.value_or(routine);
}

void note_run(const std::vector<Move>& moves, std::int64_t bytes, Instant ended,
              BalanceMemory& memory) {
    memory.copied[ended] = std::max(memory.copied[ended], bytes);
    for (const Move& move : moves) {
        if (!std::ranges::is_permutation(move.from, move.to)) {
            Instant& moved = memory.moved.try_emplace(move.partition, ended).first->second;
            moved = std::max(moved, ended);
        }
    }
}

}  // namespace millrace::rebalance
