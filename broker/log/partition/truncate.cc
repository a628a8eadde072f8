// Taking records away: segments of any part of the log, its end, or all.
#include "broker/log/files/remover.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/log_parts.h"
#include "broker/log/partition/lost_files.h"
#include "broker/log/partition/truncation.h"

namespace millrace::broker::log {

namespace {

// Removes files on the disk pool; readers that hold them keep them.
void remove_later(LogParts& log, const std::vector<std::shared_ptr<Segment>>& segments,
                  Duration delay) {
    std::vector<std::string> paths;
    for (const auto& segment : segments) {
        for (const std::string_view suffix :
             {kLogSuffix, kOffsetIndexSuffix, kTimeIndexSuffix, kTxnIndexSuffix}) {
            paths.push_back(segment->path(suffix));
        }
    }
    Remover& remover = log.context().remover;
    // If the folder is gone, or was closed, what is left goes at the next load.
    remover.after_delay(delay, log.while_alive([&log, &remover, paths = std::move(paths)] {
        log.queue()->run_if_stalled([paths](runtime::FileSystem& files) {
            for (const std::string& path : paths) {
                if (path.ends_with(std::string(kLogSuffix).append(kDeletedSuffix))) {
                    (void)files.remove(path);
                }
            }
            return Status{};
        });
        // The files have these names only when the queue has renamed them.
        log.queue()->after(
            remover.while_alive([&remover, paths](const Status&) { remover.remove_files(paths); }));
    }));
}

// The output of a compaction may hold what is dropped now, and a crash would bring that back.
Status give_up_replacement(LogParts& log) {
    const auto replacement = log.segments().withdraw_offer();
    return replacement ? replacement->remove_files() : Status{};
}

// The last segment goes first, and each is gone from the disk before the one before it changes.
// Otherwise a crash could leave a gap below the recovery point, where recovery does not look.
Status drop_segments_behind(LogParts& log, std::int64_t base_offset) {
    TRY(give_up_replacement(log));
    TRY(unlist_segments(log, log.segments().all().upper_bound(base_offset), log.segments().end()));
    while (!log.segments().all().empty() && log.segments().active().base_offset() > base_offset) {
        TRY(drop_segments(log, std::prev(log.segments().end()), log.segments().end()));
        TRY(log.queue()->sync_folder());
    }
    return {};
}

Status cut_files(LogParts& log, TruncationPlan plan) {
    const std::int64_t new_end = plan.end_offset;
    log.durability().leave_journal(new_end);
    if (const std::int64_t first = log.segments().begin()->first; plan.first_snapshot) {
        TRY(log.producers().store_snapshot(first, *plan.first_snapshot));
        plan.snapshots.insert(first);
    }
    if (log.tier().is_marked() && new_end < log.segments().start_offset()) {
        TRY(log.tier().write_mark({new_end, log.segments().begin()->first}));
    }
    TRY(drop_segments_behind(log, plan.active->base_offset()));
    TRY(log.segments().active().take_cut(*plan.active));
    TRY(plan.aborted ? log.segments().active().txn_index().replace(*plan.aborted) : Status{});
    const bool lowers_start = new_end < log.segments().start_offset();
    log.segments().note_truncation(std::min(log.segments().start_offset(), new_end), new_end);
    if (log.epochs().truncate_end(new_end)) {
        log.durability().save_epochs();
    }
    log.durability().note_truncation(lowers_start);
    log.producers().replace(std::move(plan.producers));
    log.producers().forget_deleted_damage();
    TRY(set_inherited_reach(log, std::min(log.doubts().inherited_reach, new_end)));
    bool has_cut_snapshot = false;
    TRY(log.producers().remove_snapshots([&](std::int64_t offset) {
        has_cut_snapshot |= offset > new_end;
        return !plan.snapshots.contains(offset);
    }));
    // After a loss of power it would pass for a snapshot of the records that follow.
    return has_cut_snapshot ? log.queue()->sync_folder() : Status{};
}

}  // namespace

Status drop_segments(LogParts& log, SegmentSet::Iterator first, SegmentSet::Iterator last,
                     Duration delay) {
    TRY(give_up_replacement(log));
    TRY(unlist_segments(log, first, last));
    std::vector<std::shared_ptr<Segment>> dropped;
    for (auto at = first; at != last; ++at) {
        TRY(at->second->change_suffix(std::string(kDeletedSuffix)));
        dropped.push_back(at->second);
    }
    log.segments().erase(first, last);
    log.durability().note_unsynced({.directory = true});
    if (!log.life().is_loading()) {
        remove_later(log, dropped, delay);
        return {};
    }
    for (const auto& segment : dropped) {
        TRY(segment->remove_files());
    }
    return {};
}

Status apply_truncation(LogParts& log, TruncationPlan plan) {
    log.truncations().forget_pending();
    if (!plan.active && log.segments().has_remote_part()) {
        log.life().set_suspect(true);  // it gives up more than the cut has asked for
    }
    return log.life().offline_on_error(plan.active ? cut_files(log, std::move(plan))
                                                   : restart_log_at(log, plan.end_offset));
}

Status restart_log_at(LogParts& log, std::int64_t offset, Prehistory before) {
    log.durability().leave_journal(offset);
    // Any record of a compacted log may have superseded others. A start that finds less than this
    // reach completes the restart.
    if (offset < log.segments().end_offset() &&
        (log.config().cleanup_compact || offset < log.segments().compaction_reach())) {
        log.segments().set_compaction_reach(log.segments().end_offset());
    }
    // The newest segments go first if a crash must not raise the start. That is so for a log that
    // goes back, and for a tiered one, which must go on where its remote part ends.
    const bool goes_back =
        offset < log.segments().compaction_reach() ||
        (!log.segments().all().empty() &&
         (offset < log.segments().end_offset() || offset <= log.segments().begin()->first));
    if (goes_back || log.tier().is_marked() || before.write_files) {
        TRY(drop_segments_behind(log, -1));
    }
    TRY(drop_segments(log, log.segments().begin(), log.segments().end()));
    TRY(log.producers().remove_snapshots([](std::int64_t) { return true; }));
    TRY(before.write_files ? before.write_files() : log.tier().remove_mark());
    log.segments().put(TRY(Segment::create(*log.queue(), offset, log.now_millis())));
    const std::int64_t start = before.start.value_or(offset);
    const bool lowers_start = start < log.segments().start_offset();
    log.segments().note_truncation(start, offset);
    log.producers().replace(std::move(before.producers));
    log.epochs() = std::move(before.epochs);
    log.durability().save_epochs();
    TRY(list_segment(log, offset));
    TRY(set_inherited_reach(log, 0));
    return log.durability().note_restart(lowers_start);
}

}  // namespace millrace::broker::log
