// The sizes of partitions and the room on brokers, as DescribeLogDirs has reported them. It says
// whether bulk work fits. What is unknown counts as fitting, because such work can still pause.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "lib/base/result.h"
#include "lib/kafka/admin/topics.h"
#include "lib/kafka/ids.h"

namespace millrace::kafka {

class DiskSurvey {
 public:
    using Assignments = std::map<TopicPartition, std::vector<std::int32_t>>;

    // The bytes that bulk work may still write to a broker.
    static std::optional<std::int64_t> room_in(const admin::LogDirectories& directories);

    void take(std::int32_t broker, const admin::LogDirectories& directories);
    // The bytes of its largest replica that was reported.
    std::int64_t size_of(const TopicPartition& partition) const;

    // The error of these two is disk_full, with the bytes that are needed.
    // Replicas that leave a broker make room there, and tiered ones can give theirs up.
    Status check_reassignment(const Assignments& now, const Assignments& proposed) const;
    // For new partitions that are spread over the brokers. One replica of each has copy_bytes in
    // all, and all their replicas have total_bytes.
    Status check_spread(std::span<const std::int32_t> brokers, std::int64_t copy_bytes,
                        std::int64_t total_bytes) const;

 private:
    struct Size {
        std::int64_t bytes = 0;
        bool is_tiered = false;
    };

    std::map<std::int32_t, std::int64_t> x_room;
    std::map<TopicPartition, Size> x_sizes;
};

// Adds a reported size to a sum, which never overflows.
std::int64_t add_reported_bytes(std::int64_t sum, std::int64_t bytes);

}  // namespace millrace::kafka
