#include "broker/log/partition/look_up.h"

#include <algorithm>

#include "broker/log/partition/log_parts.h"

namespace millrace::broker::log {

namespace {

std::unexpected<Error> log_has_changed() {
    return fail(Errc::conflict, "the log was truncated, compacted or moved while it was read");
}

Status check_readable(const LogParts* log) {
    if (log == nullptr || log->life().failure()) {
        return log_has_changed();
    }
    return log->life().is_closed() ? fail(Errc::shutting_down, "the log is closed") : Status{};
}

}  // namespace

struct LookUp::Copies {
    SegmentSet segments;
    LeaderEpochs epochs;
    LogConfig config;
    std::string directory;
    runtime::FileSystem& files;
    std::int64_t now_millis = 0;
    Snapshots snapshots = {};
    std::vector<TxnIndex> later_aborts = {};
};

LookUp::LookUp(LogParts& log, LookUpRange range, LookUpWork work, LookUpDone then)
    : x_log(log.weak()),
      x_range(std::move(range)),
      x_work(std::move(work)),
      x_then(std::move(then)) {}

bool LookUp::begin() {
    const auto log = x_log.lock();
    x_status = check_readable(log.get());
    if (x_status && x_range.is_wanted && !x_range.is_wanted()) {
        x_status = fail(Errc::conflict, "the read is no longer wanted");
    }
    if (x_status) {
        take_copies(*log);
    }
    return x_status.has_value();
}

void LookUp::run() {
    Copies& own = *x_copies;
    LogView view({own.segments, own.epochs, own.snapshots, own.config, own.directory, own.files,
                  own.now_millis, own.later_aborts},
                 LogView::Access::may_block);
    x_status = x_work(view);
}

void LookUp::end() {
    if (x_copies) {
        const Status taken = take_findings(x_log.lock().get());
        x_status = taken ? x_status : taken;
    }
    x_copies.reset();
    x_originals.clear();
    x_then(x_status);
}

void LookUp::take_copies(LogParts& log) {
    SegmentSet& segments = log.segments();
    const auto first = segments.floor(x_range.first_offset);
    const auto last = segments.floor(std::max(x_range.first_offset, x_range.last_offset));
    x_position_changes = segments.positions().changes();
    x_copies =
        std::make_shared<Copies>(segments.copy_for_view(first, last), log.epochs(), log.config(),
                                 log.directory(), log.context().files, log.now_millis());
    for (auto at = first; at != std::next(last); ++at) {
        x_originals.push_back(at->second);
    }
    for (auto at = std::next(last); x_range.with_aborted && at != segments.end(); ++at) {
        if (at->second->txn_index().count() > 0) {
            x_copies->later_aborts.push_back(at->second->txn_index());
            x_originals.push_back(at->second);
        }
    }
    const Snapshots& snapshots = log.producers().snapshots();
    x_copies->snapshots.insert(
        first == segments.begin() ? snapshots.begin() : snapshots.lower_bound(first->first),
        snapshots.upper_bound(segments.end_of(last)));
}

// What the view has read from a file that was cut or replaced meanwhile can look like damage, so it
// counts only for segments that are unchanged.
Status LookUp::take_findings(LogParts* log) {
    TRY(check_readable(log));
    log->queue()->report_harm();
    SegmentSet& copies = x_copies->segments;
    if (log->segments().generation() != copies.generation()) {
        return log_has_changed();
    }
    bool has_changed = false;
    for (const std::shared_ptr<Segment>& original : x_originals) {
        const auto copy = copies.all().find(original->base_offset());
        if (!log->segments().contains(*original)) {
            has_changed = true;
        } else if (copy != copies.end()) {
            TRY(log->life().offline_on_error(original->take_findings(*copy->second)));
        }
    }
    if (!x_status && x_status.error().code == Errc::io_error) {
        return log->life().take_offline(x_status.error());  // see log_file.h
    }
    if (has_changed) {
        return log_has_changed();
    }
    log->segments().positions().repeat_changes(copies.positions(), x_position_changes);
    return {};
}

ReadQueue::Kind LookUpRange::kind() const {
    using enum ReadQueue::Kind;
    if (is_urgent || is_cached) {
        return is_urgent ? urgent : cached;
    }
    return is_large ? large : small;
}

void look_up(LogParts& log, LookUpRange range, LookUpWork work, LookUpDone then) {
    const ReadQueue::Kind kind = range.kind();
    ReadQueue& queue = log.context().reads;
    if (queue.is_full(kind)) {
        log.loop().post(queue.while_alive([then = std::move(then)]() mutable {
            then(fail(Errc::busy, "too many reads are waiting for the disk"));
        }));
        return;
    }
    queue.add(std::make_shared<LookUp>(log, std::move(range), std::move(work), std::move(then)),
              kind);
}

}  // namespace millrace::broker::log
