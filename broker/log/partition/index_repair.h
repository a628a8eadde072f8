// Builds missing and damaged indexes again when a log is opened. The transaction index needs the
// producer state at the start of its segment, so it cannot wait for the first read.
#pragma once

#include <vector>

#include "broker/log/partition/folder.h"
#include "broker/log/partition/replay.h"

namespace millrace::broker::log {

// The entries of the transaction index of a segment that ends at or below end_offset; nothing when
// they cannot be right. Errors: io_error.
Result<std::optional<std::vector<AbortedEntry>>> read_sound_aborts(const Segment& segment,
                                                                   std::int64_t end_offset);
// All entries of both in the order of their markers. Of two for one marker the preferred one stays.
std::vector<AbortedEntry> merge_aborts(const std::vector<AbortedEntry>& preferred,
                                       const std::vector<AbortedEntry>& others);

// Checks the segments before `last`, and leaves the producer state undefined. is_untouched: no file
// has come or gone since a clean shutdown. Returns the last offset of damage across which a
// transaction index had to be built, or -1. Errors: io_error, disk_full.
Result<std::int64_t> repair_indexes(LogParts& log, ProducerReplay& producers,
                                    const FolderContent& content, SegmentSet::Iterator last,
                                    bool is_untouched);

}  // namespace millrace::broker::log
