#include "broker/log/partition/compaction.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "broker/log/files/file_writer.h"
#include "broker/log/format/batch_records.h"
#include "broker/log/format/careful_read.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/log_retention.h"
#include "broker/log/partition/lost_files.h"
#include "lib/base/check.h"
#include "lib/base/collections.h"

namespace millrace::broker::log {

namespace {

constexpr Duration kDescriptorPause = 100ms;
constexpr Duration kPauseMax = 5s;  // the rate may have changed since
constexpr std::uint64_t kPieceInflatedMax = 128 << 20;
constexpr std::uint64_t kInflatedPerByteMax = 1000;

LastBatches last_batches_of(const LogParts& log) {
    LastBatches last;
    for (const auto& [id, producer] : log.producers().state().producers()) {
        last[id] = {producer.batches.empty() ? -1 : producer.batches.back().last_offset,
                    producer.epoch};
    }
    return last;
}

}  // namespace

CompactionPlan compaction_plan_of(const LogParts& log) {
    const LogConfig& config = log.config();
    // Which records were aborted is not known while the producer state is in doubt. A tombstone
    // must stay until the values before it have come back from the bucket.
    const std::int64_t stable_end = log.producers().is_in_doubt() ||
                                            log.segments().has_remote_part() ||
                                            !log.doubts().gaps.empty()
                                        ? log.segments().start_offset()
                                        : log.producers().last_stable_offset();
    const CompactionBounds bounds{
        .log_start = log.segments().start_offset(),
        .stable_end = std::min({stable_end, log.durability().replaceable_end(),
                                log.claims().compactions().limit_at(log.now_millis())}),
        .cleaned_to = log.segments().cleaned_to(),
        .now_millis = log.expiry_millis()};
    const bool needs_times =
        config.min_compaction_lag_ms > 0 || config.max_compaction_lag_ms != kNoLimit;
    bool lacks_times = false;
    std::vector<SegmentFacts> facts;
    for (auto at = log.segments().begin(); at != log.segments().end(); ++at) {
        const Segment& segment = *at->second;
        SegmentFacts fact = log.segments().facts_of(at);
        if (needs_times && fact.end_offset > log.segments().cleaned_to().value_or(0)) {
            // A segment whose age is not known counts as new.
            fact.largest_timestamp =
                segment.has_indexes() ? segment.largest_timestamp().timestamp : bounds.now_millis;
            fact.first_timestamp = segment.known_first_timestamp().value_or(-1);
            lacks_times |= !segment.has_indexes() || !segment.is_end_loaded();
        }
        facts.push_back(fact);
    }
    CompactionPlan plan = plan_compaction(facts, config, bounds);
    plan.lacks_times = lacks_times;
    return plan;
}

// A missing segment file is no error.
void prepare_compaction(LogParts& log, LookUpDone then) {
    const auto load = [](LogView& view) -> Status {
        for (const auto& [base_offset, segment] : view.segments()) {
            TRY(view.load_indexes(*segment));
            TRY(segment->first_timestamp());
        }
        return {};
    };
    look_up(log, {.first_offset = log.segments().cleaned_to().value_or(0)}, load, std::move(then));
}

void compact(LogParts& log, const CompactionPlan& plan, CompactionJob job) {
    // It also relies on the markers behind its end, which tell it what is committed.
    log.claims().compactions().note_begin(log.segments().high_watermark());
    std::make_shared<Compaction>(log, plan, std::move(job))->start();
}

Compaction::Compaction(LogParts& log, const CompactionPlan& plan, CompactionJob job)
    : x_log(log.weak()),
      x_claim(log.claims().take(SegmentClaims::Purpose::compaction)),
      x_loop(log.loop()),
      x_disk(log.context().disk),
      x_files(log.context().files),
      x_directory(log.directory()),
      x_config(log.config()),
      x_epochs(log.epochs()),
      x_plan(plan),
      x_job(std::move(job)),
      x_generation(log.segments().generation()),
      x_started(x_loop.now()),
      x_now_millis(x_loop.stamp_now().millis),
      x_secret({x_loop.random().next(), x_loop.random().next()}),
      x_keys_end(plan.first_dirty),
      x_output_queue(
          std::make_shared<FileQueue>(log.context().writer.open_files(), log.directory())),
      x_log_queue(log.queue()),
      x_uses_reserve(log.gate().space()->level() >= SpaceLevel::full),
      x_room(log.gate().space(), x_uses_reserve ? SpaceUse::compaction : SpaceUse::bulk) {
    for (const auto& [base_offset, segment] : log.segments()) {
        // A transaction may end behind what is compacted.
        if (segment->txn_index().count() > 0) {
            x_txn_indexes.push_back(segment->txn_index());
        }
    }
}

void Compaction::start() {
    run(&Compaction::prepare, &Compaction::collect);
}

void Compaction::run(Work work, Next next) {
    x_disk.submit(
        x_job.lane, [self = shared_from_this(), work] { self->x_status = self->perform(work); },
        [self = shared_from_this(), work, next] {
            // The swap of segments cannot be given up half-way, so it waits for a descriptor.
            if (work == &Compaction::sync_folder && !self->x_status &&
                self->x_status.error().code == Errc::busy) {
                self->x_loop.run_after(kDescriptorPause,
                                       [self, work, next] { self->run(work, next); });
            } else {
                self->go_on(next);
            }
        });
}

// The steps count on the renames that the loop has queued before them.
Status Compaction::perform(Work work) {
    if (work == &Compaction::prepare || work == &Compaction::make_output ||
        work == &Compaction::sync_folder) {
        TRY(x_log_queue->drain());
    }
    const Status status = (this->*work)();
    const Status written = x_output_queue->drain();
    return status ? written : status;
}

void Compaction::run_paced(Work work, Next next) {
    x_piece_inflated = 0;
    const std::optional<Duration> pause = x_job.pause(std::exchange(x_moved, 0));
    if (!pause) {
        x_status = fail(Errc::conflict, "compaction is on hold");
        x_loop.post([self = shared_from_this(), next] { self->go_on(next); });
        return;
    }
    if (*pause <= Duration{}) {
        run(work, next);
        return;
    }
    x_loop.run_after(std::min(*pause, kPauseMax),
                     [self = shared_from_this(), work, next] { self->run_paced(work, next); });
}

// Only a cut takes segments out of a log that is being compacted: retention waits.
bool Compaction::is_current(const LogParts& log) const {
    return log.segments().generation() == x_generation;
}

void Compaction::go_on(Next next) {
    const auto log = x_log.lock();
    if (!log || !log->life().is_working()) {
        end(fail(Errc::conflict, "the log was closed"));
        return;
    }
    Status status = x_status ? name_replacement(*log) : x_status;
    if ((status || !x_replacement) && !is_current(*log)) {
        // Whatever else went wrong: files were cut that were being read.
        status = fail(Errc::conflict, "the log was cut meanwhile");
    }
    if (is_current(*log) && !status && x_cursor && x_cursor->fault()) {
        status = fail(x_sources[x_at].segment->note_damage(*x_cursor->fault()));
    }
    if (status && !x_cursor && x_source_end) {
        const std::int64_t reached = *std::exchange(x_source_end, std::nullopt);
        if (reached != x_sources[x_at].facts.end_offset) {
            check_source_end(*log, reached, next);
            return;
        }
    }
    if (status) {
        status = ((*this).*next)(*log);
    }
    if (!status) {
        end(fail(status.error()));
    }
}

void Compaction::end(const Result<CompactionReport>& report) {
    if (x_output) {
        // Large files take their time to go.
        x_disk.submit(
            x_job.lane, [self = shared_from_this()] { (void)self->x_output->remove_files(); },
            [] {});
    }
    const bool has_failed = !report && report.error().code != Errc::conflict &&
                            (x_replacement || report.error().code == Errc::io_error);
    const auto log = x_log.lock();
    if (log && !log->segments().cleaned_to() && log->segments().compaction_reach() > 0) {
        log->segments().set_cleaned_to(0);  // the log may have gaps
    }
    if (log && has_failed) {
        (void)log->life().take_offline(report.error());
    }
    if (!log || !log->life().is_working() || is_ready_for_retention(*log)) {
        release(report);
        return;
    }
    prepare_retention(
        *log, [self = shared_from_this(), report](const Status&) { self->release(report); });
}

// Retention has its turn here, because the next compaction of the log may begin at once.
void Compaction::release(const Result<CompactionReport>& report) {
    x_claim.reset();
    if (const auto log = x_log.lock()) {
        (void)apply_retention(*log);
    }
    x_job.then(report);
}

Status Compaction::prepare() {
    // What a compaction left that failed half-way: with a crash it would take the .swap files behind it along.
    for (const auto& entry : TRY(x_files.list(x_directory))) {
        const auto file = parse_segment_file_name(entry.name);
        if (file && file->state == kCleanedSuffix) {
            TRY(ignore_missing(x_files.remove(x_directory + "/" + entry.name)));
        }
    }
    // An earlier .swap file that has its name by now must have it after a crash, too: beside a new .cleaned one it counts as undone.
    TRY(x_files.sync_directory(x_directory));
    for (const TxnIndex& index : std::exchange(x_txn_indexes, {})) {
        std::ranges::move(TRY(index.all()), std::back_inserter(x_aborted));
    }
    x_keys.emplace(KeyOffsets::Room{.keys_max = static_cast<std::uint64_t>(
                                        std::max<std::int64_t>(x_plan.end - x_plan.first_dirty, 0)),
                                    .memory_bytes = x_job.key_memory_bytes,
                                    .load_factor = x_job.load_factor},
                   x_secret);
    return {};
}

Status Compaction::collect(LogParts& log) {
    for (auto at = log.segments().begin(); at != log.segments().end(); ++at) {
        if (at->first < x_plan.end) {
            x_sources.push_back({log.segments().facts_of(at), at->second});
        }
    }
    x_transactions.emplace(x_aborted, x_plan.first_dirty);
    while (x_at < x_sources.size() && x_sources[x_at].facts.end_offset <= x_plan.first_dirty) {
        ++x_at;
    }
    if (x_at == x_sources.size()) {
        return fail(Errc::conflict, "there is nothing new to compact");
    }
    TRY(open_source());
    return map_on(log);
}

Status Compaction::open_source() {
    const Source& source = x_sources[x_at];
    if (const auto& damage = source.segment->damage()) {
        return fail(source.segment->note_damage(*damage));
    }
    x_cursor.emplace(source.segment->log_file(), 0, source.facts.size, x_job.piece_bytes);
    x_cursor->expect_offsets(source.facts.base_offset, source.facts.end_offset);
    x_cursor->expect_epochs(x_epochs);
    x_cursor->verify_checksums();
    x_source_end = source.facts.base_offset;
    return {};
}

// A source that ends before the next one begins was either compacted or cut short, and the segment
// can tell which.
void Compaction::check_source_end(LogParts& log, std::int64_t reached, Next next) {
    const std::int64_t base_offset = x_sources[x_at].facts.base_offset;
    const auto search = [reached](LogView& view) -> Status {
        Segment& segment = view.segments().active();
        TRY(segment.ensure_indexes(view.config().index_interval_bytes));
        const BatchSearch rest = TRY(segment.search(reached, view.segments().end_offset()));
        return rest.fault ? fail(segment.note_damage(*rest.fault)) : Status();
    };
    look_up(log, {.first_offset = base_offset, .last_offset = base_offset}, search,
            [self = shared_from_this(), next](const Status& status) {
                self->x_status = status;
                self->go_on(next);
            });
}

Status Compaction::map_on(LogParts& log) {
    if (!x_cursor && !x_is_full && x_at + 1 < x_sources.size()) {
        ++x_at;
        TRY(open_source());
    }
    if (!x_cursor || x_is_full) {
        return begin_copying(log);
    }
    run_paced(&Compaction::map_piece, &Compaction::map_on);
    return {};
}

// Nothing at the end of the source, which is given up then.
Result<std::optional<BatchHeader>> Compaction::next_batch() {
    const auto header = TRY(x_cursor->next());
    if (header) {
        x_source_end = header->next_offset();
    } else {
        x_cursor.reset();
    }
    return header;
}

bool Compaction::is_piece_over() const {
    return x_moved >= x_job.piece_bytes || x_piece_inflated >= kPieceInflatedMax;
}

Status Compaction::count(const BatchHeader& read, std::uint64_t inflated_bytes,
                         std::uint64_t written_bytes) {
    x_moved += read.size + written_bytes;
    x_piece_inflated += inflated_bytes;
    x_read += read.size;
    x_inflated += inflated_bytes;
    if (x_inflated > std::max(x_job.inflated_bytes_max, kInflatedPerByteMax * x_read)) {
        return fail(Errc::too_large,
                    fmt::format("{} bytes of batches up to offset {} hold {} bytes", x_read,
                                read.last_offset(), x_inflated));
    }
    return {};
}

Status Compaction::map_piece() {
    while (!is_piece_over()) {
        const auto header = TRY(next_batch());
        if (!header) {
            x_keys_end = x_sources[x_at].facts.end_offset;
            return {};
        }
        std::uint64_t inflated_bytes = 0;
        const bool is_dirty = header->next_offset() > x_plan.first_dirty;
        x_is_full = is_dirty && !TRY(map_batch(*header, inflated_bytes));
        TRY(count(*header, inflated_bytes, 0));
        if (x_is_full) {
            return {};
        }
        x_keys_end = std::max(x_keys_end, header->next_offset());
    }
    return {};
}

// False when there is no room for one of its keys.
Result<bool> Compaction::map_batch(const BatchHeader& header, std::uint64_t& inflated_bytes) {
    const BytesView batch = TRY(x_cursor->batch());
    if (header.control()) {
        (void)x_transactions->passes_marker(header, parse_marker(batch));
        return true;
    }
    if (x_transactions->passes_aborted(header)) {
        return true;
    }
    return visit_records(header, batch, [&](const kafka::Record& record) {
        inflated_bytes += kafka::record_size_max(record);
        if (!record.key || record.offset < x_plan.first_dirty) {
            return true;
        }
        if (!x_keys->note(*record.key, record.offset)) {
            x_keys_end = std::max(x_keys_end, record.offset);
            return false;
        }
        return true;
    });
}

Status Compaction::begin_copying(LogParts& log) {
    if (x_keys_end <= x_plan.first_dirty) {
        return fail(Errc::too_large, "log.cleaner.dedupe.buffer.size has no room for a single key");
    }
    std::erase_if(x_sources,
                  [&](const Source& source) { return source.facts.base_offset >= x_keys_end; });
    x_groups = group_segments(to_vector<SegmentFacts>(x_sources, &Source::facts), x_config);
    // Horizons pass by the time of expiry, which may lag, and new ones count from the present.
    const std::int64_t expiry = std::min(log.expiry_millis(), x_now_millis);
    const std::int64_t lag = x_now_millis - expiry;
    const std::int64_t kept_ms = std::min(x_config.delete_retention_ms, kNoLimit - lag) + lag;
    x_survivors.emplace(
        *x_keys,
        CompactionRules{
            .keys_end = x_keys_end, .now_millis = expiry, .delete_retention_ms = kept_ms},
        x_aborted);
    // The owner of a truncation has judged the log by the reach that it had then.
    if (log.truncations().is_running()) {
        return fail(Errc::conflict, "the log is being cut");
    }
    // The list is durable before the first replacement, and so before the cleaner's checkpoint.
    log.segments().set_compaction_reach(std::max(log.segments().compaction_reach(), x_keys_end));
    TRY(list_segment(log, log.segments().begin()->first));
    return begin_group(log);
}

Status Compaction::begin_group(LogParts& log) {
    if (x_next_group == x_groups.size()) {
        log.segments().set_cleaned_to(x_keys_end);
        x_report.key_memory_use = x_keys->use();
        x_report.took = x_loop.now() - x_started;
        end(x_report);
        return {};
    }
    x_group_end = x_group_first + x_groups[x_next_group++];
    x_survivors->begin_segment(x_sources[x_group_end - 1].facts.end_offset, last_batches_of(log));
    x_at = x_group_first;
    TRY(open_source());
    run(&Compaction::make_output, &Compaction::copy_on);
    return {};
}

Status Compaction::make_output() {
    std::uint64_t bytes = 0;
    for (std::size_t at = x_group_first; at < x_group_end; ++at) {
        bytes += x_sources[at].facts.size;
    }
    // On a full disk nothing else may make room, so it is worth trying whether what survives fits.
    TRY(x_room.ask(x_uses_reserve ? 0 : bytes));
    // A full disk may have refused the list without an error.
    if (x_uses_reserve && x_group_first == 0) {
        const Bytes text =
            read_replaceable_file(x_files, runtime::join_path(x_directory, kSegmentListFile),
                                  kCheckpointBytesMax)
                .value_or(Bytes());
        if (decode_segment_list(as_text(text)).value_or(SegmentList()).cleaned_to < x_keys_end) {
            return fail(Errc::disk_full, "there is no room for the list of segments");
        }
    }
    x_output = TRY(Segment::create(*x_output_queue, x_sources[x_group_first].facts.base_offset,
                                   x_now_millis, std::string(kCleanedSuffix)));
    return {};
}

Status Compaction::copy_on(LogParts&) {
    if (!x_cursor && ++x_at < x_group_end) {
        TRY(open_source());
    }
    if (!x_cursor) {
        run_paced(&Compaction::store_output, &Compaction::offer);
    } else {
        run_paced(&Compaction::copy_piece, &Compaction::copy_on);
    }
    return {};
}

Status Compaction::copy_piece() {
    while (!is_piece_over()) {
        const auto header = TRY(next_batch());
        if (!header) {
            return {};
        }
        TRY(copy_batch(*header));
    }
    return {};
}

Status Compaction::copy_batch(const BatchHeader& header) {
    const BytesView batch = TRY(x_cursor->batch());
    const Survivors::Kept kept = TRY(x_survivors->keep(header, batch));
    TRY(count(header, kept.inflated_bytes, kept.bytes.size()));
    x_report.bytes_read += header.size;
    x_report.bytes_written += kept.bytes.size();
    return kept.bytes.empty() ? Status() : write_output(kept);
}

Status Compaction::write_output(const Survivors::Kept& kept) {
    // What was written again may have grown a little.
    if (x_output->size() + kept.bytes.size() > std::numeric_limits<std::int32_t>::max()) {
        return fail(Errc::too_large, "the new segment would pass 2 GiB; lower segment.bytes");
    }
    const auto written = parse_batch_header(kept.bytes);
    CHECK(written && written->size == kept.bytes.size());
    TRY(x_room.spend(kept.bytes.size()));
    TRY(x_output->append_paced({*written, kept.bytes, {}}, x_config.index_interval_bytes,
                               x_now_millis));
    return kept.aborted ? x_output->txn_index().append(*kept.aborted) : Status{};
}

Status Compaction::store_output() {
    TRY(x_output->seal_and_sync());
    return sync_folder();
}

// A directory that somebody has removed is damage of this log, which its queue finds and reports.
Status Compaction::sync_folder() {
    return ignore_missing(x_files.sync_directory(x_directory));
}

// From here on a crash ends with the new segment. A cut of the log in the meantime takes it away again (drop_segments).
Status Compaction::offer(LogParts& log) {
    SegmentFiles files = x_output->sealed_files();
    files.modified_millis = x_sources[x_group_end - 1].facts.modified_millis;
    x_replacement =
        Segment::adopt(*log.queue(), x_output->base_offset(), files, std::string(kCleanedSuffix));
    TRY(x_replacement->change_suffix(std::string(kSwapSuffix)));
    x_output.reset();
    log.segments().offer(x_replacement);
    run(&Compaction::sync_folder, &Compaction::replace);
    return {};
}

Status Compaction::replace(LogParts& log) {
    CHECK(x_replacement, "only a cut takes it away, and go_on notices that");
    log.segments().withdraw_offer();
    const std::int64_t base = x_replacement->base_offset();
    const std::int64_t end = x_sources[x_group_end - 1].facts.end_offset;
    TRY(drop_segments(log, log.segments().all().find(base), log.segments().all().lower_bound(end),
                      std::chrono::milliseconds(log.config().file_delete_delay_ms)));
    log.segments().replace(x_replacement);
    TRY(list_segment(log, base));
    TRY(log.producers().remove_snapshots([&](std::int64_t at) { return at > base && at < end; }));
    x_group_first = x_group_end;
    run(&Compaction::sync_folder, &Compaction::begin_group);
    return {};
}

// A segment that has its place gets its name, whatever has become of the log: a .swap file beside a later .cleaned one would go.
Status Compaction::name_replacement(LogParts& log) {
    if (!x_replacement || log.segments().offered() == x_replacement) {
        return {};
    }
    if (log.segments().contains(*x_replacement)) {
        TRY(x_replacement->change_suffix(""));
        log.durability().note_unsynced({.directory = true});
    }
    x_replacement.reset();
    return {};
}

}  // namespace millrace::broker::log
