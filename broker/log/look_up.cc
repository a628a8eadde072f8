#include "broker/log/look_up.h"

#include "broker/log/log_state.h"
#include "broker/log/read_queue.h"

namespace millrace::broker::log {

namespace {

constexpr std::size_t kRebuiltIndexBytesMax =
    1 << 20;  // a view stops after the index that exceeds it

std::unexpected<Error> log_has_changed() {
    return fail(Errc::conflict, "the log was truncated, compacted or moved while it was read");
}

Status check_readable(const LogState* log) {
    if (log == nullptr || log->failure) {
        return log_has_changed();
    }
    return log->is_closed ? fail(Errc::shutting_down, "the log is closed") : Status{};
}

class LookUp final : public QueuedRead {
 public:
    LookUp(LogState& log, LookUpRange range, LookUpWork work, LookUpDone then)
        : x_log(log.self),
          x_range(std::move(range)),
          x_work(std::move(work)),
          x_then(std::move(then)) {}

    bool begin() override {
        const auto log = x_log.lock();
        x_status = check_readable(log.get());
        if (x_status && x_range.is_wanted && !x_range.is_wanted()) {
            x_status = fail(Errc::conflict, "the read is no longer wanted");
        }
        if (x_status) {
            take_view(*log);
        }
        return x_status.has_value();
    }

    void run() override { x_status = x_work(*x_view); }

    void end() override {
        if (x_view) {
            const auto log = x_log.lock();
            const Status taken = take_findings(log.get());
            x_status = taken ? x_status : taken;
        }
        x_view.reset();
        x_originals.clear();
        x_then(x_status);
    }

 private:
    void take_view(LogState& log);
    Status take_findings(LogState* log);

    std::weak_ptr<LogState> x_log;
    LookUpRange x_range;
    LookUpWork x_work;
    LookUpDone x_then;
    Status x_status;
    std::shared_ptr<LogState> x_view;
    std::vector<std::shared_ptr<Segment>> x_originals;  // all that the view depends on
    std::uint64_t x_generation = 0;
    std::size_t x_position_changes = 0;
};

void LookUp::take_view(LogState& log) {
    x_generation = log.flushing.generation;
    x_position_changes = log.positions.changes();
    x_view = std::make_shared<LogState>(log, ViewFacts{.now_millis = log.now_millis()});
    LogState& view = *x_view;
    view.self = x_view;
    const auto first = log.floor_segment(x_range.first_offset);
    const auto last = log.floor_segment(std::max(x_range.first_offset, x_range.last_offset));
    for (auto at = first; at != std::next(last); ++at) {
        view.segments.emplace_hint(view.segments.end(), at->first, at->second->copy_for_view());
        x_originals.push_back(at->second);
    }
    for (auto at = std::next(last); x_range.with_aborted && at != log.segments.end(); ++at) {
        if (at->second->txn_index().count() > 0) {
            view.view->later_aborts.push_back(at->second->txn_index());
            x_originals.push_back(at->second);
        }
    }
    view.log_start = log.log_start;
    view.log_end = log.end_of_segment(last);
    view.high_watermark = log.high_watermark;
    view.cleaned_to = log.cleaned_to;
    view.epochs = log.epochs;
    view.positions = log.positions;
    view.snapshots.insert(first == log.segments.begin() ? log.snapshots.begin()
                                                        : log.snapshots.lower_bound(first->first),
                          log.snapshots.upper_bound(view.log_end));
}

// What the view has read from a file that was cut or replaced meanwhile can look like damage, so it
// counts only for segments that are unchanged.
Status LookUp::take_findings(LogState* log) {
    TRY(check_readable(log));
    if (log->flushing.generation != x_generation) {
        return log_has_changed();
    }
    bool has_changed = false;
    for (const std::shared_ptr<Segment>& original : x_originals) {
        const auto now = log->segments.find(original->base_offset());
        const auto copy = x_view->segments.find(original->base_offset());
        if (now == log->segments.end() || now->second != original) {
            has_changed = true;
        } else if (copy != x_view->segments.end()) {
            if (const Status taken = original->take_findings(*copy->second); !taken) {
                return fail_log(*log, taken.error());
            }
        }
    }
    if (!x_status && x_status.error().code == Errc::io_error) {
        return fail_log(*log, x_status.error());  // as in Kafka, another replica leads then
    }
    if (has_changed) {
        return log_has_changed();
    }
    log->positions.repeat_changes(x_view->positions, x_position_changes);
    return {};
}

Status load_indexes_of_view(LogState& view) {
    for (const auto& [base_offset, segment] : view.segments) {
        Status loaded = ensure_indexes_of(view, *segment);
        if (loaded) {
            const auto first = segment->first_timestamp();
            loaded = first ? Status{} : fail(first.error());
        }
        if (!loaded && loaded.error().code != Errc::not_found) {
            return loaded;
        }
    }
    return {};
}

}  // namespace

Status ensure_indexes_of(LogState& state, Segment& segment) {
    if (!state.view || segment.has_indexes()) {
        return segment.ensure_indexes(state.config.index_interval_bytes);
    }
    if (state.view->rebuilt_index_bytes > kRebuiltIndexBytesMax) {
        return fail(Errc::conflict, "more indexes have to be rebuilt than fit in memory at once");
    }
    TRY(segment.ensure_indexes(state.config.index_interval_bytes));
    state.view->rebuilt_index_bytes += segment.index_bytes_in_memory();
    return {};
}

void look_up(LogState& log, LookUpRange range, LookUpWork work, LookUpDone then) {
    using Kind = ReadQueue::Kind;
    const Kind kind = range.is_urgent ? Kind::urgent : range.is_large ? Kind::large : Kind::small;
    ReadQueue& queue = log.context.reads;
    if (queue.is_full(kind)) {
        log.context.loop.post([alive = queue.weak_from_this(), then = std::move(then)]() mutable {
            if (!alive.expired()) {
                then(fail(Errc::busy, "too many reads are waiting for the disk"));
            }
        });
        return;
    }
    queue.add(std::make_shared<LookUp>(log, std::move(range), std::move(work), std::move(then)),
              kind);
}

void load_indexes(LogState& log, LookUpRange range, LookUpDone then) {
    look_up(log, std::move(range), load_indexes_of_view, std::move(then));
}

void PartitionLog::look_up(LookUpRange range, std::move_only_function<Status(PartitionLog&)> work,
                           LookUpDone then) {
    log::look_up(
        *x_state, std::move(range),
        [work = std::move(work)](LogState& view) mutable {
            PartitionLog readable(view.self.lock());
            return work(readable);
        },
        std::move(then));
}

}  // namespace millrace::broker::log
