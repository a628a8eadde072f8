// Opening the folder of a partition, and the small files beside its segments.
#include <fmt/format.h>

#include "broker/log/checkpoints.h"
#include "broker/log/file_names.h"
#include "broker/log/index_repair.h"
#include "broker/log/recovery.h"
#include "broker/log/replay.h"
#include "broker/log/segment_walk.h"
#include "broker/log/stray.h"
#include "lib/base/check.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

constexpr std::uint64_t kSmallFileBytesMax = 16 << 20;
constexpr std::uint64_t kEmptySnapshotBytes = 10;  // version, checksum, count

// Returns false when the file is empty or damaged.
Result<bool> load_epochs(LogState& state) {
    const std::string path = state.path_of(kLeaderEpochFile);
    const auto bytes = state.context.files.read_file(path, kSmallFileBytesMax);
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
    state.epochs = std::move(*epochs);
    return true;
}

bool has_records(const LogState& state) {
    return std::ranges::any_of(state.segments,
                               [](const auto& segment) { return segment.second->size() > 0; });
}

Status load_topic_id(LogState& state) {
    const std::string path = state.path_of(kPartitionMetadataFile);
    const Bytes bytes = TRY(state.context.files.read_file(path, kSmallFileBytesMax));
    const auto id = decode_partition_metadata(as_text(bytes));
    if (id && !id->is_zero()) {
        state.topic_id = *id;
    } else {
        log_warning("log", "{} holds no topic id; it is written again", path);
    }
    return {};
}

Status start_segment(LogState& state, std::int64_t base_offset) {
    auto segment = TRY(Segment::create(*state.queue, base_offset, state.now_millis()));
    state.segments[base_offset] = std::move(segment);
    state.flushing.folder_dirty = true;
    return {};
}

// The offset behind the last batch, from the last index entry on. False: the end is not in order.
Result<bool> find_end(LogState& state) {
    Segment& active = state.active();
    TRY(active.ensure_indexes(state.config.index_interval_bytes));
    state.log_end = active.base_offset();
    if (active.size() == 0) {
        return true;
    }
    const std::uint64_t start = TRY(active.last_indexed_position());
    BatchCursor walk = TRY(active.cursor(start));
    walk.expect_offsets(active.base_offset(), offset_limit_of(active.base_offset()));
    while (const auto header = TRY(walk.next_intact())) {
        state.log_end = header->next_offset();
    }
    return walk.at_end();
}

Status set_bounds(LogState& state, const LoadHints& hints) {
    state.log_start = std::max(hints.log_start_offset, state.segments.begin()->first);
    if (state.log_end < state.log_start) {
        log_warning("log",
                    "{}: the log ends at {}, below its start {}; it restarts empty at that offset",
                    state.partition.to_string(), state.log_end, state.log_start);
        // The checkpoint may be that of another log, whose folder was replaced by hand.
        if (has_records(state)) {
            const std::string stray =
                TRY(set_records_aside(state, state.segments.begin(), 0, state.segments.end()));
            log_warning("log", "{}: its records are set aside in {}", state.partition.to_string(),
                        stray);
        }
        const std::int64_t start = state.log_start;
        TRY(restart_log_at(state, start));
    }
    state.high_watermark = std::clamp(hints.high_watermark, state.log_start, state.log_end);
    bool changed = state.epochs.truncate_end(state.log_end);
    changed |= state.epochs.truncate_start(state.log_start);
    return changed || state.flushing.epochs_dirty ? save_epochs_now(state) : Status{};
}

// An orderly end leaves a snapshot at the log end, after the last write. Where the checkpoint agrees and nobody has touched the folder
// since, the segment and its indexes need not be opened.
// A copy can have any modification times, so a folder that needed tidying or repair is not trusted.
bool ends_at_snapshot(const LogState& state, const LoadHints& hints, const FolderContent& content) {
    const std::int64_t lowest_end = state.active().base_offset() + (state.active().size() > 0);
    return hints.is_untouched && !state.flushing.folder_dirty && !state.snapshots.empty() &&
           state.snapshots.rbegin()->first == hints.recovery_point &&
           lowest_end <= hints.recovery_point &&
           state.active().modified_millis() <= content.newest_snapshot.modified_millis;
}

// After a clean shutdown everything was synced, and only the last segment can be in doubt.
RecoveryBounds bounds_of(const LogState& state, const LoadHints& hints) {
    if (hints.clean) {
        return {.checked_from = state.active().base_offset(), .synced_end = kNoLimit};
    }
    if (hints.recovery_point == kUnknownRecoveryPoint) {
        return {.checked_from = 0, .synced_end = kNoLimit};
    }
    return {.checked_from = hints.recovery_point, .synced_end = hints.recovery_point};
}

// Sets the log end and the epochs. Returns whether the log was in order, and needed no scan.
Result<bool> find_or_recover_end(LogState& state, const LoadHints& hints,
                                 const FolderContent& content) {
    if (ends_at_snapshot(state, hints, content)) {
        state.log_end = hints.recovery_point;
        return true;
    }
    if (hints.clean) {
        // A log that has grown behind its last snapshot may end in a batch with a damaged offset.
        const bool has_last_snapshot =
            !state.snapshots.empty() && state.snapshots.rbegin()->first == hints.recovery_point;
        if (TRY(find_end(state)) && !(has_last_snapshot && state.log_end > hints.recovery_point)) {
            return true;
        }
        log_warning("log",
                    "{}: the last segment is damaged despite a clean shutdown; recovering it",
                    state.partition.to_string());
    }
    TRY(recover_segments(state, bounds_of(state, hints), content));
    return false;
}

Status load_segments(LogState& state, const LoadHints& hints, const FolderContent& content) {
    const std::vector<EpochStart> stored_epochs = state.epochs.entries();
    const std::int64_t last_unread = TRY(repair_indexes(
        state, content,
        hints.clean ? state.segments.end() : first_to_recover(state, bounds_of(state, hints)),
        hints.is_untouched));
    state.producers.clear();
    const bool clean = TRY(find_or_recover_end(state, hints, content));
    // Without its epochs a follower would cut its log back to the high watermark.
    if (!content.has_epochs && has_records(state)) {
        log_warning("log", "{} is missing or damaged, and is built again from the batches",
                    state.path_of(kLeaderEpochFile));
        TRY(rebuild_epochs(state));
    }
    if (!content.has_epochs || state.epochs.entries() != stored_epochs) {
        TRY(save_epochs_now(state));
        state.flushing.epochs_dirty = clean || hints.sync_by == SyncBy::log;
    }
    const bool has_no_producers = ends_at_snapshot(state, hints, content) &&
                                  content.newest_snapshot.size == kEmptySnapshotBytes;
    TRY(set_bounds(state, hints));
    TRY(remove_snapshots(state, [&](std::int64_t offset) { return offset > state.log_end; }));
    if (clean && !has_no_producers) {
        TRY(rebuild_producers(state, state.log_end));
        if (state.high_watermark < state.log_end) {  // producers may wait for an answer
            TRY(recall_batches(state, state.log_end));
        } else {
            state.unrecalled_end = state.log_end;
        }
    }
    state.producers.note_unread(last_unread);
    forget_deleted_damage(state);
    state.producers.on_high_watermark(state.high_watermark);
    state.recovery_point =
        clean ? state.log_end : std::clamp<std::int64_t>(hints.recovery_point, 0, state.log_end);
    if (clean) {
        return {};
    }
    // A process that died may have left all this in the page cache only, and the entries of its files too. Nobody may be shown
    // what a loss of power would take away.
    state.flushing.folder_dirty = true;
    state.flushing.topic_id_dirty = state.topic_id.has_value();
    return sync_all(state, hints.sync_by);
}

}  // namespace

Status create_log(LogState& state) {
    state.unsynced_since = state.context.loop.now();
    state.flushing.parent_dirty = true;
    TRY(start_segment(state, 0));
    if (state.context.has_stale_checkpoints) {
        await_checkpoints(state);
    }
    return save_epochs_now(state);
}

Status load_log(LogState& state, const LoadHints& hints) {
    state.segment_jitter_seed = hints.jitter_seed;
    state.unsynced_since = state.context.loop.now();
    state.cleaned_to = hints.cleaned_to;
    if (!hints.is_untouched && !TRY(state.context.files.is_present(state.directory))) {
        TRY(state.context.files.make_directories(state.directory));
        state.flushing.parent_dirty = true;
    }
    FolderContent content = TRY(tidy_folder(state, hints.clean ? kNoLimit : hints.recovery_point));
    for (const auto& [base_offset, files] : content.segments) {
        state.segments[base_offset] = Segment::adopt(*state.queue, base_offset, files);
    }
    state.snapshots = std::move(content.snapshots);
    content.has_epochs = content.has_epochs && TRY(load_epochs(state));
    if (content.has_metadata) {
        TRY(load_topic_id(state));
    }
    // An earlier try to create the log may have run out of descriptors.
    state.flushing.parent_dirty |= !hints.clean && !state.topic_id && !has_records(state);
    if (!state.segments.empty()) {
        return load_segments(state, hints, content);
    }
    TRY(start_segment(state, hints.log_start_offset));
    state.log_start = hints.log_start_offset;
    state.log_end = state.log_start;
    state.recovery_point = state.log_start;
    state.high_watermark = state.log_start;
    TRY(remove_snapshots(state, [&](std::int64_t offset) { return offset > state.log_end; }));
    return content.has_epochs ? set_bounds(state, hints) : save_epochs_now(state);
}

Status save_epochs_now(LogState& state) {
    const std::string name(kLeaderEpochFile);
    // Not synced here: recovery finds epochs in the batches.
    TRY(state.queue->write_file(name + ".tmp", to_bytes(encode_leader_epochs(state.epochs))));
    state.flushing.folder_dirty = true;
    return state.queue->rename(name + ".tmp", name);
}

Status save_snapshot_now(LogState& state, std::int64_t offset) {
    if (state.is_in_doubt()) {
        return {};
    }
    state.snapshots[offset] = false;
    return state.queue->write_file(segment_file_name(offset, kSnapshotSuffix),
                                   encode_producer_snapshot(state.producers));
}

Status remove_snapshots(LogState& state, const std::function<bool(std::int64_t)>& drop) {
    for (auto at = state.snapshots.begin(); at != state.snapshots.end();) {
        if (!drop(at->first)) {
            ++at;
            continue;
        }
        TRY(state.queue->remove(segment_file_name(at->first, kSnapshotSuffix)));
        state.flushing.folder_dirty = true;
        at = state.snapshots.erase(at);
    }
    return {};
}

}  // namespace millrace::broker::log
