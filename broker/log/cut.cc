#include "broker/log/cut.h"

#include "lib/base/check.h"

namespace millrace::broker::log {

namespace {

constexpr Duration kCutRetryPause = 20ms;

struct CutPlace {
    std::uint64_t position = 0;
    std::int64_t end_offset = 0;
};

// Damage before the offset hides the place of the cut. A cut at the damage would delete records
// that nobody has ordered deleted, so the truncation waits for the repair.
Result<CutPlace> find_cut(LogState& view, SegmentMap::iterator at, std::int64_t end_offset,
                          CutPlan& plan) {
    Segment& segment = *at->second;
    TRY(segment.ensure_indexes(view.config.index_interval_bytes));
    const BatchSearch found = TRY(segment.search(end_offset, view.end_of_segment(at)));
    if (found.place) {
        const std::int64_t end = std::min(end_offset, found.place->header.base_offset);
        // Damaged bytes before the first offset of the segment hold no record.
        return CutPlace{end == at->first ? 0 : found.place->position, end};
    }
    if (!found.fault || end_offset == view.end_of_segment(at)) {
        return CutPlace{segment.size(), end_offset};
    }
    if (found.fault->offset >= end_offset) {
        return CutPlace{found.fault->position, end_offset};
    }
    plan.is_behind_damage = true;
    return fail(segment.note_damage(*found.fault));
}

}  // namespace

Status plan_cut(LogState& view, std::int64_t end_offset, CutPlan& plan) {
    plan.end_offset = end_offset;
    if (end_offset <= view.segments.begin()->first) {
        return {};
    }
    // Segments that begin at or behind the cut go whole; the one before it becomes the active one.
    const auto at = std::prev(view.segments.lower_bound(end_offset));
    const auto [position, new_end] = TRY(find_cut(view, at, end_offset, plan));
    view.log_start = std::min(view.log_start, new_end);
    view.high_watermark = std::min(view.high_watermark, new_end);
    view.snapshots.erase(view.snapshots.upper_bound(new_end), view.snapshots.end());
    TRY(rebuild_producers(view, new_end));
    TRY(recall_batches(view, new_end));
    plan.end_offset = new_end;
    plan.active = TRY(at->second->copy_cut_at(position, new_end, view.config.index_interval_bytes));
    plan.producers = std::move(view.producers);
    for (const auto& [offset, is_durable] : view.snapshots) {
        plan.snapshots.insert(offset);
    }
    return {};
}

void CutOrder::start(LogState& log, std::int64_t end_offset, Done then) {
    CHECK(end_offset >= 0);
    cancel(log);
    const auto order = std::make_shared<CutOrder>(log, end_offset, std::move(then));
    log.cut_order = order;
    order->attempt();
}

void CutOrder::cancel(LogState& log) {
    if (const auto order = log.cut_order) {
        order->end(log, fail(Errc::conflict, "the truncation is no longer wanted"));
    }
}

void CutOrder::pass_on(LogState& from, LogState& to) {
    if (const auto order = std::exchange(from.cut_order, nullptr)) {
        start(to, order->x_end_offset, std::move(order->x_then));
    }
}

std::shared_ptr<LogState> CutOrder::find_log() const {
    auto log = x_log.lock();
    return log && log->cut_order.get() == this ? log : nullptr;
}

void CutOrder::attempt() {
    const auto log = find_log();
    if (!log) {
        return;
    }
    if (log->failure || log->is_closed) {
        end(*log, fail(Errc::io_error, "the log is offline or closed"));
    } else if (log->is_paused) {
        attempt_later(*log);
    } else if (x_end_offset >= log->log_end) {
        log->pending_cut.reset();
        // A leader that wrote nothing has left the start of its epoch at the very end.
        if (log->epochs.truncate_end(log->log_end)) {
            save_epochs(*log);
        }
        end(*log, {});
    } else if (x_end_offset <= log->segments.begin()->first) {
        end(*log, apply_cut(*log, {.end_offset = x_end_offset}));
    } else {
        // The plan reads producer snapshots by their names, so these must be written first.
        log->queue->after([self = shared_from_this()](const Status& /*status*/) { self->plan(); });
    }
}

void CutOrder::attempt_later(LogState& log) {
    log.context.loop.run_after(kCutRetryPause, [self = shared_from_this()] { self->attempt(); });
}

void CutOrder::plan() {
    const auto log = find_log();
    if (!log) {
        return;
    }
    const auto plan = std::make_shared<CutPlan>();
    look_up(
        *log,
        {.last_offset = x_end_offset,
         .is_wanted = [self = shared_from_this()] { return self->find_log() != nullptr; }},
        [plan, end_offset = x_end_offset](LogState& view) {
            return plan_cut(view, end_offset, *plan);
        },
        [self = shared_from_this(), plan](const Status& status) {
            self->planned(status, std::move(*plan));
        });
}

void CutOrder::planned(const Status& status, CutPlan plan) {
    const auto log = find_log();
    if (!log) {
        return;
    }
    const Errc error = status ? Errc{} : status.error().code;
    if (!status &&
        (error == Errc::busy || error == Errc::conflict || error == Errc::shutting_down)) {
        attempt_later(*log);
    } else if (!status && plan.is_behind_damage) {
        log->pending_cut = x_end_offset;
        end(*log, status);
    } else if (!status) {
        end(*log, fail_log(*log, status.error()));
    } else if (log->is_paused ||
               (plan.active &&
                !log->segments.at(plan.active->base_offset())->has_indexes_of(*plan.active))) {
        attempt_later(*log);
    } else {
        end(*log, apply_cut(*log, std::move(plan)));
    }
}

void CutOrder::end(LogState& log, const Status& status) {
    log.context.loop.post([then = std::move(x_then), status] { then(status); });
    log.cut_order.reset();
}

}  // namespace millrace::broker::log
