#include "broker/log/partition/load.h"

#include <ranges>

#include "broker/events/event.h"
#include "broker/log/format/careful_read.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/partition/index_repair.h"
#include "broker/log/partition/log_retention.h"
#include "broker/log/partition/lost_files.h"
#include "broker/log/partition/recovery.h"
#include "broker/log/partition/replay.h"
#include "broker/log/partition/stray.h"
#include "broker/log/partition/truncation.h"
#include "broker/log/segment/segment_walk.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

constexpr events::Kind kLogSetAside{"log_set_aside", "log", LogLevel::warning,
                                    events::Weight::loss};

constexpr std::uint64_t kSmallFileBytesMax = 16 << 20;
constexpr std::uint64_t kEmptySnapshotBytes = 10;  // version, checksum, count

// Returns false when the file is empty or damaged.
Result<bool> load_epochs(LogParts& log) {
    const std::string path = log.path_of(kLeaderEpochFile);
    const auto bytes = log.context().files.read_file(path, kSmallFileBytesMax);
    if (!bytes && bytes.error().code == Errc::busy) {
        return fail(bytes.error());
    }
    if (bytes && bytes->empty()) {
        return false;
    }
    auto epochs =
        bytes ? decode_leader_epochs(as_text(*bytes)) : Result<LeaderEpochs>(fail(bytes.error()));
    if (!epochs) {
        log_warning("log", "{}: {}", path, epochs.error().to_string());
        return false;
    }
    log.epochs() = std::move(*epochs);
    return true;
}

bool has_records(const LogParts& log) {
    return std::ranges::any_of(log.segments(),
                               [](const auto& segment) { return segment.second->size() > 0; });
}

Status load_topic_id(LogParts& log) {
    const std::string path = log.path_of(kPartitionMetadataFile);
    const Bytes bytes = TRY(read_replaceable_file(log.context().files, path, kSmallFileBytesMax));
    const auto id = decode_partition_metadata(as_text(bytes));
    if (id && !id->is_zero()) {
        log.note_topic_id(*id);
    } else {
        log_warning("log", "{} holds no topic id; it is written again", path);
    }
    return {};
}

Status start_segment(LogParts& log, std::int64_t base_offset) {
    log.segments().roll(TRY(Segment::create(*log.queue(), base_offset, log.now_millis())));
    log.durability().note_unsynced({.directory = true});
    return {};
}

// The offset behind the last batch, from the last index entry on. False: the end is not in order.
Result<bool> find_end(LogParts& log, std::int64_t closed_at) {
    Segment& active = log.segments().active();
    TRY(active.ensure_indexes(log.config().index_interval_bytes));
    log.segments().set_end(active.base_offset());
    if (active.size() == 0) {
        return true;
    }
    const std::uint64_t start = TRY(active.last_indexed_position());
    BatchCursor walk = active.cursor(start);
    walk.expect_offsets(active.base_offset(), offset_limit_of(active.base_offset()));
    bool lacks_epoch = false;
    while (const auto header = TRY(walk.next_intact())) {
        log.segments().set_end(header->next_offset());
        lacks_epoch = log.epochs().latest() >= 0 && header->leader_epoch > log.epochs().latest();
    }
    if (walk.fault() && walk.fault()->is_unreadable && closed_at > log.segments().end_offset()) {
        (void)active.note_damage(*walk.fault());
        log.segments().set_end(closed_at);
        return true;
    }
    // A folder that was put here by hand may come from a log that was never closed.
    return walk.at_end() &&
           (!lacks_epoch || log.producers().snapshots().contains(log.segments().end_offset()));
}

Status restart_keeping_records(LogParts& log, Random& random, std::string reason) {
    SegmentSet& segments = log.segments();
    if (has_records(log)) {
        const std::string stray =
            TRY(set_records_aside(log, random, segments.begin(), 0, segments.end()));
        log.context().events.emit_at_once({kLogSetAside, events::of_partition(log.partition()),
                                           "its records are set aside in " + stray, "",
                                           std::move(reason)});
    }
    return restart_log_at(log, segments.start_offset());
}

Status set_bounds(LogParts& log, const LoadHints& hints, Random& random) {
    SegmentSet& segments = log.segments();
    const std::int64_t start =
        std::max(hints.log_start_offset, log.tier().is_marked() ? 0 : segments.begin()->first);
    segments.set_start(start);
    if (segments.end_offset() < start) {
        log_warning("log",
                    "{}: the log ends at {}, below its start {}; it restarts empty at that offset",
                    log.partition().to_string(), segments.end_offset(), start);
        // The checkpoint may be that of another log, whose folder was replaced by hand.
        TRY(restart_keeping_records(log, random, "the log ends below its start"));
    }
    segments.set_high_watermark(hints.high_watermark);
    // An emptied log keeps the epoch at its end, by which an election tells it from an older log.
    const bool is_emptied = start > 0 && start == segments.end_offset();
    bool changed = log.epochs().truncate_end(segments.end_offset() + (is_emptied ? 1 : 0));
    changed |= log.epochs().truncate_start(start);
    return changed || log.durability().unsynced().epochs ? log.durability().write_epochs()
                                                         : Status{};
}

// An orderly end leaves a snapshot at the log end, after the last write. Where the checkpoint agrees and nobody has touched the folder
// since, the segment and its indexes need not be opened.
// A copy can have any modification times, so a folder that needed tidying or repair is not trusted.
bool ends_at_snapshot(const LogParts& log, const Snapshots& snapshots, const LoadHints& hints,
                      const FolderContent& content) {
    const std::int64_t lowest_end =
        log.segments().active().base_offset() + (log.segments().active().size() > 0);
    return hints.is_untouched && !log.durability().unsynced().directory && !snapshots.empty() &&
           *snapshots.rbegin() == hints.recovery_point && lowest_end <= hints.recovery_point &&
           log.segments().active().modified_millis() <= content.newest_snapshot.modified_millis;
}

// After a clean shutdown everything was synced, and only the last segment can be in doubt.
RecoveryBounds bounds_of(const LogParts& log, const LoadHints& hints) {
    if (hints.clean) {
        return {.checked_from = log.segments().active().base_offset(), .synced_end = kNoLimit};
    }
    if (hints.recovery_point == kUnknownRecoveryPoint) {
        return {.checked_from = 0, .synced_end = kNoLimit};
    }
    return {.checked_from = hints.recovery_point, .synced_end = hints.recovery_point};
}

// Sets the log end and the epochs. Returns whether the log was in order, and needed no scan.
Result<bool> find_or_recover_end(LogParts& log, ProducerReplay& producers, const LoadHints& hints,
                                 const FolderContent& content, Random& random) {
    const Snapshots& snapshots = producers.snapshots();
    if (ends_at_snapshot(log, snapshots, hints, content)) {
        log.segments().set_end(hints.recovery_point);
        return true;
    }
    if (hints.clean) {
        // A log that has grown behind its last snapshot may end in a batch with a damaged offset.
        const bool has_last_snapshot =
            !snapshots.empty() && *snapshots.rbegin() == hints.recovery_point;
        if (TRY(find_end(log, hints.recovery_point)) &&
            !(has_last_snapshot && log.segments().end_offset() > hints.recovery_point)) {
            return true;
        }
        log_warning("log",
                    "{}: the last segment is damaged despite a clean shutdown; recovering it",
                    log.partition().to_string());
    }
    TRY(recover_segments(log, producers, bounds_of(log, hints), content, random));
    return false;
}

Status remove_snapshots_behind_end(LogParts& log) {
    return log.producers().remove_snapshots(
        [&](std::int64_t offset) { return offset > log.segments().end_offset(); });
}

void take_producers(LogParts& log, ProducerReplay& producers) {
    log.producers().set_snapshots(producers.snapshots());
    log.producers().replace(producers.take_state());
}

// For a log that needed no scan.
Status load_producers(LogParts& log, LogView& view) {
    ProducerReplay producers(view, log.producers().snapshots(), true);
    if (log.segments().high_watermark() <
        log.segments().end_offset()) {  // producers may wait for an answer
        TRY(producers.rebuild_with_recent(log.segments().end_offset()));
    } else {
        TRY(producers.rebuild(log.segments().end_offset()));
        log.producers().set_unloaded_end(log.segments().end_offset());
    }
    take_producers(log, producers);
    return {};
}

// A crash can bring back deleted records after their epochs have left the file. Without those, a
// leader would overlook that a follower has other records there.
Status restore_first_epochs(LogParts& log, LogView& view, const LoadHints& hints) {
    const std::int64_t start = std::max(hints.log_start_offset, log.segments().begin()->first);
    const auto first = log.epochs().start_after(start);
    if (!first || log.epochs().epoch_at(start) >= 0) {
        return {};
    }
    // Old message formats have no epochs, and a fall of the epoch removes the earlier entries.
    const std::int32_t before =
        TRY(read_epochs(view, first->start_offset - 1, first->start_offset)).latest();
    if (before < 0 || before > first->epoch) {
        return {};
    }
    const LeaderEpochs found = TRY(read_epochs(view, start, first->start_offset));
    for (const EpochStart& entry : found.entries() | std::views::reverse) {
        log.epochs().amend(entry);
    }
    log.epochs().truncate_start(start);
    return {};
}

Status load_segments(LogParts& log, const LoadHints& hints, const FolderContent& content,
                     Random& random) {
    const std::vector<EpochStart> stored_epochs = log.epochs().entries();
    LogView view = log.view_while_loading();
    if (log.tier().is_marked() || log.tier().guess()) {
        ProducerReplay first(view, content.snapshots, false);
        if (const auto bytes = TRY(first.remake_first_snapshot())) {
            TRY(log.producers().store_snapshot(log.segments().begin()->first, *bytes));
        }
    }
    ProducerReplay producers(view, log.producers().snapshots(), true);
    const std::int64_t last_unread = TRY(repair_indexes(
        log, producers, content,
        hints.clean ? log.segments().end() : first_to_recover(log, bounds_of(log, hints)),
        hints.is_untouched));
    (void)producers.take_state();
    const bool clean = TRY(find_or_recover_end(log, producers, hints, content, random));
    take_producers(log, producers);
    // Without its epochs a follower would cut its log back to the high watermark.
    if (!content.has_epochs && has_records(log)) {
        log_warning("log", "{} is missing or damaged, and is built again from the batches",
                    log.path_of(kLeaderEpochFile));
        log.epochs() = TRY(read_epochs(view, 0, log.segments().end_offset()));
    } else if (!hints.clean) {
        // These records were deleted, so the log does without the epochs of unreadable ones.
        const Status restored = restore_first_epochs(log, view, hints);
        TRY(restored || restored.error().code != Errc::busy ? Status() : restored);
    }
    if (!content.has_epochs || log.epochs().entries() != stored_epochs) {
        TRY(log.durability().write_epochs());
        log.durability().note_unsynced({.epochs = clean || hints.sync_by == SyncBy::log});
    }
    const bool has_no_producers = ends_at_snapshot(log, producers.snapshots(), hints, content) &&
                                  content.newest_snapshot.size == kEmptySnapshotBytes;
    TRY(set_bounds(log, hints, random));
    TRY(remove_snapshots_behind_end(log));
    if (clean && !has_no_producers) {
        TRY(load_producers(log, view));
    }
    if (const std::int64_t end = log.segments().end_offset();
        log.producers().has_damage_from(end - kRecentOffsets)) {
        log.producers().set_unloaded_end(end);  // a retry may repeat a batch that the damage hides
    }
    log.producers().note_unread(last_unread);
    log.producers().forget_deleted_damage();
    log.producers().note_high_watermark();
    log.durability().set_loaded_end(
        clean ? log.segments().end_offset()
              : std::clamp<std::int64_t>(hints.recovery_point, 0, log.segments().end_offset()));
    if (clean) {
        return {};
    }
    // A process that died may have left all this in the page cache only, and the entries of its files too. Nobody may be shown
    // what a loss of power would take away.
    log.durability().note_unsynced({.directory = true, .topic_id = log.topic_id().has_value()});
    return log.durability().sync_all(hints.sync_by);
}

// Finishes or undoes an interrupted change of the first segment, and returns the least start.
Result<std::int64_t> follow_tier_mark(LogParts& log, FolderContent& content) {
    const TierMark mark = TRY(log.tier().load_mark());
    if (log.segments().all().empty()) {
        TRY(log.tier().remove_mark());
        return 0;
    }
    if (log.segments().all().contains(mark.first_segment)) {
        TRY(drop_segments_below(log, mark.first_segment));
        content.snapshots = log.producers().snapshots();
    }
    return mark.start;
}

// Without its mark a tiered log would begin at its first segment. The epochs know the true start.
Status restore_tier_mark(LogParts& log, const SegmentCensus& census, LoadHints& hints) {
    if (!census.list || !census.list->is_tiered || log.tier().is_marked() ||
        census.present.empty() || !census.list->sizes.contains(log.segments().begin()->first) ||
        log.epochs().entries().empty()) {
        return {};
    }
    const TierMark mark{
        std::max(hints.log_start_offset, log.epochs().entries().front().start_offset),
        log.segments().begin()->first};
    if (mark.start >= mark.first_segment) {
        return {};
    }
    log_warning("log", "{} is missing, and is written again", log.path_of(kTierMarkFile));
    hints.log_start_offset = mark.start;
    return log.tier().write_mark(mark);
}

// If more than the mark is missing, only the head of a tiered partition knows its start.
void note_guessed_start(LogParts& log, const SegmentCensus& census, const LoadHints& hints) {
    const std::int64_t first = log.segments().begin()->first;
    const std::vector<EpochStart>& epochs = log.epochs().entries();
    const std::int64_t least =
        std::max(hints.log_start_offset, epochs.empty() ? 0 : epochs.front().start_offset);
    // An earlier run may have stored its guess as the start.
    if (!log.tier().is_marked() && first > 0 &&
        (census.list ? census.list->is_tiered && least <= first : least < first)) {
        log.tier().guess() = GuessedStart{first, least < first ? least : 0, epochs};
    }
}

// No checksum covers the stored start, and all replicas would delete up to it. The first leader epoch
// has the same offset, and its write begins as soon as the start rises.
void confirm_start(const LogParts& log, LoadHints& hints) {
    if (log.epochs().entries().empty()) {
        return;
    }
    if (const std::int64_t start = log.epochs().entries().front().start_offset;
        start < hints.log_start_offset) {
        log_warning(
            "log",
            "{} begins at offset {}, but {} says {}. The log keeps the records between them; "
            "repeat DeleteRecords if they were deleted",
            log.path_of(kLeaderEpochFile), start, kLogStartFile, hints.log_start_offset);
        hints.log_start_offset = start;
    }
}

Status load_files(LogParts& log, LoadHints hints, SegmentCensus& census, Random& random) {
    if (!hints.is_untouched && !TRY(log.context().files.is_present(log.directory()))) {
        TRY(log.context().files.make_directories(log.directory()));
        log.durability().note_unsynced({.parent = true});
    }
    FolderContent content = TRY(tidy_folder(log, hints.clean ? kNoLimit : hints.recovery_point));
    for (const auto& [base_offset, files] : content.segments) {
        log.segments().put(Segment::adopt(*log.queue(), base_offset, files));
    }
    census = TRY(adopt_missing_segments(log, hints, content));
    hints.is_untouched &= !census.missing_tail;  // a copy of a directory can have its old time
    log.producers().set_snapshots(content.snapshots);
    const std::int64_t marked_start =
        content.has_tier_mark ? TRY(follow_tier_mark(log, content)) : 0;
    content.has_epochs = content.has_epochs && TRY(load_epochs(log));
    confirm_start(log, hints);
    hints.log_start_offset = std::max(hints.log_start_offset, marked_start);
    TRY(restore_tier_mark(log, census, hints));
    if (content.has_metadata) {
        TRY(load_topic_id(log));
    }
    // An earlier try to create the log may have run out of descriptors.
    log.durability().note_unsynced(
        {.parent = !hints.clean && !log.topic_id() && !has_records(log)});
    if (!log.segments().all().empty()) {
        note_guessed_start(log, census, hints);
        return load_segments(log, hints, content, random);
    }
    TRY(start_segment(log, hints.log_start_offset));
    log.segments().set_start(hints.log_start_offset);
    log.durability().set_loaded_end(hints.log_start_offset);
    TRY(remove_snapshots_behind_end(log));
    return content.has_epochs ? set_bounds(log, hints, random) : log.durability().write_epochs();
}

// The transaction and group coordinators append without waiting for AppendGate::load_active_end.
Status load_end_if_needed(LogParts& log) {
    Segment& active = log.segments().active();
    if (!active.is_appendable() && !log.producers().state().has_transactions() &&
        !log.partition().topic.starts_with("__")) {
        return {};
    }
    const Status loaded = active.load_end();
    return loaded || loaded.error().code == Errc::io_error ? loaded : Status{};
}

}  // namespace

Status create_log(LogParts& log) {
    watch_for_lost_files(log);
    log.durability().note_unsynced({.parent = true});
    TRY(start_segment(log, 0));
    if (log.context().journal) {
        log.durability().sync_soon();  // so that the first records can take the journal
    }
    if (log.context().has_stale_checkpoints) {
        log.durability().await_checkpoints();
    }
    return log.durability().write_epochs();
}

Status load_log(LogParts& log, const LoadHints& hints) {
    log.segments().set_cleaned_to(hints.cleaned_to);
    SegmentCensus census;
    // Logs are opened on several threads, which cannot share the generator of the loop.
    Random random(hints.jitter_seed);
    TRY(load_files(log, hints, census, random));
    if (log.segments().cleaned_to().value_or(0) > log.segments().end_offset()) {
        log.segments().set_cleaned_to(std::nullopt);  // later records there were never compacted
    }
    // An empty list is the order to start anew. What a crash has left of a compacted log lacks the
    // values that its dropped segments superseded. Kafka may have appended to it since.
    if (!hints.clean && census.list && census.list->sizes.empty() &&
        census.list->cleaned_to > log.segments().end_offset() &&
        log.segments().start_offset() < log.segments().end_offset()) {
        TRY(restart_keeping_records(log, random, "a crash has interrupted the log's truncation"));
    }
    if (!hints.cleaned_to && log.segments().compaction_reach() > 0) {
        log.segments().set_cleaned_to(0);  // the log may have gaps
    }
    log.segments().set_compaction_reach(
        std::min(log.segments().compaction_reach(), log.segments().end_offset()));
    TRY(update_segment_list(log, census));
    watch_for_lost_files(log);
    return load_end_if_needed(log);
}

}  // namespace millrace::broker::log
