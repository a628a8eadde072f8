#include "broker/log/partition/truncation.h"

#include "broker/log/partition/log_parts.h"
#include "broker/log/partition/look_up.h"
#include "broker/log/partition/replay.h"
#include "lib/base/check.h"

namespace millrace::broker::log {

namespace {

constexpr Duration kCutRetryPause = 20ms;

std::unexpected<Error> not_wanted() {
    return fail(Errc::conflict, "the truncation is no longer wanted");
}

// Where the log begins again if the cut leaves none of its segments. A tiered log that is cut at its
// first segment keeps its remote part. Below that the state of its producers is unknown, so it gives
// up that part too, and its leader sends it to the bucket again.
std::optional<std::int64_t> restart_offset(const SegmentSet& segments, std::int64_t end_offset) {
    const std::int64_t first = segments.begin()->first;
    // The deleted records below the start may differ from the leader's, which would then never end
    // their transactions.
    if (end_offset == segments.start_offset()) {
        return end_offset;
    }
    if (end_offset > first || (end_offset == first && segments.has_remote_part())) {
        return std::nullopt;
    }
    return std::min(end_offset, segments.start_offset());
}

struct TruncationPlace {
    std::uint64_t position = 0;
    std::int64_t end_offset = 0;
};

// Damage before the offset hides the place of the cut. A cut at the damage would delete records
// that nobody has ordered deleted, so the truncation waits for the repair.
Result<TruncationPlace> find_cut(LogView& view, SegmentSet::Iterator at, std::int64_t end_offset,
                                 TruncationPlan& plan) {
    Segment& segment = *at->second;
    TRY(segment.ensure_indexes(view.config().index_interval_bytes));
    const BatchSearch found = TRY(segment.search(end_offset, view.segments().end_of(at)));
    if (found.place) {
        const std::int64_t end = std::min(end_offset, found.place->header.base_offset);
        // Damaged bytes before the first offset of the segment hold no record.
        return TruncationPlace{end == at->first ? 0 : found.place->position, end};
    }
    if (!found.fault || end_offset == view.segments().end_of(at)) {
        return TruncationPlace{segment.size(), end_offset};
    }
    if (found.fault->offset >= end_offset) {
        return TruncationPlace{found.fault->position, end_offset};
    }
    plan.is_behind_damage = true;
    return fail(segment.note_damage(*found.fault));
}

}  // namespace

Status plan_truncation(LogView& view, std::int64_t end_offset, std::int64_t last_snapshot,
                       TruncationPlan& plan) {
    if (const auto restart = restart_offset(view.segments(), end_offset)) {
        plan.end_offset = *restart;
        return {};
    }
    plan.end_offset = end_offset;
    // Segments that begin at or behind the cut go whole; the one before it becomes the active one.
    const auto at = view.segments().floor(end_offset - 1);
    const auto [position, new_end] = TRY(find_cut(view, at, end_offset, plan));
    const Snapshots& all = view.source().snapshots;
    ProducerReplay producers(view, {all.begin(), all.upper_bound(std::min(new_end, last_snapshot))},
                             false);
    if (view.segments().has_remote_part()) {
        plan.first_snapshot = TRY(producers.remake_first_snapshot());
    }
    TxnIndex& stored = at->second->txn_index();
    if (const auto entries = stored.all(); !entries && entries.error().code == Errc::malformed) {
        TRY(producers.rebuild(at->first));
        producers.note_replicated(at->first);
        TRY(producers.replay(at->first, new_end, &plan.aborted.emplace()));
        stored = TxnIndex(stored.file(), 0);  // only in the view
    }
    TRY(producers.rebuild_with_recent(new_end));
    plan.end_offset = new_end;
    plan.active =
        TRY(at->second->copy_cut_at(position, new_end, view.config().index_interval_bytes));
    plan.producers = producers.take_state();
    plan.snapshots = producers.snapshots();
    return {};
}

template <class Work>
auto Truncations::while_ordered(Work work) {
    return x_log.while_alive(
        [order = std::weak_ptr(x_order), work = std::move(work)](const auto&... arguments) {
            if (!order.expired()) {
                work(arguments...);
            }
        });
}

void Truncations::start(std::int64_t end_offset, Done then) {
    CHECK(end_offset >= 0);
    if (x_order) {
        end(not_wanted());
    }
    x_order = std::make_shared<Order>(end_offset, std::move(then));
    attempt();
}

void Truncations::cancel() {
    x_pending.reset();
    if (x_order) {
        end(not_wanted());
    }
}

void Truncations::pass_on(Truncations& other) {
    if (const auto order = std::exchange(x_order, nullptr)) {
        other.start(order->end_offset, std::move(order->then));
    }
}

void Truncations::attempt() {
    const std::int64_t end_offset = x_order->end_offset;
    if (!x_log.life().is_working()) {
        end(fail(Errc::io_error, "the log is offline or closed"));
    } else if (x_log.life().is_paused()) {
        attempt_later();
    } else if (end_offset >= x_log.segments().end_offset()) {
        x_pending.reset();
        // A leader that wrote nothing has left the start of its epoch at the very end.
        if (x_log.epochs().truncate_end(x_log.segments().end_offset())) {
            x_log.durability().note_dropped_epoch();
        }
        end({});
    } else if (const auto restart = restart_offset(x_log.segments(), end_offset)) {
        end(apply_truncation(x_log, {.end_offset = *restart}));
    } else {
        // The plan reads producer snapshots by their names, so these must be written first.
        x_log.queue()->after(while_ordered([this](const Status& /*status*/) { plan(); }));
    }
}

void Truncations::attempt_later() {
    x_log.loop().run_after(kCutRetryPause, while_ordered([this] { attempt(); }));
}

void Truncations::plan() {
    const auto plan = std::make_shared<TruncationPlan>();
    look_up(
        x_log,
        {.last_offset = x_order->end_offset,
         .with_aborted = true,
         .is_wanted = [order = std::weak_ptr(x_order)] { return !order.expired(); }},
        [plan, end_offset = x_order->end_offset](LogView& view) {
            return plan_truncation(view, end_offset, kNoLimit, *plan);
        },
        while_ordered([this, plan](const Status& status) { planned(status, std::move(*plan)); }));
}

void Truncations::planned(const Status& status, TruncationPlan plan) {
    const Errc error = status ? Errc{} : status.error().code;
    if (!status &&
        (error == Errc::busy || error == Errc::conflict || error == Errc::shutting_down)) {
        attempt_later();
    } else if (!status && plan.is_behind_damage) {
        x_pending = x_order->end_offset;
        end(status);
    } else if (!status) {
        end(x_log.life().take_offline(status.error()));
    } else if (x_log.life().is_paused() ||
               (plan.active &&
                !x_log.segments().at(plan.active->base_offset()).has_indexes_of(*plan.active))) {
        attempt_later();
    } else {
        end(apply_truncation(x_log, std::move(plan)));
    }
}

void Truncations::end(const Status& status) {
    x_log.loop().post([then = std::move(x_order->then), status] { then(status); });
    x_order.reset();
}

}  // namespace millrace::broker::log
