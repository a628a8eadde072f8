// Keeps the list of a log's segments, and turns files that are gone into damage.
#pragma once

#include "broker/log/format/missing_segments.h"
#include "broker/log/partition/folder.h"

namespace millrace::broker::log {

// What a power failure leaves of a new list. One that is older than the cleaner's checkpoint makes
// a missing segment pass for the compaction of another broker.
enum class Survival { any_bytes, old_or_new, only_new };

// Both queue a write of the list, which never waits for room. The first one follows a change of
// the segments, and the second one precedes their removal.
Status save_segment_list(LogParts& log, Survival survival = Survival::only_new);
Status unlist_segments(LogParts& log, SegmentSet::Iterator first, SegmentSet::Iterator last);
// Saves the list for a segment that has joined the log. A start takes all offsets before the list
// for deleted, so the entry of a first segment is synced.
Status list_segment(LogParts& log, std::int64_t base_offset);

// Adds a damaged segment to a loading log for each missing one, and removes the other indexes that
// have no segment.
Result<SegmentCensus> adopt_missing_segments(LogParts& log, const LoadHints& hints,
                                             FolderContent& content);
// Saves the list of a log that has been loaded, if it is outdated.
Status update_segment_list(LogParts& log, const SegmentCensus& census);

// From now on a missing or unreadable file makes the log look for others, and write its small files
// again.
void watch_for_lost_files(LogParts& log);

}  // namespace millrace::broker::log
