// Which part of a log can be compacted, and whether that is worth it. Pure; stands for Kafka's LogCleanerManager.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "broker/log/format/log_config.h"
#include "broker/log/format/retention.h"

namespace millrace::broker::log {

struct CompactionBounds {
    std::int64_t log_start = 0;
    std::int64_t stable_end = 0;             // below it all is replicated, decided and on the disk
    std::optional<std::int64_t> cleaned_to;  // where the compaction before ended
    std::int64_t now_millis = 0;
};

struct CompactionPlan {
    std::int64_t first_dirty = 0;  // records from here on were never compared with older ones
    std::int64_t end = 0;          // base offset of the first segment that stays as it is
    std::uint64_t clean_bytes = 0;
    std::uint64_t dirty_bytes = 0;
    std::int64_t overdue_ms = 0;  // how long max.compaction.lag.ms is exceeded
    bool lacks_times = false;     // of segments that are not loaded, so more may be due

    double dirty_ratio() const;
    bool is_due(const LogConfig& config) const;
};

// The last segment is the active one and stays. Times of segments are needed only where the settings have a compaction lag.
CompactionPlan plan_compaction(std::span<const SegmentFacts> segments, const LogConfig& config,
                               const CompactionBounds& bounds);

// Neighbours that are written into one segment, as numbers of segments one after the other: segments do not become ever smaller.
// Their indexes fit, too: a Java broker that has to build them again would not load the log otherwise.
std::vector<std::size_t> group_segments(std::span<const SegmentFacts> segments,
                                        const LogConfig& config);

}  // namespace millrace::broker::log
