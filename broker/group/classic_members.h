// Members that use the classic protocol in a consumer group, and the conversions between the two
// kinds of groups. Such members are served one by one: JoinGroup does the work of a heartbeat,
// SyncGroup fetches its result, and Heartbeat says when to join again.
#pragma once

#include "broker/group/consumer_checks.h"
#include "broker/group/consumer_group.h"
#include "broker/group/membership.h"
#include "broker/group/offsets.h"

namespace millrace::broker::group {

struct ClassicJoin {
    JoinResponse response;
    // The member has taken the place of the last one that used the consumer protocol.
    bool has_replaced_last = false;
};

ClassicJoin join_as_classic(ConsumerGroup& group, const JoinRequest& request,
                            const MembershipConfig& config, Step& step);
SyncResponse sync_as_classic(ConsumerGroup& group, const SyncRequest& request, Step& step);
ErrorCode heartbeat_as_classic(ConsumerGroup& group, const HeartbeatRequest& request, Step& step);
// An administrator can remove members of either protocol with it.
LeaveResponse leave_as_classic(ConsumerGroup& group, const LeaveRequest& request, Step& step);

// Fills a new consumer group with the members of a classic one, which is not changed. After an
// error the new group and the step's records must be discarded.
GroupError import_classic_members(const Membership& from, ConsumerGroup& group, Step& step);
// Whether the group has members, all of them classic, and they have a protocol in common.
bool has_only_classic_members(const ConsumerGroup& group);
// The members for a classic group. has_only_classic_members must hold.
Roster export_classic_members(const ConsumerGroup& group, const ClusterView& cluster);

// librdkafka leaves without a reason, whether it closes or has been too slow. Returns the facts that
// tell the two apart, or nothing for any other request.
std::string explain_silent_leave(const LeaveRequest& request, const Membership& members,
                                 const Offsets& offsets, WallTime now);

}  // namespace millrace::broker::group
