#include "broker/log/partition/folder.h"

#include <limits>

#include "broker/log/format/careful_read.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "broker/log/format/missing_segments.h"
#include "broker/log/segment/segment_walk.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

Status remove_all(LogParts& log, const std::vector<std::string>& names) {
    for (const std::string& name : names) {
        TRY(log.context().files.remove(log.path_of(name)));
        log.durability().note_unsynced({.directory = true});
    }
    return {};
}

// The offset behind the last batch of a .swap file. Nothing when the file is damaged and the first
// of the segments that it would replace is still there: they are removed in order.
Result<std::optional<std::int64_t>> end_of_swap(LogParts& log, std::int64_t base_offset) {
    const auto entries = TRY(log.context().files.list(log.directory()));
    const std::string name = segment_file_name(base_offset, kLogSuffix);
    const auto size_of = [&](const std::string& wanted) -> std::optional<std::uint64_t> {
        const auto found = std::ranges::find(entries, wanted, &runtime::DirectoryEntry::name);
        return found == entries.end() ? std::nullopt : std::optional(found->size);
    };
    const SegmentFiles files{.log_bytes = size_of(name + std::string(kSwapSuffix)).value_or(0)};
    const auto swap = Segment::adopt(*log.queue(), base_offset, files, std::string(kSwapSuffix));
    std::int64_t end = base_offset;
    SegmentWalk walk(*swap);
    while (const auto header = TRY(walk.next())) {
        end = header->next_offset();
    }
    return swap->damage() && size_of(name) ? std::nullopt : std::optional(end);
}

// A repair removes the indexes of a segment before it offers the new file, and keeps the old one.
Status keep_repaired_file(LogParts& log, std::int64_t base_offset) {
    runtime::FileSystem& files = log.context().files;
    if (TRY(files.is_present(log.path_of(segment_file_name(base_offset, kTimeIndexSuffix))))) {
        return {};
    }
    return ignore_missing(
        files.rename(log.path_of(segment_file_name(base_offset, kLogSuffix)),
                     log.path_of(replaced_file_name(base_offset, log.now_millis()))));
}

using NamedFiles = std::vector<std::pair<SegmentFileName, std::string>>;

// A .swap is a finished output of the cleaner, unless a .cleaned at or below says that its group
// was still being made (KAFKA-6264). It replaces the segments whose offsets it covers. Returns the
// bases of the new segments.
Result<std::set<std::int64_t>> finish_swaps(LogParts& log, const NamedFiles& swaps,
                                            std::int64_t first_unfinished) {
    std::set<std::int64_t> bases;
    for (const auto& [file, name] : swaps) {
        if (file.base_offset >= first_unfinished) {
            TRY(log.context().files.remove(log.path_of(name)));
        } else if (file.suffix == kLogSuffix) {
            bases.insert(file.base_offset);
        }
    }
    std::set<std::int64_t> damaged;
    for (const std::int64_t base : bases) {
        const auto end = TRY(end_of_swap(log, base));
        if (!end) {
            damaged.insert(base);
            continue;
        }
        TRY(keep_repaired_file(log, base));
        for (const auto& entry : TRY(log.context().files.list(log.directory()))) {
            const auto file = parse_segment_file_name(entry.name);
            const bool covered = file && file->state.empty() && file->suffix != kSnapshotSuffix &&
                                 file->base_offset >= base && file->base_offset < *end;
            if (covered) {
                TRY(log.context().files.remove(log.path_of(entry.name)));
            }
        }
    }
    for (const auto& [file, name] : swaps) {
        if (damaged.contains(file.base_offset)) {
            TRY(log.context().files.remove(log.path_of(name)));
        } else if (file.base_offset < first_unfinished) {
            TRY(log.context().files.rename(
                log.path_of(name), log.path_of(segment_file_name(file.base_offset, file.suffix))));
        }
    }
    return bases;
}

void note_file(FolderContent& content, const SegmentFileName& file,
               const runtime::DirectoryEntry& entry) {
    if (file.suffix == kSnapshotSuffix) {
        content.snapshots.insert(file.base_offset);
        content.newest_snapshot = entry;  // they come sorted
        return;
    }
    content.has_indexes |= file.suffix != kLogSuffix;
    SegmentFiles& segment = content.segments[file.base_offset];
    if (file.suffix == kLogSuffix) {
        segment.log_bytes = entry.size;
        segment.modified_millis = entry.modified_millis;
    } else if (file.suffix == kOffsetIndexSuffix) {
        segment.offset_index_bytes = entry.size;
    } else if (file.suffix == kTimeIndexSuffix) {
        segment.time_index_bytes = entry.size;
    } else {
        segment.txn_index_bytes = entry.size;
    }
}

// Returns the bases of segments that were compacted a short time ago: those of swaps, and those
// whose name a .deleted file has, too. The entries of the folder are listed again when they have
// changed.
Result<std::set<std::int64_t>> settle_interrupted_work(
    LogParts& log, std::vector<runtime::DirectoryEntry>& entries) {
    std::set<std::int64_t> compacted;
    std::vector<std::string> leftovers;
    NamedFiles swaps;
    std::int64_t first_unfinished = std::numeric_limits<std::int64_t>::max();
    for (const auto& entry : entries) {
        const auto file = parse_segment_file_name(entry.name);
        if (!file || file->state.empty()) {
            continue;
        }
        if (file->state == kSwapSuffix) {
            swaps.emplace_back(*file, entry.name);
            continue;
        }
        leftovers.push_back(entry.name);
        if (file->state == kCleanedSuffix) {
            first_unfinished = std::min(first_unfinished, file->base_offset);
        } else {
            compacted.insert(file->base_offset);
        }
    }
    TRY(remove_all(log, leftovers));
    if (!swaps.empty()) {
        log.durability().note_unsynced({.directory = true});
        compacted.merge(TRY(finish_swaps(log, swaps, first_unfinished)));
    }
    if (!leftovers.empty() || !swaps.empty()) {
        entries = TRY(log.context().files.list(log.directory()));
    }
    return compacted;
}

// Recovery reads only the snapshots that it needs, so it would leave the others that a crash has torn.
Status remove_torn_snapshots(LogParts& log, std::vector<runtime::DirectoryEntry>& entries,
                             std::int64_t unsynced_from) {
    std::vector<std::string> torn;
    for (const auto& entry : entries) {
        const auto file = entry.name.ends_with(kSnapshotSuffix) && entry.size <= kSnapshotBytesMax
                              ? parse_segment_file_name(entry.name)
                              : std::nullopt;
        if (!file || (entry.size > 0 && file->base_offset < unsynced_from)) {
            continue;
        }
        const std::string path = log.path_of(entry.name);
        const Bytes bytes =
            TRY(read_replaceable_file(log.context().files, path, kSnapshotBytesMax));
        if (!decode_producer_snapshot(bytes)) {
            log_warning("log", "{} was not written completely, and is removed", path);
            torn.push_back(entry.name);
        }
    }
    std::erase_if(entries, [&](const auto& entry) { return std::ranges::count(torn, entry.name); });
    return remove_all(log, torn);
}

}  // namespace

Result<FolderContent> tidy_folder(LogParts& log, std::int64_t unsynced_from) {
    FolderContent content;
    auto entries = TRY(log.context().files.list(log.directory()));
    for (const auto& entry : entries) {
        // Segments are opened only when they are read, so this one would pass for an empty file.
        const auto file = entry.is_broken_link ? parse_segment_file_name(entry.name) : std::nullopt;
        if (file && (file->state.empty() || file->state == kSwapSuffix)) {
            return runtime::fail_broken_link(log.path_of(entry.name));
        }
        const auto swap =
            entry.name.ends_with(kSwapSuffix) ? parse_segment_file_name(entry.name) : std::nullopt;
        if (swap) {
            content.late_txn_indexes.insert(swap->base_offset);
        }
    }
    content.deleted_by_kafka = find_deletions_by_kafka(entries);
    content.compacted = TRY(settle_interrupted_work(log, entries));
    TRY(remove_torn_snapshots(log, entries, unsynced_from));
    std::set<std::int64_t> logs;
    for (const auto& entry : entries) {
        content.has_epochs |= entry.name == kLeaderEpochFile;
        content.has_tier_mark |= entry.name == kTierMarkFile;
        content.has_metadata |= entry.name == kPartitionMetadataFile;
        if (const auto file = parse_segment_file_name(entry.name)) {
            note_file(content, *file, entry);
            if (file->suffix == kLogSuffix) {
                logs.insert(file->base_offset);
            }
        }
    }
    std::vector<std::string> unfinished;
    for (const auto& entry : entries) {
        const auto file = parse_segment_file_name(entry.name);
        if (entry.name == kUnfinishedCopyFile || entry.name.ends_with(kReturningSuffix)) {
            unfinished.push_back(entry.name);
        } else if (file && file->suffix == kTxnIndexSuffix &&
                   entry.modified_millis > content.newest_snapshot.modified_millis) {
            content.late_txn_indexes.insert(file->base_offset);
        }
    }
    TRY(remove_all(log, unfinished));
    for (const std::int64_t offset : content.snapshots) {
        // After a kill it may be in the page cache only.
        log.durability().note_snapshot(offset, offset >= unsynced_from);
    }
    content.orphans.swap(content.segments);
    for (const std::int64_t base_offset : logs) {
        content.segments.insert(content.orphans.extract(base_offset));
    }
    content.entries = std::move(entries);
    return content;
}

std::optional<std::int64_t> find_closed_segment(
    const std::vector<runtime::DirectoryEntry>& entries) {
    std::optional<std::int64_t> last_segment;
    std::int64_t last_snapshot = -1;
    for (const auto& entry : entries) {
        const auto file = parse_segment_file_name(entry.name);
        if (file && file->state.empty() && file->suffix == kSnapshotSuffix) {
            last_snapshot = file->base_offset;
        } else if (file && file->state.empty()) {
            last_segment = file->base_offset;
        }
    }
    return last_segment < last_snapshot ? last_segment : std::nullopt;
}

}  // namespace millrace::broker::log
