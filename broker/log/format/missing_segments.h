// Finds the segments that the directory of a closed log must have and lacks.
//
// The evidence is the list of segments, an index without its segment, the first leader epoch (which
// every broker keeps at the log start), the mark of a tiered log, and a gap behind a record that no
// compaction would have kept. It counts only for offsets that no file has, and that no retention or
// compaction explains, also by a broker that keeps no list.
#pragma once

#include <optional>
#include <set>

#include "broker/log/format/segment_list.h"
#include "lib/runtime/file_system.h"

namespace millrace::broker::log {

// What is known from outside of the directory.
struct FolderFacts {
    bool was_closed = false;    // by a clean shutdown
    bool is_untouched = false;  // since then, so gaps need no search
    bool is_compacted = false;  // or was so once
    std::int64_t log_start = 0;
    std::int64_t cleaned_to = 0;
    std::int64_t synced_end = INT64_MAX;  // from here on a gap is left to recovery
    std::set<std::int64_t> deleted = {};  // the base offsets of .deleted files that are gone now
    std::set<std::int64_t> deleted_by_kafka = {};  // among them
};

// The base offsets of the .snapshot.deleted files. Kafka renames the snapshot of a segment that it
// deletes, while we remove it at once.
std::set<std::int64_t> find_deletions_by_kafka(const std::vector<runtime::DirectoryEntry>& entries);

struct SegmentCensus {
    SegmentSizes present;
    SegmentSizes missing;            // before the last present one; an unknown size is 0
    std::set<std::int64_t> emptied;  // present, but the list says that they had records
    SegmentSizes grown;              // the listed sizes of closed segments whose files are larger
    // Closed segments whose size and successor are as listed. A gap behind them is no lost write.
    std::set<std::int64_t> complete;
    // Gaps above the cleaner's checkpoint between two segments that lack no offset. A Java follower
    // of a compacted leader can leave one too. The first missing offset, by the segment before it.
    std::map<std::int64_t, std::int64_t> doubtful;
    // The last segment that was begun behind all present ones. A truncation may explain it.
    std::optional<std::int64_t> missing_tail;
    std::optional<SegmentList> list;  // if it is intact
    bool has_list_file = false;
};

// Changes nothing. Blocks. Errors: busy, io_error.
Result<SegmentCensus> take_census(runtime::FileSystem& files, const std::string& folder,
                                  const std::vector<runtime::DirectoryEntry>& entries,
                                  FolderFacts facts);

}  // namespace millrace::broker::log
