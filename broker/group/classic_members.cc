#include "broker/group/classic_members.h"

#include <algorithm>
#include <map>
#include <ranges>

#include "lib/kafka/versioned.h"

namespace millrace::broker::group {
namespace {

constexpr std::string_view kConsumerProtocolType = "consumer";

// Reads a subscription or an assignment. A client has made the bytes, so their memory is limited.
template <class Message>
Result<Message> decode_embedded(BytesView bytes) {
    constexpr std::size_t kDecodedBytesMax = 16 << 20;
    wire::Reader in(bytes);
    in.limit_memory(kDecodedBytesMax);
    return Message::decode(in, std::min(in.int16(), Message::kMaxVersion));
}

// Topics that do not exist are left out.
template <class Topics>
HeldPartitions held_from_names(const Topics& topics, std::int32_t epoch,
                               const ClusterView& cluster) {
    HeldPartitions held;
    for (const auto& topic : topics) {
        const std::optional<TopicFacts> facts = cluster.topic(topic.topic);
        for (const std::int32_t partition : topic.partitions) {
            if (facts && partition >= 0 && partition < facts->partitions) {
                held.emplace(PartitionKey{facts->id, partition}, epoch);
            }
        }
    }
    return held;
}

// In the version of the member's subscription, which it is sure to understand.
Bytes classic_assignment(const ConsumerMember& member, const Assignment& partitions,
                         const ClusterView& cluster) {
    kafka::ConsumerProtocolAssignment assignment;
    for (const auto& [topic, numbers] : partitions) {
        if (const std::string* name = cluster.topic_name(topic)) {
            assignment.assigned_partitions.push_back({*name, numbers});
        }
    }
    const std::int16_t version =
        kafka::peek_version(member.profile.classic->protocols.front().metadata).value_or(0);
    return kafka::encode_versioned(
        assignment,
        std::clamp<std::int16_t>(version, 0, kafka::ConsumerProtocolAssignment::kMaxVersion));
}

std::optional<std::string> rack_of(const kafka::ConsumerProtocolSubscription& subscription) {
    return subscription.rack_id == "" ? std::nullopt : subscription.rack_id;
}

ErrorCode check_classic_join(ConsumerRoster& roster, const JoinRequest& request,
                             const GroupConfigs& configs) {
    if (!configs.may_upgrade && !configs.may_downgrade) {
        return ErrorCode::inconsistent_group_protocol;
    }
    if (roster.members().size() >= configs.consumer_size_max &&
        roster.find(request.member_id) == nullptr &&
        roster.find_static(request.group_instance_id) == nullptr) {
        return ErrorCode::group_max_size_reached;
    }
    if (request.protocol_type != kConsumerProtocolType || !roster.any_common(request.protocols)) {
        return ErrorCode::inconsistent_group_protocol;
    }
    if (request.group_instance_id && !request.member_id.empty()) {
        return identify(roster, request.member_id, request.group_instance_id).refusal.error;
    }
    std::size_t bytes = 0;
    for (const Protocol& protocol : request.protocols) {
        bytes += protocol.name.size() + protocol.metadata.size();
    }
    return bytes > kSubscriptionBytesMax ? ErrorCode::unknown_server_error : ErrorCode::none;
}

MemberChange arrival(const std::string& id, const JoinRequest& request) {
    return {.member =
                member_text(id, request.client_id, request.client_host, request.group_instance_id),
            .reason = request.reason};
}

// The sender of a SyncGroup or a Heartbeat.
Sender classic_sender(ConsumerRoster& roster, const HeartbeatRequest& request) {
    Sender sender = identify(roster, request.member_id, request.group_instance_id);
    if (!sender.refusal && !sender.member->profile.classic) {
        sender.refusal.error = ErrorCode::unknown_member_id;
    } else if (!sender.refusal && sender.member->current.epoch != request.generation) {
        sender.refusal.error = ErrorCode::illegal_generation;
    }
    return sender;
}

ErrorCode demand_join(ConsumerGroup& group, ConsumerMember& member, Step& step) {
    if (!member.rebalance_deadline) {
        group.start_rebalance_timer(member, step);
    }
    return ErrorCode::rebalance_in_progress;
}

bool waits_for_others(const ConsumerMember& member, const ConsumerRoster& roster) {
    for (const auto& [topic, partitions] : member.target) {
        for (const std::int32_t partition : partitions) {
            const PartitionKey key{topic, partition};
            if (!member.current.assigned.contains(key) && roster.taken().contains(key)) {
                return true;
            }
        }
    }
    return false;
}

// A member that joined in the present round need not know the protocol of the last one.
Result<kafka::ConsumerProtocolSubscription> subscription_of(const Member& member,
                                                            const Membership& classic) {
    const BytesView chosen = member.metadata(classic.protocol_name().value_or(""));
    return decode_embedded<kafka::ConsumerProtocolSubscription>(
        chosen.empty() ? BytesView(member.protocols.front().metadata) : chosen);
}

// A partition that two members name goes to the one that is converted first. Assignments therefore
// come before claims, and claims of later generations before those of earlier ones.
std::vector<const Member*> conversion_order(const Membership& classic) {
    std::multimap<std::int64_t, const Member*, std::greater<>> ranked;
    for (const auto& [id, member] : classic.roster().members()) {
        std::int64_t rank = INT64_MAX;
        if (member.assignment.empty()) {
            const auto subscription = subscription_of(member, classic);
            rank = subscription ? subscription->generation_id : -1;
        }
        ranked.emplace(rank, &member);
    }
    const auto members = ranked | std::views::values;
    return {members.begin(), members.end()};
}

// Returns why the member cannot be converted, or nothing.
std::string_view import_member(const Member& from, const Membership& classic, std::int32_t epoch,
                               ConsumerRoster& roster, Step& step) {
    auto subscription = subscription_of(from, classic);
    const auto assignment =
        from.assignment.empty()
            ? kafka::ConsumerProtocolAssignment{}
            : decode_embedded<kafka::ConsumerProtocolAssignment>(from.assignment);
    if (!subscription || !assignment) {
        return "the embedded consumer protocol is malformed";
    }
    if (assignment->user_data && !assignment->user_data->empty()) {
        return "an unsupported custom assignor is in use. Please refer to the documentation or "
               "switch to a default assignor before re-attempting the upgrade";
    }
    HeldPartitions held = held_from_names(assignment->assigned_partitions, epoch, step.cluster);
    if (from.assignment.empty() && classic.state() != GroupState::stable) {
        // An interrupted round has cleared the assignments, but a cooperative member consumes on.
        held = held_from_names(subscription->owned_partitions, epoch, step.cluster);
    }
    Subscription topics{sorted_distinct(std::move(subscription->topics)), ""};
    // The coordinator has not yet counted the members that were converted before this one.
    const std::size_t room =
        step.subscription_room - std::min(step.subscription_room, roster.subscriptions().bytes());
    if (check_subscription(roster.subscriptions(), topics, room)) {
        return "its members subscribe to too many topics";
    }
    ConsumerMember& member = roster.add(from.id, step);
    roster.set_metadata(
        member,
        {.instance_id = from.instance_id,
         .rack_id = rack_of(*subscription),
         .client_id = from.client_id,
         .client_host = from.client_host,
         .rebalance_timeout_ms = static_cast<std::int32_t>(to_millis(from.rebalance_timeout)),
         .classic = ClassicProtocols{from.session_timeout, from.protocols}},
        std::move(topics), step);
    roster.set_current(member, {epoch, epoch, MemberState::stable, std::move(held)}, step);
    roster.set_target(member, by_topic(member.current.assigned), step);
    return {};
}

}  // namespace

ClassicJoin join_as_classic(ConsumerGroup& group, const JoinRequest& request,
                            const MembershipConfig& config, Step& step) {
    ConsumerRoster& roster = group.roster();
    const GroupConfigs& configs = step.cluster.configs();
    ClassicJoin result;
    JoinResponse& response = result.response;
    response.error = check_classic_join(roster, request, configs);
    if (response.error != ErrorCode::none) {
        return result;
    }
    auto said =
        decode_embedded<kafka::ConsumerProtocolSubscription>(request.protocols.front().metadata);
    if (!said) {
        response.error = ErrorCode::inconsistent_group_protocol;
        return result;
    }
    std::optional subscription = Subscription{sorted_distinct(std::move(said->topics)), ""};
    response.error =
        check_subscription(roster.subscriptions(), *subscription, step.subscription_room).error;
    if (response.error != ErrorCode::none) {
        return result;
    }
    response.member_id =
        request.member_id.empty() ? kafka::Uuid::make(step.random).to_string() : request.member_id;
    if (request.member_id.empty() && request.require_known_member_id) {
        response.error = ErrorCode::member_id_required;
        return result;
    }
    const ConsumerMember* holder = roster.find_static(request.group_instance_id);
    result.has_replaced_last = holder != nullptr && !holder->profile.classic &&
                               roster.classic_count() + 1 == group.size() &&
                               configs.may_downgrade && group.size() <= config.size_max;

    ConsumerMember& member = group.admit(response.member_id, request.group_instance_id,
                                         arrival(response.member_id, request), step);
    MemberProfile profile = member.profile;
    profile.instance_id =
        request.group_instance_id ? request.group_instance_id : profile.instance_id;
    profile.rack_id = rack_of(*said) ? said->rack_id : profile.rack_id;
    profile.client_id = request.client_id;
    profile.client_host = request.client_host;
    profile.rebalance_timeout_ms = static_cast<std::int32_t>(to_millis(request.rebalance_timeout));
    profile.classic = ClassicProtocols{request.session_timeout, request.protocols};
    const bool has_subscription_changed = subscription != member.subscription->first;
    if (!has_subscription_changed) {
        subscription.reset();
    }
    group.update(member, std::move(profile), std::move(subscription), step);
    if (!result.has_replaced_last) {
        group.maybe_assign(step);
    }
    OwnedPartitions owned(std::in_place);
    for (auto& topic : said->owned_partitions) {
        if (const std::optional<TopicFacts> facts = step.cluster.topic(topic.topic)) {
            owned->push_back({facts->id, std::move(topic.partitions)});
        }
    }
    group.reconcile_member(member, owned, has_subscription_changed, step);
    group.extend_session(member, step);
    group.start_rebalance_timer(member, step);  // for its SyncGroup
    group.confirm_load(step);
    // No member is told that it leads, so no client computes an assignment.
    response.generation = member.current.epoch;
    response.protocol_type = kConsumerProtocolType;
    response.protocol_name = request.protocols.front().name;
    return result;
}

SyncResponse sync_as_classic(ConsumerGroup& group, const SyncRequest& request, Step& step) {
    const Sender sender = classic_sender(
        group.roster(),
        {request.group_id, request.generation, request.member_id, request.group_instance_id});
    if (sender.refusal) {
        return {.error = sender.refusal.error};
    }
    ConsumerMember& member = *sender.member;
    const std::string& protocol = member.profile.classic->protocols.front().name;
    if ((request.protocol_type && request.protocol_type != kConsumerProtocolType) ||
        (request.protocol_name && request.protocol_name != protocol)) {
        return {.error = ErrorCode::inconsistent_group_protocol};
    }
    // A member that must revoke stays at its epoch, and learns from this answer what it may keep.
    if (member.current.epoch < group.assignment_epoch() &&
        member.current.state != MemberState::unrevoked) {
        return {.error = demand_join(group, member, step)};
    }
    member.rebalance_deadline.reset();
    group.extend_session(member, step);
    group.confirm_load(step);
    return {
        .protocol_type = request.protocol_type,
        .protocol_name = request.protocol_name,
        .assignment = classic_assignment(member, by_topic(member.current.assigned), step.cluster)};
}

ErrorCode heartbeat_as_classic(ConsumerGroup& group, const HeartbeatRequest& request, Step& step) {
    const Sender sender = classic_sender(group.roster(), request);
    if (sender.refusal) {
        return sender.refusal.error;
    }
    ConsumerMember& member = *sender.member;
    group.extend_session(member, step);
    const MemberState state = member.current.state;
    // Without members of the consumer protocol, only a JoinGroup computes a new target.
    const bool is_target_overdue =
        group.epoch() > group.assignment_epoch() && group.roster().classic_count() == group.size();
    if (member.current.epoch < group.assignment_epoch() || state == MemberState::unrevoked ||
        (state == MemberState::unreleased && !waits_for_others(member, group.roster())) ||
        is_target_overdue) {
        return demand_join(group, member, step);
    }
    return ErrorCode::none;
}

LeaveResponse leave_as_classic(ConsumerGroup& group, const LeaveRequest& request, Step& step) {
    LeaveResponse response;
    for (const LeavingMember& leaving : request.members) {
        // An administrator need not know the member id of a static member.
        Sender sender{leaving.member_id.empty()
                          ? group.roster().find_static(leaving.group_instance_id)
                          : nullptr};
        if (sender.member == nullptr) {
            sender = identify(group.roster(), leaving.member_id, leaving.group_instance_id);
        }
        response.members.push_back(sender.refusal.error);
        if (!sender.refusal) {
            group.remove_member(*sender.member, departure(leaving, request.by), step);
        }
    }
    return response;
}

std::string explain_silent_leave(const LeaveRequest& request, const Membership& members,
                                 const Offsets& offsets, WallTime now) {
    const bool is_silent = request.members.size() == 1 && request.members[0].reason.empty();
    const Member* member =
        is_silent ? members.roster().find(request.members[0].member_id) : nullptr;
    if (member == nullptr || !members.is_consumer_group()) {
        return {};
    }
    std::int64_t last_commit = -1;
    if (const auto held = decode_embedded<kafka::ConsumerProtocolAssignment>(member->assignment)) {
        for (const auto& [topic, numbers] : held->assigned_partitions) {
            TopicPartition at{topic, kafka::PartitionId(0)};
            for (const std::int32_t number : numbers) {
                at.partition = kafka::PartitionId(number);
                if (const auto found = offsets.committed().find(at);
                    found != offsets.committed().end()) {
                    last_commit = std::max(last_commit, found->second.value.commit_timestamp);
                }
            }
        }
    }
    return fmt::format(
        "the client gives no reason: it has closed, or exceeded its max.poll.interval.ms of {}{}",
        member->rebalance_timeout / 1ms,
        last_commit < 0 ? ""
                        : fmt::format("; the last commit for its partitions was {} ms ago",
                                      now.millis - last_commit));
}

GroupError import_classic_members(const Membership& from, ConsumerGroup& group, Step& step) {
    const GroupConfigs& configs = step.cluster.configs();
    std::string_view obstacle;
    if (!configs.may_upgrade) {
        obstacle = "online upgrade is disabled";
    } else if (!from.is_consumer_group()) {
        obstacle = "the group does not use the consumer embedded protocol";
    } else if (from.roster().size() > configs.consumer_size_max) {
        obstacle = "the group size exceeds the consumer group maximum size";
    }
    const std::int32_t epoch = std::max(from.generation(), 1);
    if (obstacle.empty()) {
        for (const Member* member : conversion_order(from)) {
            obstacle = import_member(*member, from, epoch, group.roster(), step);
            if (!obstacle.empty()) {
                break;
            }
        }
    }
    if (!obstacle.empty()) {
        return {ErrorCode::group_id_not_found,
                fmt::format("Cannot upgrade classic group {:.1000} to consumer group because {}.",
                            from.group_id(), obstacle)};
    }
    group.start_at(epoch, step);
    return {};
}

bool has_only_classic_members(const ConsumerGroup& group) {
    const ConsumerRoster& roster = group.roster();
    return group.size() > 0 && roster.classic_count() == group.size() &&
           roster.any_common(roster.members().begin()->second.profile.classic->protocols);
}

Roster export_classic_members(const ConsumerGroup& group, const ClusterView& cluster) {
    Roster roster;
    for (const auto& [id, from] : group.roster().members()) {
        Member member;
        member.id = id;
        member.instance_id = from.profile.instance_id;
        member.client_id = from.profile.client_id;
        member.client_host = from.profile.client_host;
        member.rebalance_timeout = std::chrono::milliseconds(from.profile.rebalance_timeout_ms);
        member.session_timeout = from.profile.classic->session_timeout;
        member.protocols = from.profile.classic->protocols;
        member.assignment = classic_assignment(from, from.current.all_held(), cluster);
        roster.add(std::move(member));
    }
    return roster;
}

}  // namespace millrace::broker::group
