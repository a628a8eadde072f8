#include "broker/log/partition/lost_files.h"

#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/look_up.h"
#include "broker/log/partition/partition_log.h"
#include "broker/log/partition/recovery.h"
#include "broker/log/partition/stray.h"
#include "lib/base/log.h"
#include "lib/base/text.h"

namespace millrace::broker::log {

namespace {

constexpr events::Kind kNewestSegmentLost{"segment_lost", "log", LogLevel::warning,
                                          events::Weight::loss};
constexpr std::size_t kSegmentsListedAtOnce = 64;
constexpr Duration kListPausePerSegment = std::chrono::microseconds(50);

SegmentList list_of(LogParts& log) {
    const SegmentSet& segments = log.segments();
    SegmentList list{.cleaned_to = segments.compaction_reach(),
                     .is_tiered = log.tier().is_marked()};
    for (const auto& [base_offset, segment] : segments) {
        if (!segment->is_unlisted()) {
            // Without its size, the next start examines the gap behind a segment again.
            const bool is_open =
                segment.get() == &segments.active() || log.doubts().gaps.contains(base_offset);
            list.sizes.emplace_hint(
                list.sizes.end(), base_offset,
                is_open ? 0 : log.doubts().trusted_size(base_offset, segment->size()));
        }
    }
    // A guessed start stays a guess after a restart.
    list.is_tiered |= log.tier().guess() && list.sizes.contains(log.tier().guess()->offset);
    return list;
}

// This needs no free block. If the write fails, it is repeated on an empty file.
Status write_in_place(runtime::FileSystem& files, const std::string& path, BytesView text,
                      Survival survival) {
    const auto file = TRY(files.open(path, runtime::OpenMode::create));
    Status written = file->write_at(0, text);
    TRY(file->truncate(written ? text.size() : 0));
    if (!written) {
        written = file->write_at(0, text);
    }
    TRY(survival == Survival::any_bytes ? Status{} : file->sync_data());
    return written;
}

// A torn list would hide the loss of a compacted segment.
Status write_list(LogParts& log, Survival survival) {
    return log.queue()->run([folder = log.directory(), text = encode_segment_list(list_of(log)),
                             survival](runtime::FileSystem& files) -> Status {
        const auto is_full = [](const Status& status) {
            return !status && status.error().code == Errc::disk_full;
        };
        const std::string path = runtime::join_path(folder, kSegmentListFile);
        const bool is_atomic = survival != Survival::any_bytes;
        Status written = is_atomic ? files.write_and_rename(path, as_bytes(text)) : Status{};
        if (!is_atomic || is_full(written)) {
            written = write_in_place(files, path, as_bytes(text), survival);
        }
        TRY(is_full(written) ? Status{} : written);  // a deletion must not wait for free space
        return survival == Survival::only_new ? as_failed_sync(files.sync_directory(folder))
                                              : Status{};
    });
}

Status remove_orphans(LogParts& log, const FolderContent& content) {
    for (const auto& [base_offset, files] : content.orphans) {
        if (content.segments.contains(base_offset)) {
            continue;
        }
        const auto orphan = Segment::adopt(*log.queue(), base_offset, files);
        if (files.offset_index_bytes) {
            log_warning("log", "{} has no segment, and is removed",
                        orphan->path(kOffsetIndexSuffix));
        }
        TRY(orphan->remove_files());
        log.durability().note_unsynced({.directory = true});
    }
    return {};
}

// The repair of a segment also builds its transaction index again.
Status note_lost_files(LogView& view) {
    for (const auto& [base_offset, segment] : view.segments()) {
        (void)segment->check_file();
        if (segment->log_file()->harm() == LogFile::Harm::missing) {
            (void)segment->note_damage({0, base_offset, std::string(kMissingFile)});
        } else if (segment->txn_index().file()->harm() != LogFile::Harm::none) {
            (void)segment->note_damage(
                {segment->size(), base_offset, "its transaction index cannot be read"});
        }
    }
    return {};
}

}  // namespace

// A long list waits for the queue and for a pause that grows with its cost.
Status save_segment_list(LogParts& log, Survival survival) {
    const std::size_t count = log.segments().all().size();
    if (count <= kSegmentsListedAtOnce || log.life().is_loading()) {
        return write_list(log, survival);
    }
    if (log.segments().exchange_list_due(true)) {
        return {};
    }
    const auto save = log.while_alive([&log] {
        log.segments().exchange_list_due(false);
        if (log.life().is_working()) {
            (void)write_list(log, Survival::only_new);
        }
    });
    log.queue()->after(log.while_alive([&log, save, count](const Status&) {
        log.loop().run_after(kListPausePerSegment * static_cast<std::int64_t>(count), save);
    }));
    return {};
}

Status unlist_segments(LogParts& log, SegmentSet::Iterator first, SegmentSet::Iterator last) {
    bool has_changed = false;
    for (; first != last; ++first) {
        has_changed |= !first->second->is_unlisted();
        first->second->unlist();
    }
    return has_changed ? write_list(log, Survival::only_new) : Status{};
}

Status list_segment(LogParts& log, std::int64_t base_offset) {
    if (base_offset != log.segments().begin()->first) {
        return save_segment_list(log);
    }
    TRY(log.queue()->sync_folder());
    return write_list(log, Survival::only_new);
}

Result<SegmentCensus> adopt_missing_segments(LogParts& log, const LoadHints& hints,
                                             FolderContent& content) {
    const bool is_synced = hints.clean || hints.recovery_point == kUnknownRecoveryPoint ||
                           content.segments.size() < 2 || TRY(may_have_holes(log, content));
    SegmentCensus census =
        TRY(take_census(log.context().files, log.directory(), content.entries,
                        {.was_closed = hints.clean,
                         .is_untouched = hints.is_untouched,
                         .is_compacted = log.config().cleanup_compact || hints.cleaned_to,
                         .log_start = hints.log_start_offset,
                         .cleaned_to = hints.cleaned_to.value_or(0),
                         .synced_end = is_synced ? kNoLimit : hints.recovery_point,
                         .deleted = content.compacted,
                         .deleted_by_kafka = content.deleted_by_kafka}));
    log.segments().set_compaction_reach(
        std::max(hints.cleaned_to.value_or(0), census.list ? census.list->cleaned_to : 0));
    for (const auto& [base_offset, size] : census.missing) {
        SegmentFiles& files = content.segments[base_offset] = content.orphans[base_offset];
        files.is_missing = true;
        files.log_bytes = std::max<std::uint64_t>(size, 1);  // an empty file would be intact
        // Retention must not take the records for older than they can be.
        const auto next = log.segments().all().upper_bound(base_offset)->second->copy_for_view();
        files.modified_millis = std::max(next->modified_millis(), TRY(next->first_timestamp()));
        log.segments().put(Segment::adopt(*log.queue(), base_offset, files));
        (void)log.segments().at(base_offset).check_file();
    }
    for (const std::int64_t base_offset : census.emptied) {
        (void)log.segments().at(base_offset).note_damage({0, base_offset, "the file is empty"});
    }
    content.compacted.merge(census.complete);
    log.doubts().gaps = census.doubtful;
    for (const auto& [base_offset, size] : census.grown) {
        log.doubts().listed_sizes[{base_offset, census.present.at(base_offset)}] = size;
    }
    for (const runtime::DirectoryEntry& entry : content.entries) {
        if (entry.name.ends_with(kKeptSuffix)) {
            log.doubts().kept_files.push_back(entry.name);
        } else if (const std::string_view name = entry.name; name.ends_with(kReachSuffix)) {
            const auto reach = parse_integer<std::int64_t>(name.substr(0, name.find('.')));
            log.doubts().inherited_reach =
                std::max(log.doubts().inherited_reach, reach.value_or(0));
        }
    }
    // After a clean shutdown the recovery point tells whether the log has become shorter.
    const bool has_lost_tail =
        census.missing_tail && !(hints.clean && hints.recovery_point != kUnknownRecoveryPoint);
    if (has_lost_tail || (census.present.empty() && hints.must_have_segment)) {
        log.context().events.emit_at_once({kNewestSegmentLost,
                                           events::of_partition(log.partition()),
                                           "the log is compared with its replicas",
                                           {},
                                           log.directory() + " lacks its newest segment"});
        TRY(mark_suspect(log));
    }
    TRY(remove_orphans(log, content));
    return census;
}

// If compaction has left the gap after all, the repair copies it from the replica that knows so.
void judge_gaps(PartitionLog& log) {
    LogParts& parts = log.parts();
    if (parts.doubts().gaps.empty() || !parts.life().is_working()) {
        return;
    }
    SegmentSet& segments = parts.segments();
    const bool is_damage = !log.config().cleanup_compact || !parts.life().is_only_replica();
    for (const auto& [before, first] : std::exchange(parts.doubts().gaps, {})) {
        const auto next = segments.all().upper_bound(first);
        if (!is_damage || !segments.all().contains(before) || next == segments.end() ||
            next->first <= segments.start_offset()) {
            continue;
        }
        const SegmentFiles files{.log_bytes = 1,  // an empty file would be intact
                                 .modified_millis = next->second->modified_millis(),
                                 .is_missing = true};
        segments.put(Segment::adopt(*parts.queue(), first, files));
        (void)segments.at(first).note_damage({0, first, std::string(kMissingFile), true});
        if (log.producers().has_transactions()) {
            parts.producers().note_unread(first);  // it may have had their markers
        }
    }
    (void)save_segment_list(parts);
}

Status update_segment_list(LogParts& log, const SegmentCensus& census) {
    const bool needs_list = census.has_list_file || log.tier().is_marked() || log.tier().guess() ||
                            log.segments().all().size() > 1;
    // The first start after Kafka would otherwise sync each log twice. A torn list counts as none.
    const Survival survival =
        census.list || !census.missing.empty() ? Survival::only_new : Survival::any_bytes;
    return needs_list && census.list != list_of(log) ? write_list(log, survival) : Status{};
}

// A failure of the queued writes takes the log offline.
void watch_for_lost_files(LogParts& log) {
    log.queue()->set_on_harm(log.while_alive([&log] {
        if (!log.life().is_working()) {
            return;
        }
        // Nothing else may tell the next start what is lost.
        (void)write_list(log, Survival::only_new);
        if (const auto& id = log.topic_id()) {
            (void)log.queue()
                ->adopt(std::string(kPartitionMetadataFile), 0)
                ->replace(as_bytes(encode_partition_metadata(*id)));
        }
        if (const SegmentSet& segments = log.segments(); log.tier().is_marked()) {
            (void)log.tier().write_mark({segments.start_offset(), segments.begin()->first});
        }
        log.durability().save_epochs();
        look_up(log, {}, note_lost_files, [](const Status&) {});
    }));
}

}  // namespace millrace::broker::log
