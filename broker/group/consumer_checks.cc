#include "broker/group/consumer_checks.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "lib/java/re2_pattern.h"

namespace millrace::broker::group {
namespace {

// As Java's String.trim().isEmpty().
bool is_blank_id(const std::optional<std::string_view>& text) {
    return text && std::ranges::all_of(
                       *text, [](char each) { return static_cast<unsigned char>(each) <= ' '; });
}

// Empty if the request is valid.
std::string_view heartbeat_defect(const ConsumerHeartbeat& heartbeat) {
    const kafka::ConsumerGroupHeartbeatRequest& request = heartbeat.request;
    const std::int32_t epoch = request.member_epoch;
    const bool needs_id = heartbeat.needs_member_id || epoch > 0 || epoch == kLeaveEpoch;
    const bool joins = epoch == 0;
    const std::pair<bool, std::string_view> rules[] = {
        {needs_id && is_blank_id(request.member_id), "MemberId can't be empty."},
        {is_blank_id(request.group_id), "GroupId can't be empty."},
        {is_blank_id(request.instance_id), "InstanceId can't be empty."},
        {is_blank_id(request.rack_id), "RackId can't be empty."},
        {joins && request.rebalance_timeout_ms == -1,
         "RebalanceTimeoutMs must be provided in first request."},
        {joins && (!request.topic_partitions || !request.topic_partitions->empty()),
         "TopicPartitions must be empty when (re-)joining."},
        {joins && !request.subscribed_topic_names && !request.subscribed_topic_regex,
         "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."},
        {epoch == kStaticLeaveEpoch && !request.instance_id, "InstanceId can't be null."},
        {epoch < kStaticLeaveEpoch, "MemberEpoch is invalid."},
    };
    for (const auto& [is_broken, message] : rules) {
        if (is_broken) {
            return message;
        }
    }
    return {};
}

GroupError check_member_epoch(const CurrentAssignment& current,
                              const kafka::ConsumerGroupHeartbeatRequest& request) {
    const std::int32_t epoch = request.member_epoch;
    // The previous epoch is what a member sends if the answer with the present one was lost.
    const bool has_missed_answer = epoch < current.epoch && epoch == current.previous_epoch &&
                                   owns_only(request.topic_partitions, current.assigned);
    if (epoch != 0 && epoch != current.epoch && !has_missed_answer) {
        return {ErrorCode::fenced_member_epoch,
                fmt::format("The consumer group member has a {} member epoch ({}) than the one "
                            "known by the group coordinator ({}). The member must abandon all its "
                            "partitions and rejoin.",
                            epoch > current.epoch ? "greater" : "smaller", epoch, current.epoch)};
    }
    if (current.state == MemberState::unknown && !owns_only(request.topic_partitions, {})) {
        return {ErrorCode::fenced_member_epoch,
                "The consumer group member is in a unknown state. The member must abandon all its "
                "partitions and rejoin."};
    }
    return {};
}

// Whether the member has held the partition without interruption since the epoch (KIP-1251).
bool has_held_since(const CurrentAssignment& current, const TopicPartition& at, std::int32_t epoch,
                    const ClusterView& cluster) {
    const std::optional<TopicFacts> topic = cluster.topic(at.topic);
    if (!topic) {
        return false;
    }
    const PartitionKey key{topic->id, at.partition.value()};
    const HeldPartitions& held =
        current.assigned.contains(key) ? current.assigned : current.revoking;
    const auto found = held.find(key);
    return found != held.end() && found->second <= epoch;
}

}  // namespace

GroupError check_heartbeat(const ConsumerHeartbeat& heartbeat, const GroupConfigs& configs) {
    if (const std::string_view defect = heartbeat_defect(heartbeat); !defect.empty()) {
        return {ErrorCode::invalid_request, std::string(defect)};
    }
    const std::optional<std::string>& assignor = heartbeat.request.server_assignor;
    if (assignor && std::ranges::count(configs.consumer_assignors, *assignor) == 0) {
        return {ErrorCode::unsupported_assignor,
                fmt::format("ServerAssignor {:.1000} is not supported. Supported assignors: {}.",
                            *assignor, fmt::join(configs.consumer_assignors, ", "))};
    }
    return {};
}

Sender identify(ConsumerRoster& roster, const std::string& member_id,
                const std::optional<std::string>& instance_id) {
    ConsumerMember* member = instance_id ? roster.find_static(instance_id) : roster.find(member_id);
    if (member == nullptr) {
        return {nullptr,
                {ErrorCode::unknown_member_id,
                 instance_id ? fmt::format("Instance id {:.1000} is unknown.", *instance_id)
                             : fmt::format("Member {:.1000} is not a member of group {:.1000}.",
                                           member_id, roster.group_id())}};
    }
    if (member->id != member_id) {
        return {nullptr,
                {ErrorCode::fenced_instance_id,
                 fmt::format("Static member {:.1000} with instance id {:.1000} was fenced by "
                             "member {:.1000}.",
                             member_id, *instance_id, member->id)}};
    }
    return {member};
}

Sender check_sender(ConsumerRoster& roster, const kafka::ConsumerGroupHeartbeatRequest& request,
                    std::size_t size_max) {
    ConsumerMember* holder = roster.find_static(request.instance_id);
    Sender sender{holder != nullptr ? holder : roster.find(request.member_id)};
    if (sender.member == nullptr && roster.members().size() >= size_max) {
        return {nullptr,
                {ErrorCode::group_max_size_reached,
                 fmt::format("The consumer group has reached its maximum capacity of {} members.",
                             size_max)}};
    }
    if (request.member_epoch > 0) {
        sender = identify(roster, request.member_id, request.instance_id);
    } else if (holder != nullptr && !holder->profile.classic &&
               holder->current.epoch != kStaticLeaveEpoch &&
               !(holder->may_repeat_join && holder->id == request.member_id)) {
        sender.refusal = {
            ErrorCode::unreleased_instance_id,
            fmt::format("Static member {:.1000} with instance id {:.1000} cannot join "
                        "the group because the instance id is owned by {:.1000} member.",
                        request.member_id, *request.instance_id, holder->id)};
    }
    if (sender.member != nullptr && !sender.refusal) {
        sender.refusal = check_member_epoch(sender.member->current, request);
    }
    return sender;
}

GroupError check_subscription(const Subscriptions& present, const Subscription& wanted,
                              std::size_t room) {
    std::size_t bytes = 0;
    for (const std::string& name : wanted.names) {
        bytes += name.size() + 2;
    }
    if (bytes > kSubscriptionBytesMax) {
        return {ErrorCode::invalid_request,
                fmt::format("SubscribedTopicNames has {} bytes, and at most {} can be stored. "
                            "Subscribe to fewer topics, or use a regular expression.",
                            bytes, kSubscriptionBytesMax)};
    }
    if (!present.has_room_for_regex(wanted)) {
        return {ErrorCode::group_max_size_reached,
                fmt::format("The consumer group has reached its maximum of {} different "
                            "subscriptions with a regular expression.",
                            Subscriptions::kWithRegexMax)};
    }
    if (!present.has_room_for_names(wanted)) {
        return {ErrorCode::group_max_size_reached,
                fmt::format("The subscriptions of a group can name {} different topics, and {} in "
                            "all. Subscribe to fewer topics, or give the members equal lists.",
                            Subscriptions::kTopicsMax, Subscriptions::kNamesMax)};
    }
    if (!present.has_memory_for(wanted, room)) {
        return {ErrorCode::group_max_size_reached,
                "The subscriptions of all groups on this coordinator have reached their memory "
                "limit. Subscribe to fewer topics, or give the members equal lists."};
    }
    return {};
}

Status check_regex(const std::string& regex) {
    TRY(kafka::Re2Pattern::compile(regex));
    return {};
}

GroupError check_new_regex(const Subscriptions& present, const ConsumerHeartbeat& heartbeat) {
    const std::string regex = heartbeat.request.subscribed_topic_regex.value_or("");
    if (regex.empty() || present.has_regex(regex)) {
        return {};
    }
    if (const Status checked = heartbeat.regex_check ? *heartbeat.regex_check : check_regex(regex);
        !checked) {
        return {ErrorCode::invalid_regular_expression,
                fmt::format("SubscribedTopicRegex `{:.1000}` is not a valid regular expression: "
                            "{:.1000}.",
                            regex, checked.error().message)};
    }
    return {};
}

ErrorCode check_member_commit(const ConsumerRoster& roster, const CommitRequest& request,
                              bool transactional, const ClusterView& cluster) {
    const bool is_anonymous =
        request.generation == -1 && request.member_id.empty() && !request.group_instance_id;
    if ((request.generation < 0 && roster.members().empty()) || (transactional && is_anonymous)) {
        return ErrorCode::none;
    }
    const ConsumerMember* member = roster.find(request.member_id);
    if (member == nullptr) {
        return ErrorCode::unknown_member_id;
    }
    if (!transactional && !member->profile.classic && !request.knows_member_epochs) {
        return ErrorCode::unsupported_version;
    }
    const CurrentAssignment& current = member->current;
    const auto is_still_held = [&](const OffsetCommit& offset) {
        return has_held_since(current, offset.at, request.generation, cluster);
    };
    if (request.generation == current.epoch ||
        (request.generation < current.epoch &&
         std::ranges::all_of(request.offsets, is_still_held))) {
        return ErrorCode::none;
    }
    return member->profile.classic || !request.knows_member_epochs ? ErrorCode::illegal_generation
                                                                   : ErrorCode::stale_member_epoch;
}

ErrorCode check_member_fetch(const ConsumerRoster& roster, const FetchRequest& request) {
    if (!request.member_id && request.member_epoch < 0) {
        return ErrorCode::none;
    }
    const ConsumerMember* member = request.member_id ? roster.find(*request.member_id) : nullptr;
    if (member == nullptr) {
        return ErrorCode::unknown_member_id;
    }
    if (request.member_epoch == member->current.epoch) {
        return ErrorCode::none;
    }
    return member->profile.classic ? ErrorCode::illegal_generation : ErrorCode::stale_member_epoch;
}

std::string_view check_share_request(const kafka::ShareGroupHeartbeatRequest& request) {
    const auto is_blank = [](std::string_view text) {
        return std::ranges::all_of(text, [](unsigned char letter) { return letter <= ' '; });
    };
    if (is_blank(request.member_id)) {
        return "MemberId can't be empty.";
    }
    if (is_blank(request.group_id)) {
        return "GroupId can't be empty.";
    }
    if (request.rack_id && is_blank(*request.rack_id)) {
        return "RackId can't be empty.";
    }
    if (request.member_epoch == 0 &&
        (!request.subscribed_topic_names || request.subscribed_topic_names->empty())) {
        return "SubscribedTopicNames must be set in first request.";
    }
    std::size_t bytes = 0;
    for (std::size_t i = 0;
         request.subscribed_topic_names && i < request.subscribed_topic_names->size(); ++i) {
        bytes += (*request.subscribed_topic_names)[i].size() + 2;
    }
    if (bytes > kSubscriptionBytesMax) {
        return "SubscribedTopicNames is too large to be stored. Subscribe to fewer topics.";
    }
    return request.member_epoch < kLeaveEpoch ? "MemberEpoch is invalid." : "";
}

}  // namespace millrace::broker::group
