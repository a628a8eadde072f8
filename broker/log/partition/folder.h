// Lists the folder of a partition before its log is opened, and settles what an interrupted
// compaction or deletion has left in it.
#pragma once

#include <map>
#include <set>

#include "broker/log/partition/log_parts.h"

namespace millrace::broker::log {

// The files in the folder of a partition, by what is to be done with them.
struct FolderContent {
    std::map<std::int64_t, SegmentFiles> segments;
    std::map<std::int64_t, SegmentFiles> orphans;  // indexes without a .log file
    std::vector<runtime::DirectoryEntry> entries;
    Snapshots snapshots;
    runtime::DirectoryEntry newest_snapshot;
    bool has_epochs = false;
    bool has_metadata = false;
    bool has_tier_mark = false;
    bool has_indexes = false;  // at least one, of any kind
    // Segments behind which a gap is no lost write: those that have lately taken the place of others,
    // and after adopt_missing_segments also SegmentCensus::complete.
    std::set<std::int64_t> compacted;
    std::set<std::int64_t> deleted_by_kafka;
    // Segments whose transaction index was changed after the newest snapshot, or by a swap.
    std::set<std::int64_t> late_txn_indexes;
};

// Removes .deleted and .cleaned files, and finishes or undoes swaps.
// Snapshots from the offset unsynced_from on are verified, and removed if they are torn.
Result<FolderContent> tidy_folder(LogParts& log, std::int64_t unsynced_from);

// The base offset of the last segment, if a listing shows the snapshot that a clean shutdown leaves
// above it.
std::optional<std::int64_t> find_closed_segment(
    const std::vector<runtime::DirectoryEntry>& entries);

}  // namespace millrace::broker::log
