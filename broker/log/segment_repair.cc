#include "broker/log/segment_repair.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "broker/log/file_names.h"
#include "broker/log/journal_link.h"

namespace millrace::broker::log {

namespace {

constexpr std::size_t kPieceBytes = 1 << 20;
// Other logs that sync on this disk wait for at most this much of the new segment.
constexpr std::uint64_t kRepairSyncBytes = 8 << 20;

// The active segment is closed first, because the repair replaces a whole file.
Result<SegmentMap::iterator> segment_to_repair(LogState& log, std::int64_t base_offset) {
    const auto at = log.segments.find(base_offset);
    if (log.failure || log.is_closed || at == log.segments.end() || !at->second->damage()) {
        return fail(Errc::conflict, "the damaged segment is gone");
    }
    if (log.is_compacting || log.is_paused) {
        return fail(Errc::busy, "the log is being compacted or moved");
    }
    if (at->second.get() == &log.active()) {
        if (log.log_end == base_offset) {
            return fail(Errc::conflict, "the damaged segment has no offsets");
        }
        if (const Status rolled = roll_segment(log); !rolled) {
            return rolled.error().code == Errc::busy ? fail(rolled.error())
                                                     : fail_log(log, rolled.error());
        }
    }
    if (replaceable_end(log) < log.end_of_segment(at) || log.flushing.cut_unsaved) {
        want_sync(log);
        return fail(Errc::busy, "the segment is being synced");
    }
    return at;
}

}  // namespace

void SegmentRepair::start(LogState& log, RepairJob job) {
    const auto damaged = segment_to_repair(log, job.segment_base_offset);
    if (!damaged) {
        log.context.loop.post(
            [then = std::move(job.then), error = damaged.error()] { then(fail(error)); });
        return;
    }
    log.is_compacting = true;  // retention, compaction and moves wait
    const auto repair = std::make_shared<SegmentRepair>(log, *damaged, std::move(job));
    repair->x_old_file = (*damaged)->second->log_file();
    repair->run(&SegmentRepair::prepare);
}

SegmentRepair::SegmentRepair(LogState& log, SegmentMap::iterator damaged, RepairJob job)
    : x_log(log.self),
      x_disk(log.context.disk),
      x_files(log.context.files),
      x_job(std::move(job)),
      x_directory(log.directory),
      x_config(log.config),
      x_epochs(log.epochs),
      x_generation(log.flushing.generation),
      x_pending_cut(log.pending_cut),
      x_log_start(log.log_start),
      x_may_have_gaps(log.config.cleanup_compact || log.cleaned_to.has_value()),
      x_old(log.facts_of(damaged)),
      x_damage_position(damaged->second->damage()->position),
      x_end(std::min(x_old.end_offset, x_pending_cut.value_or(x_old.end_offset))),
      x_next_offset(x_old.base_offset),
      x_output_queue(std::make_shared<FileQueue>(log.context.writer.open_files(), log.directory)) {}

void SegmentRepair::run(Work work) {
    x_disk.submit(
        x_job.lane,
        [self = shared_from_this(), work] {
            const Status status = ((*self).*work)();
            const Status written = self->x_output_queue->drain();
            self->x_status = status ? written : status;
        },
        [self = shared_from_this()] { self->go_on(); });
}

void SegmentRepair::go_on() {
    const auto log = x_log.lock();
    if (!log || log->failure || log->is_closed || log->is_paused ||
        log->flushing.generation != x_generation || log->pending_cut != x_pending_cut) {
        end(fail(Errc::conflict, "the log was truncated or closed meanwhile"));
    } else if (!x_status) {
        end(x_status);
    } else if (x_step == Step::install && x_end < x_old.end_offset && !x_cut) {
        plan_pending_cut(*log);
    } else if (x_step == Step::install) {
        const Status installed = install(*log);
        end(installed ? installed : fail_log(*log, installed.error()));
    } else if (x_step == Step::fetch) {
        fetch();
    } else {
        run(&SegmentRepair::copy_own);
    }
}

void SegmentRepair::fetch() {
    x_job.fetch(std::max(x_next_offset, x_log_start),
                [self = shared_from_this()](Result<Bytes> batches) {
                    if (!batches) {
                        self->end(fail(batches.error()));
                        return;
                    }
                    self->x_fetched = std::move(*batches);
                    self->run(&SegmentRepair::copy_fetched);
                });
}

// The new segment ends at the pending truncation, so both must take effect in one turn.
void SegmentRepair::plan_pending_cut(LogState& log) {
    const auto plan = [self = shared_from_this()](LogState& view) {
        std::shared_ptr<Segment> repaired = self->x_output->copy_for_view();
        repaired->txn_index() = view.active().txn_index();
        std::shared_ptr<Segment>& place = view.segments.rbegin()->second;
        place.swap(repaired);
        view.log_end = self->x_next_offset;
        const Status planned = plan_cut(view, self->x_next_offset, self->x_cut.emplace());
        place.swap(repaired);  // the log must not take over what was found in the new files
        return planned;
    };
    look_up(log, {.last_offset = x_old.base_offset}, plan,
            [self = shared_from_this()](const Status& status) {
                self->x_status = status;
                self->go_on();
            });
}

// The rename need not be durable: after a crash the damage is found and repaired again. The index
// of aborted transactions holds offsets only, so the old one stays.
Status SegmentRepair::install(LogState& log) {
    std::shared_ptr<Segment>& segment = log.segments.at(x_old.base_offset);
    SegmentFiles files = x_output->sealed_files();
    files.modified_millis = x_old.modified_millis;
    const TxnIndex aborted = segment->txn_index();
    x_output.reset();
    segment = Segment::adopt(*log.queue, x_old.base_offset, files, std::string(kCleanedSuffix));
    segment->txn_index() = aborted;
    TRY(segment->change_suffix(""));
    log.positions.clear();
    log.flushing.folder_dirty = true;
    if (log.cleaned_to) {  // the other replica may have kept records that were removed here
        log.cleaned_to = std::min(*log.cleaned_to, std::max(x_old.base_offset, log.log_start));
    }
    return x_cut ? apply_cut(log, std::move(*x_cut)) : Status();
}

// Large files take a while to go, so the lane closes the old one or removes the unfinished one.
void SegmentRepair::end(const Status& status) {
    x_disk.submit(
        x_job.lane,
        [self = shared_from_this()] {
            self->x_old_file.reset();
            if (self->x_output) {
                (void)self->x_output->remove_files();  // the next start removes what is left
            }
        },
        [self = shared_from_this(), status] {
            if (const auto log = self->x_log.lock()) {
                log->is_compacting = false;
            }
            self->x_job.then(status);
        });
}

Status SegmentRepair::prepare() {
    // A repair that has just ended may still have to rename files of the same names.
    TRY(x_old_file->queue().drain());
    if (const Status exists = x_old_file->check_exists(); !exists) {
        TRY(ignore_missing(exists));
        x_old_file.reset();
    }
    const std::uint64_t free = TRY(x_files.free_bytes(x_directory));
    if (free < x_old.size + x_old.size / 4) {  // appends go on meanwhile
        return fail(Errc::disk_full,
                    fmt::format("a new segment needs {} bytes, and {} are free", x_old.size, free));
    }
    x_output = TRY(Segment::create(*x_output_queue, x_old.base_offset, x_old.modified_millis,
                                   std::string(kCleanedSuffix)));
    return {};
}

// From the damage on, the other replica is asked about every gap in the offsets.
Status SegmentRepair::copy_own() {
    if (!x_old_file && x_next_offset < x_end) {  // the file is missing
        x_step = Step::fetch;
        return {};
    }
    const std::uint64_t piece_end = x_position + kPieceBytes;
    BatchCursor walk(x_old_file, x_position, x_old.size, kPieceBytes);
    walk.expect_offsets(x_next_offset, x_old.end_offset);
    walk.verify_checksums();
    while (x_position < piece_end && x_next_offset < x_end) {
        const auto header = TRY(walk.next_intact());
        const bool is_before_damage = !x_has_fetched && x_position < x_damage_position;
        if (!header || (header->base_offset != x_next_offset && !is_before_damage)) {
            x_step = Step::fetch;
            return {};
        }
        if (header->next_offset() > x_end) {
            return complete();
        }
        const BytesView batch = TRY(walk.batch());
        TRY(write(*header, batch));
    }
    return x_next_offset < x_end ? Status() : complete();
}

Status SegmentRepair::copy_fetched() {
    const std::int64_t before = x_next_offset;
    x_has_fetched = true;
    for (BytesView rest = x_fetched; x_next_offset < x_end;) {
        const auto header = parse_batch_header(rest);
        if (!header || header->size > rest.size() || !batch_checksum_ok(rest.first(header->size))) {
            break;
        }
        if (header->base_offset >= x_end && x_may_have_gaps) {
            return complete();
        }
        TRY(check_fetched(*header));
        TRY(write(*header, rest.first(header->size)));
        rest = rest.subspan(header->size);
    }
    if (x_next_offset == before) {
        return fail(Errc::conflict,
                    fmt::format("the other replica has no intact batch at offset {}", before));
    }
    x_step = Step::copy_own;
    return {};
}

// A batch with the same offset and leader epoch is the same batch on every replica.
Status SegmentRepair::check_fetched(const BatchHeader& header) const {
    const std::int64_t wanted = std::max(x_next_offset, x_log_start);
    // A compressed message of the old formats bears the offset of the last message inside it.
    const bool may_follow_gap = x_may_have_gaps || (header.magic < 2 && header.compressed());
    if (header.base_offset < x_next_offset || header.next_offset() > x_end ||
        (header.base_offset > wanted && !may_follow_gap)) {
        return fail(Errc::conflict,
                    fmt::format("the other replica has the offsets {} to {} where {} is needed",
                                header.base_offset, header.last_offset(), wanted));
    }
    const std::int32_t epoch = x_epochs.epoch_at(header.last_offset());
    if (epoch >= 0 && header.leader_epoch >= 0 && epoch != header.leader_epoch) {
        return fail(Errc::conflict,
                    fmt::format("offset {} has leader epoch {} here and {} in the other replica",
                                header.last_offset(), epoch, header.leader_epoch));
    }
    return {};
}

Status SegmentRepair::write(const BatchHeader& header, BytesView batch) {
    if (x_output->size() + batch.size() > std::numeric_limits<std::int32_t>::max()) {
        return fail(Errc::too_large, "the new segment would be larger than 2 GiB");
    }
    const BatchPieces pieces{header, batch, {}};
    TRY(x_output->append(std::span(&pieces, 1), x_config.index_interval_bytes,
                         x_old.modified_millis));
    x_position += batch.size();
    x_next_offset = header.next_offset();
    x_unsynced_bytes += batch.size();
    if (x_unsynced_bytes < kRepairSyncBytes) {
        return {};
    }
    x_unsynced_bytes = 0;
    return x_output->log_file()->sync_data();
}

Status SegmentRepair::complete() {
    TRY(x_output->seal());
    for (const auto& file : x_output->files_to_sync(true)) {
        TRY(file->sync_data());
    }
    x_step = Step::install;
    return {};
}

}  // namespace millrace::broker::log
