// The events of groups, in the same words for all three protocols, and the counts of rebalances.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/group/requests.h"

namespace millrace::broker::group {

class Group;
struct Step;

// Why a group rebalances. The causes from `left` to `too_large` remove a member.
enum class Cause : std::uint8_t {
    joined,
    rejoined,
    subscription,
    replaced,
    left,
    removed,
    session_timeout,
    rebalance_timeout,
    level_lowered,
    log_cut,
    too_large,
    partitions,
    converted,
    write_failed,
};
inline constexpr std::size_t kCauseCount = static_cast<std::size_t>(Cause::write_failed) + 1;

// The value of the metric's label.
std::string_view name_of(Cause cause);

struct RebalanceCounts {
    std::array<std::array<std::uint64_t, kCauseCount>, 3> begun{};  // by GroupType and Cause
    std::uint64_t completed_classic = 0;
};

// Something that a step has done, and that may make the group rebalance.
struct MemberChange {
    Cause cause = Cause::partitions;
    std::string member = {};  // from member_text; empty if the cause is not one member
    std::string reason = {};  // in the client's own words (KIP-800)
    events::Asker by = {};
};

std::string member_text(std::string_view id, std::string_view client_id, std::string_view host,
                        const std::optional<std::string>& instance_id = {});
MemberChange departure(const LeavingMember& leaving, const events::Asker& by);

// The first of the step's changes is the cause. Without one, the partitions have changed.
void report_rebalance(const std::string& group_id, GroupType type, Step& step);
void report_rebalance_end(const std::string& group_id, GroupType type, std::int32_t epoch,
                          std::size_t members, Step& step);
// Reports the step's changes that have begun no rebalance.
void report_members(const std::string& group_id, Step& step);
void report_conversion(const std::string& group_id, GroupType to, Step& step);
void report_lost_state(const std::string& group_id, std::size_t partitions, Step& step);

// Why offsets or a group are deleted.
struct Removal {
    enum Reason : std::uint8_t { requested, expired, topic_deleted };

    Reason reason = requested;
    events::Asker by = {};
};

events::Event static_member_left(const std::string& group_id, const std::string& member);
events::Event group_deleted(const std::string& group_id, const Removal& removal);
events::Event offset_deleted(const std::string& group_id, const TopicPartition& at,
                             const Removal& removal);
// `from` is negative if there was no offset, or if it is unknown.
events::Event offset_reset(const std::string& group_id, const TopicPartition& at, std::int64_t from,
                           std::int64_t to, const events::Asker& by);
// The event for an offset of an accepted commit, unless it is the progress of a consumer.
std::optional<events::Event> reset_by(const CommitRequest& request, const OffsetCommit& commit,
                                      const Group& group);

}  // namespace millrace::broker::group
