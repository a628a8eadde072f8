// The local part of a tiered log: which segments may be uploaded, and how its beginning moves while
// the start of the log stays where it is. broker/tier decides when.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "broker/log/format/retention.h"
#include "broker/log/partition/partition_log.h"

namespace millrace::broker::log {

// The segment with this offset, if it is closed, synced, and below the last stable offset.
std::optional<SegmentFacts> uploadable_segment(const PartitionLog& log, std::int64_t offset);

// The records from an offset on. A segment that holds the offset counts in proportion.
struct LocalTail {
    std::uint64_t bytes = 0;
    std::uint64_t closed_bytes = 0;  // without the active segment
    std::uint64_t closed_segments = 0;
};
LocalTail tail_from(const PartitionLog& log, std::int64_t offset);

// Loads what the next three calls need to know about the oldest segments. Errors: those of look_up.
void prepare_local_retention(PartitionLog& log, std::function<void(const Status&)> then);
// Closes the active segment if local retention or segment.ms is due for it, so that the records of
// a quiet partition are uploaded too. Returns whether it has done so.
Result<bool> roll_for_upload(PartitionLog& log);
// Whether local retention would drop a segment if it were uploaded.
bool has_local_excess(const PartitionLog& log);
// Where the disk would begin after drop_uploaded, if that stopped after about so many segments.
std::int64_t droppable_end(const PartitionLog& log, std::int64_t uploaded_end,
                           std::size_t segments_max);
// Applies local retention to the segments that the bucket holds. Returns whether it has dropped one.
Result<bool> drop_uploaded(PartitionLog& log, std::int64_t uploaded_end);

// The state of a log at an offset, below which the bucket has its records.
struct RemoteBase {
    std::int64_t start = 0;
    std::int64_t end = 0;
    LeaderEpochs epochs = {};  // they may reach beyond both offsets
    Bytes snapshot = {};       // of the producers at the end
};
// Drops all records, and leaves a log that has only a remote part. After a crash the log is either
// that, or empty. Errors: malformed (the snapshot), busy, and those of the disk.
Status start_above_remote(PartitionLog& log, RemoteBase base);

// Whether the log begins at its first segment only because the files that know better are missing.
bool has_guessed_start(const PartitionLog& log);
// Lowers such a start if the bucket has the records before it. Errors: those of the disk.
Status settle_guessed_start(PartitionLog& log, std::int64_t remote_start, std::int64_t remote_end);

bool is_marked_as_tiered(const PartitionLog& log);
// For a log without a remote part. then is called when the mark is gone from the disk.
void remove_tier_mark(PartitionLog& log, std::function<void(const Status&)> then);

}  // namespace millrace::broker::log
