#include "broker/log/partition/full_disk.h"

#include "broker/log/format/file_names.h"

namespace millrace::broker::log {
namespace {

constexpr std::uint64_t kRolledBytesMin = 64 << 10;

// The list of segments cannot be written first. The .deleted indexes stay instead, and tell a start
// after a crash that the segments are not missing.
struct EarlyDeletion {
    std::string folder;
    std::int64_t start = 0;
    std::vector<std::shared_ptr<LogFile>> dropped = {};  // each segment is followed by its indexes

    // The first segment that stays may exist only in the queue, and its name tells the log end. A
    // full XFS creates no file, so an index of the oldest segment is reused.
    Status create_first(runtime::FileSystem& files) const {
        const std::string first = runtime::join_path(folder, segment_file_name(start, kLogSuffix));
        const auto created = files.open(first, runtime::OpenMode::create);
        if (created || created.error().code != Errc::disk_full) {
            return created ? Status{} : fail(created.error());
        }
        LogFile& index = *dropped.at(1);
        TRY(index.abandon());
        const std::string path = index.path();
        const auto reused = TRY(files.open(path, runtime::OpenMode::read_write));
        TRY(reused->truncate(0));
        TRY(as_failed_sync(reused->sync_data()));
        return files.rename(path, first);
    }

    // A longer name needs room in the directory too, which the time indexes then give up.
    Status operator()(runtime::FileSystem& files) const {
        Status deleted = delete_files(files);
        if (deleted || deleted.error().code != Errc::disk_full) {
            return deleted;
        }
        for (const auto& file : dropped) {
            const std::string path = file->path();
            if (path.ends_with(std::string(kTimeIndexSuffix).append(kDeletedSuffix))) {
                TRY(ignore_missing(files.remove(path.substr(0, path.rfind('.')))));
                TRY(file->abandon());
            }
        }
        return delete_files(files);
    }

    Status delete_files(runtime::FileSystem& files) const {
        TRY(create_first(files));
        TRY(as_failed_sync(files.sync_directory(folder)));
        for (const auto& file : dropped) {
            TRY(file->abandon());
        }
        TRY(as_failed_sync(files.sync_directory(folder)));
        for (const runtime::DirectoryEntry& entry : TRY(files.list(folder))) {
            const auto name = parse_segment_file_name(entry.name);
            if (name && name->base_offset < start &&
                (name->suffix == kSnapshotSuffix ||
                 (name->suffix == kLogSuffix && name->state == kDeletedSuffix))) {
                TRY(ignore_missing(files.remove(runtime::join_path(folder, entry.name))));
            }
        }
        return as_failed_sync(files.sync_directory(folder));
    }
};

}  // namespace

// The changes of a compaction, of tiering and of a truncation must keep their order.
void delete_early_if_stalled(LogParts& log, std::int64_t base_offset) {
    if (log.config().cleanup_compact || log.segments().cleaned_to() || log.tier().is_marked() ||
        !log.durability().is_cut_settled() || log.durability().checkpoint_limit() != kNoLimit ||
        log.queue()->is_held()) {
        return;
    }
    EarlyDeletion deletion{log.directory(), base_offset};
    for (auto at = log.segments().begin(); at->first < base_offset; ++at) {
        std::ranges::move(at->second->files_to_sync(true), std::back_inserter(deletion.dropped));
    }
    log.queue()->run_if_stalled(std::move(deletion));
}

void roll_for_compaction(LogParts& log, std::uint64_t bytes) {
    const Segment& active = log.segments().active();
    if (log.config().cleanup_compact && active.size() > std::max(bytes, kRolledBytesMin) &&
        log.life().is_working() && !log.life().is_paused() && log.durability().is_cut_settled() &&
        !log.claims().is_rewriting() && !log.truncations().is_running() && !active.damage() &&
        active.base_offset() < log.segments().end_offset()) {
        (void)log.roller().roll();  // it only queues
    }
}

// These calls only queue, and a failure of the queue takes the log offline.
void write_postponed_files(LogParts& log) {
    if (!log.queue()->has_postponed() || !log.life().is_working()) {
        return;
    }
    for (const auto& [base_offset, segment] : log.segments()) {
        if (segment.get() != &log.segments().active() && segment->has_indexes()) {
            (void)segment->seal();
        }
    }
    log.durability().save_epochs();
}

}  // namespace millrace::broker::log
