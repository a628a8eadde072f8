#include "broker/log/format/compaction_plan.h"

#include <algorithm>
#include <limits>

namespace millrace::broker::log {

double CompactionPlan::dirty_ratio() const {
    const std::uint64_t all = clean_bytes + dirty_bytes;
    return all == 0 ? 0 : static_cast<double>(dirty_bytes) / static_cast<double>(all);
}

bool CompactionPlan::is_due(const LogConfig& config) const {
    return dirty_bytes > 0 && (overdue_ms > 0 || dirty_ratio() > config.min_cleanable_dirty_ratio);
}

CompactionPlan plan_compaction(std::span<const SegmentFacts> segments, const LogConfig& config,
                               const CompactionBounds& bounds) {
    CompactionPlan plan;
    plan.first_dirty = std::max(bounds.cleaned_to.value_or(0), bounds.log_start);
    plan.end = segments.front().base_offset;
    std::int64_t oldest_dirty = std::numeric_limits<std::int64_t>::max();
    bool is_open = true;  // no segment was met yet that must stay
    for (const SegmentFacts& segment : segments.first(segments.size() - 1)) {
        const bool is_dirty = segment.end_offset > plan.first_dirty;
        if (is_dirty && segment.first_timestamp > 0) {
            oldest_dirty = std::min(oldest_dirty, segment.first_timestamp);
        }
        const bool is_young =
            is_dirty && config.min_compaction_lag_ms > 0 &&
            segment.newest_millis() > bounds.now_millis - config.min_compaction_lag_ms;
        is_open = is_open && !is_young && segment.end_offset <= bounds.stable_end;
        if (is_open) {
            plan.end = segment.end_offset;
            (is_dirty ? plan.dirty_bytes : plan.clean_bytes) += segment.size;
        }
    }
    const std::int64_t due_before =
        bounds.now_millis - std::max<std::int64_t>(config.max_compaction_lag_ms, 0);
    plan.overdue_ms = oldest_dirty < due_before ? due_before - oldest_dirty : 0;
    return plan;
}

std::vector<std::size_t> group_segments(std::span<const SegmentFacts> segments,
                                        const LogConfig& config) {
    constexpr std::int64_t kOffsetsMax = std::numeric_limits<std::int32_t>::max();
    std::vector<std::size_t> groups;
    std::uint64_t bytes = 0;
    std::uint64_t index_bytes = 0;
    std::int64_t base_offset = 0;
    for (const SegmentFacts& segment : segments) {
        bytes += segment.size;
        index_bytes += segment.index_bytes;
        if (groups.empty() || bytes > static_cast<std::uint64_t>(config.segment_bytes) ||
            index_bytes > static_cast<std::uint64_t>(config.segment_index_bytes) ||
            segment.end_offset - 1 - base_offset > kOffsetsMax) {
            groups.push_back(0);
            bytes = segment.size;
            index_bytes = segment.index_bytes;
            base_offset = segment.base_offset;
        }
        ++groups.back();
    }
    return groups;
}

}  // namespace millrace::broker::log
