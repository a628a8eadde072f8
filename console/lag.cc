#include "console/lag.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <numeric>
#include <span>

#include "console/wording.h"
#include "lib/kafka/group_state.h"

namespace millrace::console {
namespace {

// Two halves of this many points are compared, which evens out the steps of periodic commits.
constexpr std::size_t kTrendPointsMax = 30;
// Markers and aborted records at the end of a quiet log can leave this much lag for good.
constexpr std::int64_t kTailMax = 4;
// A log counts as growing if its newest record is this young.
constexpr Duration kGrowthWindow = 600s;

// Whether the timestamps show a standstill that has begun before the first sample.
bool has_stood_still(const Position& position, std::int64_t earlier_end, Duration patience,
                     WallTime now, PartitionLag& result) {
    if (position.has_moved || earlier_end < 0 || position.committed >= earlier_end - 1) {
        return false;
    }
    const std::int64_t age = position.commit_time_ms < 0 ? 0 : now.millis - position.commit_time_ms;
    if (age >= to_millis(patience)) {
        result.waited = patience;
        return true;
    }
    // Consumers also commit offsets that have not changed, so a recent commit proves no progress.
    result.is_suspect |= result.waited < kWatchTime;
    return result.waited >= kWatchTime;
}

bool has_grown(const Position& position, const Partition& log, WallTime now) {
    const std::int64_t since =
        position.commit_time_ms < 0
            ? now.millis - to_millis(kNoMembersPatience + position.standstill.lasted())
            : std::max(position.commit_time_ms, now.millis - to_millis(kGrowthWindow));
    return (position.first_end >= 0 && log.end.value > position.first_end) ||
           log.past.newest_ms > std::max<std::int64_t>(since, 0);
}

void find_absence(const Position& position, const Partition& log, WallTime now,
                  PartitionLag& result) {
    const bool is_overdue = position.standstill.is_overdue(kNoMembersPatience);
    if (has_grown(position, log, now) &&
        (is_overdue ||
         has_stood_still(position, log.past.end_for_no_members, kNoMembersPatience, now, result))) {
        result.hindrance = Hindrance::no_members;
    } else if (is_overdue || !position.has_moved) {
        // Consumers that choose their own partitions commit without being members.
        result.hindrance = Hindrance::idle;
    }
}

// A lag of 1 can be a transaction marker, which some consumers never commit.
void find_standstill(const Group& group, const Position& position, const Partition& log,
                     WallTime now, PartitionLag& result) {
    const std::int64_t to_stable = log.stable - position.committed;
    const bool is_held = log.stable >= 0 && (to_stable == 0 || to_stable == 1);
    if (is_held && log.open_transaction.is_overdue(kTransactionPatience)) {
        result.hindrance = Hindrance::open_transaction;
        result.waited = log.open_transaction.lasted();
        return;
    }
    result.is_suspect = is_held && log.stable < log.end.value && !position.has_moved;
    if (result.lag <= 1 || !group.knows_members()) {
        return;
    }
    result.waited = position.standstill.lasted();
    if (group.members.empty()) {
        return find_absence(position, log, now, result);
    }
    // The members may have left this topic, or be waiting for a transaction that is not late.
    const bool is_reading =
        position.is_assigned ||
        (kafka::group_state_of(group.state) != kafka::GroupState::stable && position.has_moved);
    const bool is_tail = result.lag <= kTailMax && log.end.value == position.first_end;
    if (is_reading && !is_tail && !is_held &&
        (position.standstill.is_overdue(kNoProgressPatience) ||
         has_stood_still(position, log.past.end_for_no_progress, kNoProgressPatience, now,
                         result))) {
        result.hindrance = Hindrance::no_progress;
    }
}

}  // namespace

std::optional<std::string> hindrance_name(Hindrance hindrance) {
    constexpr std::array kNames{
        "", "idle", "no_members", "no_progress", "open_transaction", "beyond_end", "records_lost"};
    return hindrance == Hindrance::none
               ? std::nullopt
               : std::optional<std::string>(kNames.at(static_cast<std::size_t>(hindrance)));
}

PartitionLag lag_of(const ClusterState& state, const Group& group,
                    const Positions::value_type& entry) {
    const Position& position = entry.second;
    const Partition* const log = state.find(entry.first);
    if (group.offsets_trouble) {
        return {};
    }
    if (log == nullptr || log->end.value < 0) {
        return {.lag = position.reported_lag, .is_stale = group.is_stale};
    }
    PartitionLag result{.is_stale = group.is_stale || log->end.is_stale};
    const std::int64_t end = log->end.value;
    if (position.committed < 0) {
        result.lag = log->start == end ? 0 : position.reported_lag;
        return result;
    }
    if (position.committed > end) {
        // Only an end that was read after the commit was seen proves that the commit is beyond it.
        if (log->end.read_at > position.seen_at) {
            result.hindrance = Hindrance::beyond_end;
        } else if (position.has_moved || position.reported_lag >= 0) {
            result.lag = std::max<std::int64_t>(position.reported_lag, 0);
        }
        result.is_suspect = result.hindrance == Hindrance::none && !position.has_moved;
        return result;
    }
    const std::int64_t left =
        std::max<std::int64_t>(end - std::max(position.committed, log->start), 0);
    const std::int64_t start = position.log_start >= 0 ? position.log_start : log->start;
    result.lag = position.reported_lag >= 0 ? position.reported_lag : left;
    const bool has_left = kafka::group_state_of(group.state) == kafka::GroupState::stable &&
                          !group.members.empty() && !position.is_assigned;
    const bool is_only_marker = start == end && start - position.committed == 1;
    if (position.committed < start && !is_only_marker) {
        result.lag = std::min(result.lag, left);
        result.lost = start - position.committed;
        result.hindrance = has_left ? Hindrance::none : Hindrance::records_lost;
    } else if (!result.is_stale && !has_left) {
        find_standstill(group, position, *log, state.sampled_at, result);
    }
    // The consumers of a mirror topic normally run at the source.
    if (result.hindrance == Hindrance::no_members && state.links.link_of(entry.first.topic)) {
        result.hindrance = Hindrance::idle;
    }
    return result;
}

GroupLag lag_of(const ClusterState& state, const Group& group, const std::string& topic) {
    GroupLag result;
    result.lag.has_gap = static_cast<bool>(group.offsets_trouble);
    Sum<std::int64_t> lost{0};
    for (const auto& entry : group.positions) {
        if (!topic.empty() && entry.first.topic != topic) {
            continue;
        }
        const PartitionLag one = lag_of(state, group, entry);
        result.lag.add(one.lag, one.is_stale);
        lost.add(one.lost);
        if (one.hindrance > result.worst.hindrance) {
            result.worst = one;
            result.worst_at = &entry;
        }
    }
    result.lost = lost.value;
    return result;
}

std::map<std::string_view, TopicLag> lags_by_topic(const ClusterState& state) {
    std::map<std::string_view, TopicLag> lags;
    for (const auto& [id, group] : state.groups) {
        for (auto entry = group.positions.begin(); entry != group.positions.end();) {
            const std::string& topic = entry->first.topic;
            Sum<std::int64_t> own;
            for (; entry != group.positions.end() && entry->first.topic == topic; ++entry) {
                const PartitionLag one = lag_of(state, group, *entry);
                own.add(one.lag, one.is_stale || group.offsets_trouble);
            }
            TopicLag& largest = lags[topic];
            ++largest.groups;
            largest.lag.has_gap |= own.has_gap;
            if (own.value > largest.lag.value) {
                largest.lag.value = own.value;
                largest.group = id;
            }
        }
    }
    return lags;
}

std::string explain_lag(const ClusterState& state, const std::string& id, const GroupLag& lag) {
    if (lag.worst_at == nullptr) {
        return "";
    }
    const auto& [at, position] = *lag.worst_at;
    const Partition& log = *state.find(at);
    const std::string group = "The group " + shown_name(id);
    const std::string where = fmt::format("{}-{}", at.topic, at.partition.value());
    const std::string waited = time_text(lag.worst.waited);
    switch (lag.worst.hindrance) {
        case Hindrance::none:
            break;
        case Hindrance::idle:
            return fmt::format("{} has no members, and records wait for it in {}.", group, where);
        case Hindrance::no_members:
            return fmt::format(
                "{} has no members, and its lag in {} has grown. Start its consumers, or delete the group if it is obsolete.",
                group, where);
        case Hindrance::no_progress:
            return fmt::format(
                "{} is stalled: its offset in {} has not advanced for at least {}, although records wait.",
                group, where, waited);
        case Hindrance::open_transaction:
            return fmt::format(
                "{} is stalled by a transaction in {} that has been open for at least {}. Consumers with read_committed cannot pass offset {}.",
                group, where, waited, log.stable);
        case Hindrance::beyond_end:
            return fmt::format(
                "{} has the offset {} in {}, which is beyond the end of the log at {}. Its consumers will skip or repeat records.",
                group, position.committed, where, log.end.value);
        case Hindrance::records_lost:
            return fmt::format(
                "{} has lost up to {} that the brokers deleted unread. Its offset in {} is {}, before the start of the log.",
                group, counted(lag.lost, "record"), where, position.committed);
    }
    return "";
}

std::optional<std::string> trend_of(const Series& lag) {
    const auto gap = std::find_if(lag.rbegin(), lag.rend(), [](double one) { return one < 0; });
    const std::size_t half =
        std::min(static_cast<std::size_t>(gap - lag.rbegin()) / 2, kTrendPointsMax);
    if (half == 0) {
        return std::nullopt;
    }
    const auto mean = [half](std::span<const double> points) {
        return std::accumulate(points.begin(), points.end(), 0.0) / static_cast<double>(half);
    };
    const auto earlier = std::span(lag).last(2 * half).first(half);
    const auto [least, most] = std::ranges::minmax(earlier);
    const double later = mean(std::span(lag).last(half));
    return later > most ? "rising" : later < least ? "falling" : "steady";
}

}  // namespace millrace::console
