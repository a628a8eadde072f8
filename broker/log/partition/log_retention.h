// Applies retention to one log. It never reads, so segments expire only after prepare_retention has
// loaded their indexes.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "broker/log/format/retention.h"
#include "lib/base/result.h"

namespace millrace::broker::log {

class LogParts;
class LogView;
class PartitionLog;
class SegmentSet;

// For both parts of a log. With a bucket they lag by millrace.tier.delete.delay.ms, which runs from
// the first call that sees a change.
RetentionLimits renew_retention_limits(PartitionLog& log);

// A segment whose indexes are not loaded counts as new.
std::vector<SegmentFacts> retention_facts(const SegmentSet& segments, std::int64_t now_millis);
// Drops the segments and producer snapshots before a segment. The start of the log stays.
Status drop_segments_below(LogParts& log, std::int64_t base_offset);

bool is_ready_for_retention(const LogParts& log);
// Errors: those of look_up.
void prepare_retention(LogParts& log, std::function<void(const Status&)> then);
// Returns whether it has deleted a segment. It waits while the log is rewritten or paused. An error
// other than busy takes the log offline.
Result<bool> apply_retention(LogParts& log);

// The bytes that retention would delete without the hold. The first returns nothing if it lacks
// indexes, which the second loads.
std::optional<std::uint64_t> expired_bytes(const LogParts& log);
Result<std::uint64_t> read_expired_bytes(LogView& view);

}  // namespace millrace::broker::log
