// Taking records away: from the end (truncation), from the start (retention, DeleteRecords), or all.
#include <fmt/format.h>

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

// As LogManager.truncateTo: the checkpoint falls before anything is appended.
void save_recovery_point(LogState& state) {
    if (!state.context.save_recovery_points || std::exchange(state.flushing.cut_unsaved, true)) {
        return;
    }
    state.context.save_recovery_points([weak = state.self] {
        if (const auto alive = weak.lock()) {
            alive->flushing.cut_unsaved = false;
            tell_progress(*alive);
        }
    });
}

void after_cut(LogState& state, std::int64_t end_offset) {
    ++state.flushing.generation;
    state.positions.clear();
    state.flushing.marks.clear();
    state.written_end = std::min(state.written_end, state.log_end);
    state.readable_end = std::min(state.readable_end, state.log_end);
    if (state.cleaned_to) {
        state.cleaned_to = std::min(*state.cleaned_to, end_offset);
    }
    if (end_offset < state.recovery_point) {
        state.recovery_point = end_offset;
        save_recovery_point(state);
    }
    state.high_watermark = std::clamp(state.high_watermark, state.log_start, state.log_end);
}

struct Cut {
    std::uint64_t position = 0;
    std::int64_t end_offset = 0;
};

// Damage before the offset hides the place of the cut. A cut at the damage would delete records
// that nobody has ordered deleted, so the truncation waits for the repair.
Result<Cut> find_cut(LogState& state, SegmentMap::iterator at, std::int64_t end_offset) {
    Segment& segment = *at->second;
    TRY(segment.ensure_indexes(state.config.index_interval_bytes));
    const BatchSearch found = TRY(segment.search(end_offset, state.end_of_segment(at)));
    if (found.place) {
        const std::int64_t end = std::min(end_offset, found.place->header.base_offset);
        // Damaged bytes before the first offset of the segment hold no record.
        return Cut{end == at->first ? 0 : found.place->position, end};
    }
    if (!found.fault || end_offset == state.end_of_segment(at)) {
        return Cut{segment.size(), end_offset};
    }
    if (found.fault->offset >= end_offset) {
        return Cut{found.fault->position, end_offset};
    }
    state.pending_cut = end_offset;
    return fail(segment.note_damage(*found.fault));
}

Status apply_cut(LogState& state, SegmentMap::iterator behind, const Cut& cut) {
    const auto [position, new_end] = cut;
    leave_journal(state, new_end);
    TRY(drop_segments(state, behind, state.segments.end()));
    Segment& active = state.active();
    TRY(active.truncate(position, new_end));
    state.log_end = new_end;
    state.log_start = std::min(state.log_start, new_end);
    if (state.epochs.truncate_end(new_end)) {
        save_epochs(state);
    }
    after_cut(state, new_end);
    TRY(remove_snapshots(state, [&](std::int64_t offset) { return offset > new_end; }));
    TRY(rebuild_producers(state, new_end));
    return recall_batches(state, new_end);
}

// For steps that leave the log half changed, even if they only lacked a file descriptor.
Status fail_log_on_error(LogState& state, const Status& status) {
    return status ? status : fail_log(state, status.error());
}

}  // namespace

Status drop_segments(LogState& state, SegmentMap::iterator first, SegmentMap::iterator last,
                     Duration delay) {
    if (const auto replacement = std::exchange(state.replacement, nullptr)) {
        // It may hold what is dropped now, and a crash would bring that back.
        TRY(replacement->remove_files());
    }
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

Status truncate_log(LogState& state, std::int64_t end_offset) {
    state.pending_cut.reset();
    if (end_offset >= state.log_end) {
        // A leader that wrote nothing has left the start of its epoch at the very end.
        if (state.epochs.truncate_end(state.log_end)) {
            save_epochs(state);
        }
        return {};
    }
    CHECK(end_offset >= 0);
    if (end_offset <= state.segments.begin()->first) {
        return fail_log_on_error(state, restart_log_at(state, end_offset));
    }
    // Segments that begin at or behind the cut go whole; the one before it becomes the active one.
    const auto behind = state.segments.lower_bound(end_offset);
    const Cut cut = TRY(find_cut(state, std::prev(behind), end_offset));
    return fail_log_on_error(state, apply_cut(state, behind, cut));
}

Status restart_log_at(LogState& state, std::int64_t offset) {
    leave_journal(state, offset);
    TRY(drop_segments(state, state.segments.begin(), state.segments.end()));
    TRY(remove_snapshots(state, [](std::int64_t) { return true; }));
    auto segment = TRY(Segment::create(*state.queue, offset, state.now_millis()));
    state.segments[offset] = std::move(segment);
    state.log_start = offset;
    state.log_end = offset;
    state.producers.clear();
    state.epochs.clear();
    save_epochs(state);
    after_cut(state, offset);
    state.recovery_point = offset;
    state.high_watermark = offset;
    return {};
}

Result<bool> retain(LogState& state) {
    std::vector<SegmentFacts> facts;
    for (auto at = state.segments.begin(); at != state.segments.end(); ++at) {
        Segment& segment = *at->second;
        SegmentFacts fact = state.facts_of(at);
        // Only the front of the log can go: there is no need to open the indexes of all.
        if (facts.size() <= kRetentionLooksAhead || std::next(at) == state.segments.end()) {
            // A file that somebody has removed is no fault of the disk. It ages by its file time.
            if (const Status indexed = segment.ensure_indexes(state.config.index_interval_bytes);
                !indexed && indexed.error().code != Errc::not_found) {
                return fail(indexed.error());
            }
            fact.largest_timestamp = segment.largest_timestamp().timestamp;
        }
        facts.push_back(fact);
    }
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
    if (state.epochs.truncate_start(state.log_start)) {
        save_epochs(state);
    }
    TRY(remove_snapshots(state, [&](std::int64_t offset) { return offset < start; }));
    want_write(state);  // tells the owner: a follower names its log start to its leader
    return true;
}

}  // namespace millrace::broker::log
