// Taking records away: from the end (truncation), from the start (retention, DeleteRecords), or all.
#include <fmt/format.h>

#include "broker/log/cut.h"
#include "broker/log/file_names.h"
#include "broker/log/journal_link.h"
#include "broker/log/log_state.h"
#include "broker/log/retention.h"
#include "lib/base/check.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

// Removes files on the disk pool; readers that hold them keep them.
void remove_later(LogState& state, const std::vector<std::shared_ptr<Segment>>& segments,
                  Duration delay) {
    std::vector<std::string> paths;
    for (const auto& segment : segments) {
        for (const std::string_view suffix :
             {kLogSuffix, kOffsetIndexSuffix, kTimeIndexSuffix, kTxnIndexSuffix}) {
            paths.push_back(segment->path(suffix));
        }
    }
    state.context.loop.run_after(delay, [weak = state.self, paths = std::move(paths)] {
        const auto alive = weak.lock();
        if (!alive) {
            return;  // the folder is gone, or was closed: what is left goes at the next load
        }
        // The files have these names only when the queue has renamed them.
        alive->queue->after([context = alive->context, paths](const Status&) {
            context.disk.submit(
                context.lane,
                [files = &context.files, paths] {
                    for (const std::string& path : paths) {
                        (void)files->remove(path);  // absent indexes are fine
                    }
                },
                nullptr);
        });
    });
}

void after_cut(LogState& state, std::int64_t start_offset, std::int64_t end_offset) {
    ++state.flushing.generation;
    // A higher start in the checkpoint would hide the records that follow after a crash.
    if (start_offset < std::exchange(state.log_start, start_offset)) {
        await_checkpoints(state);
    }
    state.positions.clear();
    state.flushing.marks.clear();
    state.written_end = std::min(state.written_end, state.log_end);
    state.readable_end = std::min(state.readable_end, state.log_end);
    if (state.cleaned_to) {
        state.cleaned_to = std::min(*state.cleaned_to, end_offset);
    }
    if (end_offset < state.recovery_point) {
        state.recovery_point = end_offset;
        await_checkpoints(state);
    }
    state.high_watermark = std::clamp(state.high_watermark, state.log_start, state.log_end);
}

// The output of a compaction may hold what is dropped now, and a crash would bring that back.
Status give_up_replacement(LogState& state) {
    const auto replacement = std::exchange(state.replacement, nullptr);
    return replacement ? replacement->remove_files() : Status{};
}

// The last segment goes first, and each is gone from the disk before the one before it changes.
// Otherwise a crash could leave a gap below the recovery point, where recovery does not look.
Status drop_segments_behind(LogState& state, std::int64_t base_offset) {
    TRY(give_up_replacement(state));
    while (!state.segments.empty() && state.active().base_offset() > base_offset) {
        TRY(drop_segments(state, std::prev(state.segments.end()), state.segments.end()));
        TRY(state.queue->sync_folder());
    }
    return {};
}

Status cut_files(LogState& state, CutPlan plan) {
    const std::int64_t new_end = plan.end_offset;
    leave_journal(state, new_end);
    TRY(drop_segments_behind(state, plan.active->base_offset()));
    TRY(state.active().take_cut(*plan.active));
    state.log_end = new_end;
    if (state.epochs.truncate_end(new_end)) {
        save_epochs(state);
    }
    after_cut(state, std::min(state.log_start, new_end), new_end);
    state.producers = std::move(plan.producers);
    forget_deleted_damage(state);
    state.producers.on_high_watermark(state.high_watermark);
    return remove_snapshots(state,
                            [&](std::int64_t offset) { return !plan.snapshots.contains(offset); });
}

// A log that starts anew has its recovery point at once, but its new segment only later.
Status limit_checkpoints_until_restarted(LogState& state, std::int64_t synced_before) {
    if (state.is_loading) {
        return {};
    }
    FlushState& flushing = state.flushing;
    flushing.end_before_restarts = flushing.queued_restarts++ == 0
                                       ? synced_before
                                       : std::min(flushing.end_before_restarts, synced_before);
    TRY(state.queue->sync_folder());
    state.queue->after([weak = state.self](const Status& synced) {
        if (const auto alive = weak.lock(); alive && synced) {
            alive->flushing.queued_restarts -= 1;
        }
    });
    return {};
}

// The end of the segments that one run of retention looks at.
SegmentMap::const_iterator end_of_retention(const LogState& state) {
    const std::size_t count = std::min(state.segments.size(), kRetentionLooksAhead + 1);
    return std::next(state.segments.begin(), static_cast<std::ptrdiff_t>(count));
}

}  // namespace

void await_checkpoints(LogState& state) {
    if (!state.context.save_recovery_points || std::exchange(state.flushing.cut_unsaved, true)) {
        return;
    }
    const auto saved = [weak = state.self, generation = state.flushing.generation] {
        const auto alive = weak.lock();
        if (!alive) {
            return;
        }
        alive->flushing.cut_unsaved = false;
        if (alive->flushing.generation == generation) {
            wake_blocked_appends(*alive);
            tell_progress(*alive);
        } else {  // the file may have been written before the next cut
            await_checkpoints(*alive);
        }
    };
    state.context.save_recovery_points(saved);
}

Status drop_segments(LogState& state, SegmentMap::iterator first, SegmentMap::iterator last,
                     Duration delay) {
    TRY(give_up_replacement(state));
    std::vector<std::shared_ptr<Segment>> dropped;
    for (auto at = first; at != last; ++at) {
        TRY(at->second->change_suffix(std::string(kDeletedSuffix)));
        dropped.push_back(at->second);
    }
    state.segments.erase(first, last);
    state.flushing.folder_dirty = true;
    if (!state.is_loading) {
        remove_later(state, dropped, delay);
        return {};
    }
    for (const auto& segment : dropped) {
        TRY(segment->remove_files());
    }
    return {};
}

Status apply_cut(LogState& log, CutPlan plan) {
    log.pending_cut.reset();
    const Status cut =
        plan.active ? cut_files(log, std::move(plan)) : restart_log_at(log, plan.end_offset);
    return cut ? cut : fail_log(log, cut.error());
}

Status restart_log_at(LogState& state, std::int64_t offset) {
    const std::int64_t synced_before = state.recovery_point;
    leave_journal(state, offset);
    if (!state.segments.empty() && offset <= state.segments.begin()->first) {
        TRY(drop_segments_behind(state, offset - 1));
    }
    TRY(drop_segments(state, state.segments.begin(), state.segments.end()));
    TRY(remove_snapshots(state, [](std::int64_t) { return true; }));
    auto segment = TRY(Segment::create(*state.queue, offset, state.now_millis()));
    state.segments[offset] = std::move(segment);
    state.log_end = offset;
    state.producers.clear();
    state.epochs.clear();
    save_epochs(state);
    after_cut(state, offset, offset);
    state.recovery_point = offset;
    state.high_watermark = offset;
    return offset > synced_before ? limit_checkpoints_until_restarted(state, synced_before)
                                  : Status{};
}

std::int64_t PartitionLog::checkpoint_limit() const {
    const FlushState& flushing = x_state->flushing;
    const bool is_queued = flushing.queued_restarts > 0 && !x_state->is_closed;
    return is_queued ? flushing.end_before_restarts : kNoLimit;
}

bool is_ready_for_retention(const LogState& state) {
    return std::all_of(state.segments.begin(), end_of_retention(state),
                       [](const auto& segment) { return segment.second->has_indexes(); });
}

Status load_for_retention(LogState& view, Segment& segment, MissingSegments& missing) {
    Status indexed = ensure_indexes_of(view, segment);
    if (!indexed && indexed.error().code == Errc::not_found) {
        missing.insert(segment.base_offset());  // somebody has removed it; the disk is not at fault
        return {};
    }
    return indexed;
}

void prepare_retention(LogState& state, std::function<void(const Result<MissingSegments>&)> then) {
    const auto missing = std::make_shared<MissingSegments>();
    const auto load = [missing](LogState& view) -> Status {
        for (const auto& [base_offset, segment] : view.segments) {
            TRY(load_for_retention(view, *segment, *missing));
        }
        return {};
    };
    look_up(state, {.last_offset = std::prev(end_of_retention(state))->first}, load,
            [missing, then = std::move(then)](const Status& status) {
                then(status ? Result<MissingSegments>(*missing) : fail(status.error()));
            });
}

std::vector<SegmentFacts> retention_facts(const LogState& state, const MissingSegments& missing) {
    std::vector<SegmentFacts> facts;
    for (auto at = state.segments.begin(); at != state.segments.end(); ++at) {
        SegmentFacts fact = state.facts_of(at);
        if (at->second->has_indexes()) {
            fact.largest_timestamp = at->second->largest_timestamp().timestamp;
        } else if (!missing.contains(at->first)) {
            fact.largest_timestamp = state.now_millis();  // its age is not known, so it stays
        }
        facts.push_back(fact);
    }
    return facts;
}

Result<bool> retain(LogState& state, const MissingSegments& missing) {
    const std::vector<SegmentFacts> facts = retention_facts(state, missing);
    const RetentionPlan plan = plan_retention(
        facts, state.config, {state.log_start, state.high_watermark, state.now_millis()});
    if (plan.drop == 0) {
        return false;
    }
    if (plan.drop == facts.size()) {
        TRY(roll_segment(state));
    }
    const auto last = std::next(state.segments.begin(), static_cast<std::ptrdiff_t>(plan.drop));
    CHECK(last != state.segments.end());
    log_info("log", "{}: {} segments below offset {} are deleted: {}", state.partition.to_string(),
             plan.drop, last->first, plan.reason);
    const std::int64_t start = last->first;
    TRY(drop_segments(state, state.segments.begin(), last,
                      std::chrono::milliseconds(state.config.file_delete_delay_ms)));
    state.log_start = std::max(state.log_start, start);
    state.high_watermark = std::max(state.high_watermark, state.log_start);
    forget_deleted_damage(state);
    if (state.epochs.truncate_start(state.log_start)) {
        save_epochs(state);
    }
    TRY(remove_snapshots(state, [&](std::int64_t offset) { return offset < start; }));
    want_write(state);  // tells the owner: a follower names its log start to its leader
    return true;
}

}  // namespace millrace::broker::log
