// Which segments may go. Pure: facts in, a number of segments out.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "broker/log/format/log_config.h"
#include "lib/base/condemnation.h"

namespace millrace::broker::log {

struct SegmentFacts {
    std::int64_t base_offset = 0;
    std::int64_t end_offset = 0;
    std::uint64_t size = 0;
    std::int64_t largest_timestamp = -1;  // -1: unknown, modified_millis counts
    std::int64_t modified_millis = 0;
    std::int64_t first_timestamp = -1;  // of the first batch; -1: unknown
    std::uint64_t index_bytes = 0;      // of the larger of its indexes

    std::int64_t newest_millis() const {
        return largest_timestamp >= 0 ? largest_timestamp : modified_millis;
    }
};

// One run drops at most so many segments; the next run goes on. Bounds the indexes that a run opens.
inline constexpr std::size_t kRetentionLooksAhead = 64;

struct RetentionBounds {
    std::int64_t log_start = 0;
    std::int64_t high_watermark = 0;
    std::int64_t now_millis = 0;
    std::size_t segments_max = kRetentionLooksAhead;
    // Older records are in the bucket, and the leader decides there when their time has passed.
    bool has_remote_part = false;
};

// What retention may delete now. A limit of -1 deletes nothing.
struct RetentionLimits {
    std::int64_t now_millis = 0;
    std::int64_t retention_ms = -1;
    std::int64_t retention_bytes = -1;
};

// Lets retention delete only what it has wanted to delete throughout a delay. A setting or a clock
// that is corrected within it has deleted nothing.
class RetentionDelay {
 public:
    // Without a time, nothing expires by age.
    RetentionLimits renew(const LogConfig& config, std::optional<WallTime> time, Instant now,
                          Duration delay);

 private:
    Condemnation x_by_age;
    Condemnation x_by_size;  // of the negative limit, since a lower one deletes more
};

struct RetentionPlan {
    std::size_t drop =
        0;  // so many segments from the front; all of them: a new one is to be started first
    std::string_view reason;
};

// Only whole segments below the high watermark go. A log that is only compacted, or whose retention
// is held, loses none but those below its start.
RetentionPlan plan_retention(std::span<const SegmentFacts> segments, const LogConfig& config,
                             const RetentionBounds& bounds);

}  // namespace millrace::broker::log
