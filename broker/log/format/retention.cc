#include "broker/log/format/retention.h"

namespace millrace::broker::log {

namespace {

bool deletes_by_retention(const LogConfig& config) {
    return config.cleanup_delete && !config.is_retention_held && !config.is_deletion_paused;
}

// Why the first segment of what is left may go; empty when it may not.
std::string_view reason_to_drop(const SegmentFacts& segment, const LogConfig& config,
                                const RetentionBounds& bounds, std::uint64_t bytes_left) {
    if (segment.end_offset <= bounds.log_start) {
        return "they lie below the log start offset";
    }
    if (!deletes_by_retention(config)) {
        return {};
    }
    if (config.retention_ms >= 0 && !bounds.has_remote_part &&
        bounds.now_millis - segment.newest_millis() > config.retention_ms) {
        return "retention.ms has passed";
    }
    const auto bytes_max = static_cast<std::uint64_t>(config.retention_bytes);
    if (config.retention_bytes >= 0 && bytes_left >= bytes_max + segment.size) {
        return "the log is above retention.bytes";
    }
    return {};
}

}  // namespace

RetentionLimits RetentionDelay::renew(const LogConfig& config, std::optional<WallTime> time,
                                      Instant now, Duration delay) {
    const bool deletes = deletes_by_retention(config);
    const auto oldest = x_by_age.renew(deletes && time && config.retention_ms >= 0
                                           ? std::optional(time->millis - config.retention_ms)
                                           : std::nullopt,
                                       now, delay);
    const auto size = x_by_size.renew(deletes && config.retention_bytes >= 0
                                          ? std::optional(-config.retention_bytes)
                                          : std::nullopt,
                                      now, delay);
    return {.now_millis = oldest ? *oldest + config.retention_ms : 0,
            .retention_ms = oldest ? config.retention_ms : -1,
            .retention_bytes = size ? -*size : -1};
}

RetentionPlan plan_retention(std::span<const SegmentFacts> segments, const LogConfig& config,
                             const RetentionBounds& bounds) {
    std::uint64_t bytes_left = 0;
    for (const SegmentFacts& segment : segments) {
        bytes_left += segment.size;
    }
    RetentionPlan plan;
    for (const SegmentFacts& segment : segments) {
        // Damaged bytes may hold no offset, and then no new segment can begin behind them.
        const bool is_empty_end = &segment == &segments.back() &&
                                  (segment.size == 0 || segment.end_offset == segment.base_offset);
        if (is_empty_end || segment.end_offset > bounds.high_watermark ||
            plan.drop == bounds.segments_max) {
            break;
        }
        const std::string_view reason = reason_to_drop(segment, config, bounds, bytes_left);
        if (reason.empty()) {
            break;
        }
        plan.reason = reason;
        ++plan.drop;
        bytes_left -= segment.size;
    }
    return plan;
}

}  // namespace millrace::broker::log
