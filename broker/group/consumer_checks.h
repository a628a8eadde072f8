// The checks that refuse a request to a consumer group. They change nothing. The messages are those
// of Kafka, because clients show them to their users.
#pragma once

#include <optional>
#include <string>

#include "broker/group/consumer_roster.h"

namespace millrace::broker::group {

// Why a request is refused. It converts to false if it is not.
struct GroupError {
    ErrorCode error = ErrorCode::none;
    std::string message = {};

    explicit operator bool() const { return error != ErrorCode::none; }
};

// The member that a request comes from. It is null with an error, and for a new member.
struct Sender {
    ConsumerMember* member = nullptr;
    GroupError refusal = {};
};

// The record of a member must fit into a batch of the default max.message.bytes.
inline constexpr std::size_t kSubscriptionBytesMax = 800'000;

// What can be checked without the group.
GroupError check_heartbeat(const ConsumerHeartbeat& heartbeat, const GroupConfigs& configs);

// Finds a member by its instance id or, without one, by its member id.
Sender identify(ConsumerRoster& roster, const std::string& member_id,
                const std::optional<std::string>& instance_id);
// Also checks the epoch and the size of the group. The request's epoch is not negative.
Sender check_sender(ConsumerRoster& roster, const kafka::ConsumerGroupHeartbeatRequest& request,
                    std::size_t size_max);
// Whether the group has room for the subscription. `room` is the memory that the broker has left.
GroupError check_subscription(const Subscriptions& present, const Subscription& wanted,
                              std::size_t room);
// Compiles the regular expression. Any thread may call it.
Status check_regex(const std::string& regex);
// Refuses the request's regular expression if it is new to the group and does not compile.
GroupError check_new_regex(const Subscriptions& present, const ConsumerHeartbeat& heartbeat);

ErrorCode check_member_commit(const ConsumerRoster& roster, const CommitRequest& request,
                              bool transactional, const ClusterView& cluster);
ErrorCode check_member_fetch(const ConsumerRoster& roster, const FetchRequest& request);

// Why a request is invalid whatever the state of its group; empty if it is valid.
std::string_view check_share_request(const kafka::ShareGroupHeartbeatRequest& request);

}  // namespace millrace::broker::group
