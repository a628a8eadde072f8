#include "broker/group/group_events.h"

#include <fmt/format.h>

#include <utility>

#include "broker/group/group.h"

namespace millrace::broker::group {
namespace {

using events::Weight;

constexpr events::Kind kRebalance{"group_rebalance", "group"};
constexpr events::Kind kRebalanceEnd{"group_rebalance_end", "group"};
constexpr events::Kind kMemberChanged{"group_member_changed", "group"};
constexpr events::Kind kMemberRemoved{"group_member_removed", "group"};
constexpr events::Kind kConverted{"group_converted", "group"};
constexpr events::Kind kGroupDeleted{"group_deleted", "group", LogLevel::info, Weight::audit};
constexpr events::Kind kOffsetDeleted{"offset_deleted", "group", LogLevel::info, Weight::audit};
constexpr events::Kind kOffsetReset{"offset_reset", "group", LogLevel::info, Weight::audit};
constexpr events::Kind kStateLost{"queue_state_lost", "group", LogLevel::warning, Weight::loss};

struct CauseWords {
    std::string_view label;
    std::string_view predicate;  // of the member, or of the group if there is no member
};
constexpr std::array<CauseWords, kCauseCount> kCauseWords{{
    {"joined", "has joined"},
    {"rejoined", "has joined again"},
    {"subscription", "has changed its subscription or its metadata"},
    {"replaced", "has replaced and fenced the previous member with its instance id"},
    {"left", "has left"},
    {"removed", "was removed by an administrator"},
    {"session_timeout", "has sent no heartbeat within its session timeout"},
    {"rebalance_timeout",
     "has not finished its part of a rebalance within its timeout (max.poll.interval.ms)"},
    {"level_lowered", "uses a protocol whose feature level was lowered"},
    {"log_cut", "must join again, because a cluster link has cut a log"},
    {"too_large", "exceeds group.max.size, or max.message.bytes of the offsets topic"},
    {"partitions", "has other partitions to assign"},
    {"converted", "has changed its protocol"},
    {"write_failed", "could not store its assignment"},
}};

std::string explained(const MemberChange& change) {
    return fmt::format(
        "{} {}{}", change.member.empty() ? "the group" : change.member,
        kCauseWords.at(std::to_underlying(change.cause)).predicate,
        change.reason.empty() ? "" : fmt::format(" (client reason: {:.255})", change.reason));
}

}  // namespace

std::string_view name_of(Cause cause) {
    return kCauseWords.at(std::to_underlying(cause)).label;
}

std::string member_text(std::string_view id, std::string_view client_id, std::string_view host,
                        const std::optional<std::string>& instance_id) {
    return fmt::format("member {:.200} (client id {:.120}, host {}{})", id, client_id,
                       host.substr(host.find('/') + 1),
                       instance_id ? fmt::format(", instance id {:.120}", *instance_id) : "");
}

// An administrator who names a member by its id looks like that member, but for the sender.
MemberChange departure(const LeavingMember& leaving, const events::Asker& by) {
    return {leaving.member_id.empty() ? Cause::removed : Cause::left, "", leaving.reason, by};
}

void report_rebalance(const std::string& group_id, GroupType type, Step& step) {
    MemberChange first;
    if (!step.changes.empty()) {
        first = std::move(step.changes.front());
        step.changes.erase(step.changes.begin());
    }
    ++step.out.rebalances.begun.at(std::to_underlying(type)).at(std::to_underlying(first.cause));
    step.events.push_back({kRebalance, events::of_group(group_id), "a rebalance begins", "",
                           explained(first), first.by});
}

void report_rebalance_end(const std::string& group_id, GroupType type, std::int32_t epoch,
                          std::size_t members, Step& step) {
    report_members(group_id, step);
    const bool is_classic = type == GroupType::classic;
    step.out.rebalances.completed_classic += is_classic && members > 0 ? 1 : 0;
    step.events.push_back(
        {kRebalanceEnd, events::of_group(group_id), "the rebalance is complete",
         fmt::format("{} {} with {} member{}", is_classic ? "generation" : "epoch", epoch, members,
                     members == 1 ? "" : "s")});
}

void report_members(const std::string& group_id, Step& step) {
    for (const MemberChange& change : std::exchange(step.changes, {})) {
        const bool is_gone = change.cause >= Cause::left && change.cause <= Cause::too_large;
        if (!change.member.empty()) {
            step.events.push_back({is_gone ? kMemberRemoved : kMemberChanged,
                                   events::of_group(group_id),
                                   is_gone ? "a member is removed" : "its members change", "",
                                   explained(change), change.by});
        }
    }
}

void report_conversion(const std::string& group_id, GroupType to, Step& step) {
    step.events.push_back({kConverted, events::of_group(group_id),
                           fmt::format("it is converted to the {} protocol", name_of(to))});
}

void report_lost_state(const std::string& group_id, std::size_t partitions, Step& step) {
    step.events.push_back(
        {kStateLost, events::of_group(group_id),
         "it reads partitions from their beginning, so finished records are delivered again", "",
         fmt::format("__share_group_state has lost the state of {} of its partitions",
                     partitions)});
}

events::Event static_member_left(const std::string& group_id, const std::string& member) {
    return {kMemberChanged, events::of_group(group_id),
            member + " has left, and keeps its partitions until its session timeout"};
}

events::Event group_deleted(const std::string& group_id, const Removal& removal) {
    constexpr std::array kWhy{"", "it has expired without members and offsets",
                              "it has no members, and its topics were deleted"};
    return {.kind = kGroupDeleted,
            .subject = events::of_group(group_id),
            .what = "the group is deleted",
            .why = kWhy.at(removal.reason),
            .by = removal.by};
}

events::Event offset_deleted(const std::string& group_id, const TopicPartition& at,
                             const Removal& removal) {
    constexpr std::array kWhy{"", "it has expired (offsets.retention.minutes)",
                              "the topic was deleted"};
    return {.kind = kOffsetDeleted,
            .subject = events::of_group(group_id, at.topic, at.partition.value()),
            .what = "the offset is deleted",
            .why = kWhy.at(removal.reason),
            .by = removal.by};
}

events::Event offset_reset(const std::string& group_id, const TopicPartition& at, std::int64_t from,
                           std::int64_t to, const events::Asker& by) {
    return {.kind = kOffsetReset,
            .subject = events::of_group(group_id, at.topic, at.partition.value()),
            .what = "the offset is reset",
            .detail = from < 0 ? fmt::format("to {}", to) : fmt::format("from {} to {}", from, to),
            .by = by};
}

// A reset is the same request as the commit of a consumer that assigns its partitions itself. It
// counts as a reset if a tool sends it, if it follows the commits of members, or if it goes back.
std::optional<events::Event> reset_by(const CommitRequest& request, const OffsetCommit& commit,
                                      const Group& group) {
    if (request.by.principal.empty()) {
        return std::nullopt;
    }
    const auto& committed = group.offsets().committed();
    const auto before = committed.find(commit.at);
    const std::int64_t from = before == committed.end() ? -1 : before->second.value.offset;
    const bool had_members = group.classic() == nullptr || group.classic()->protocol_type();
    const bool follows_members =
        !group.has_outside_commits ||
        (from >= 0 && group.classic() != nullptr &&
         before->second.value.commit_timestamp < group.classic()->state_timestamp());
    const bool is_ordered = request.is_from_tool || (had_members && follows_members);
    if (commit.offset == from || (commit.offset > from && !is_ordered)) {
        return std::nullopt;
    }
    events::Event event = offset_reset(group.id(), commit.at, from, commit.offset, request.by);
    // Two applications with one group id take turns in going back, which must not fill the log.
    event.kind.weight = is_ordered ? Weight::audit : Weight::change;
    return event;
}

}  // namespace millrace::broker::group
