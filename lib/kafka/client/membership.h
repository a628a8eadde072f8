// What the members of consumer groups and share groups have in common.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lib/base/time.h"
#include "lib/kafka/error_code.h"
#include "lib/kafka/groups.h"
#include "lib/kafka/ids.h"
#include "lib/runtime/loop.h"

namespace millrace::kafka {

// Member epochs of the consumer protocol (KIP-848) and of share groups (KIP-932).
constexpr std::int32_t kJoiningEpoch = 0;
constexpr std::int32_t kLeavingEpoch = -1;
constexpr std::int32_t kReturningEpoch = -2;  // a static member leaves for a while

constexpr Duration kHeartbeatRetry = 100ms;
// A coordinator that does not answer a leaving member in this time finds out by the session timeout.
constexpr Duration kLeaveTime = 3s;

// The interval that the coordinator has named, but never so short that the member spins.
Duration heartbeat_interval(std::int32_t millis);
bool must_join_again(ErrorCode code);
std::set<TopicIdPartition> partitions_in(const HeartbeatAssignment& assignment);

// The error that ends a membership: unsupported for UNSUPPORTED_VERSION, otherwise invalid_argument.
Error group_error(const std::string& group, ErrorCode code,
                  const std::optional<std::string>& message);

// Runs the task once: when the returned function is called, or after the delay.
std::function<void()> at_most_after(runtime::Loop& loop, Duration delay, runtime::Task task);

// The entry of a topic in a list that is filled in the order of the topics.
template <class Topic>
Topic& entry_for(std::vector<Topic>& topics, const Uuid& id) {
    if (topics.empty() || topics.back().topic_id != id) {
        topics.emplace_back().topic_id = id;
    }
    return topics.back();
}

}  // namespace millrace::kafka
