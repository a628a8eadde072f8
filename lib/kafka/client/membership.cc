#include "lib/kafka/client/membership.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

namespace millrace::kafka {

Duration heartbeat_interval(std::int32_t millis) {
    return std::max<Duration>(std::chrono::milliseconds(millis), kHeartbeatRetry);
}

bool must_join_again(ErrorCode code) {
    return code == ErrorCode::fenced_member_epoch || code == ErrorCode::unknown_member_id;
}

std::set<TopicIdPartition> partitions_in(const HeartbeatAssignment& assignment) {
    std::set<TopicIdPartition> partitions;
    for (const auto& topic : assignment.topic_partitions) {
        for (const std::int32_t partition : topic.partitions) {
            partitions.insert({topic.topic_id, PartitionId(partition)});
        }
    }
    return partitions;
}

Error group_error(const std::string& group, ErrorCode code,
                  const std::optional<std::string>& message) {
    return peer_error(
        code == ErrorCode::unsupported_version ? Errc::unsupported : Errc::invalid_argument, code,
        fmt::format("group {}: {}", group,
                    message && !message->empty() ? std::string_view(*message) : message_of(code)));
}

std::function<void()> at_most_after(runtime::Loop& loop, Duration delay, runtime::Task task) {
    auto run_once = [once = std::make_shared<runtime::Task>(std::move(task))] {
        if (*once != nullptr) {
            std::exchange(*once, nullptr)();
        }
    };
    loop.run_after(delay, run_once);
    return run_once;
}

}  // namespace millrace::kafka
