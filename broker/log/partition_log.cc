#include "broker/log/partition_log.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/active_segment.h"
#include "broker/log/checkpoints.h"
#include "broker/log/compaction.h"
#include "broker/log/cut.h"
#include "broker/log/file_names.h"
#include "broker/log/journal_link.h"
#include "broker/log/log_state.h"
#include "broker/log/segment_repair.h"
#include "lib/base/check.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

// For work that leaves the log in order when it finds no descriptor, and is tried again.
std::unexpected<Error> fail_unless_busy(LogState& state, const Error& error) {
    return error.code == Errc::busy ? fail(error) : fail_log(state, error);
}

AppendResult refusal_while_paused() {
    AppendResult refused;
    refused.error = kafka::ErrorCode::kafka_storage_error;
    refused.message = "the log is being moved or closed; try again";
    return refused;
}

// The transaction and group coordinators append without waiting for load_active_end.
Status load_end_if_needed(LogState& state) {
    Segment& active = state.active();
    if (!active.is_appendable() && !state.producers.has_transactions() &&
        !state.partition.topic.starts_with("__")) {
        return {};
    }
    const Status loaded = active.load_end();
    return loaded || loaded.error().code == Errc::io_error ? loaded : Status{};
}

}  // namespace

LogState::LogState(LogContext log_context, TopicPartition id, std::string folder,
                   LogConfig log_config)
    : context(std::move(log_context)),
      partition(std::move(id)),
      directory(std::move(folder)),
      config(log_config),
      queue(std::make_shared<FileQueue>(context.writer.open_files(), directory)) {}

LogState::LogState(const LogState& log, ViewFacts facts)
    : context{.loop = log.context.loop,
              .files = log.context.files,
              .disk = log.context.disk,
              .lane = log.context.lane,
              .syncs = log.context.syncs,
              .writer = log.context.writer,
              .reads = log.context.reads,
              .on_failure = nullptr},
      partition(log.partition),
      directory(log.directory),
      config(log.config),
      view(std::move(facts)) {}

LogState::~LogState() {
    if (queue) {
        queue->detach(is_discarded);
    }
}

SegmentMap::iterator LogState::floor_segment(std::int64_t offset) {
    const auto behind = segments.upper_bound(offset);
    return behind == segments.begin() ? behind : std::prev(behind);
}

std::int64_t LogState::end_of_segment(SegmentMap::const_iterator segment) const {
    const auto next = std::next(segment);
    return next == segments.end() ? log_end : next->first;
}

SegmentFacts LogState::facts_of(SegmentMap::const_iterator segment) const {
    SegmentFacts facts;
    facts.base_offset = segment->first;
    facts.end_offset = end_of_segment(segment);
    facts.size = segment->second->size();
    facts.modified_millis = segment->second->modified_millis();
    facts.index_bytes = segment->second->index_bytes();
    return facts;
}

std::int64_t LogState::last_stable_offset() const {
    const auto unstable = producers.first_unstable_offset();
    return unstable ? std::clamp(*unstable, log_start, high_watermark) : high_watermark;
}

std::string LogState::path_of(std::string_view name) const {
    return runtime::join_path(directory, name);
}

PartitionLog::PartitionLog(std::shared_ptr<LogState> state) : x_state(std::move(state)) {}

PartitionLog::~PartitionLog() = default;

Result<std::unique_ptr<PartitionLog>> PartitionLog::open(LogContext context,
                                                         TopicPartition partition,
                                                         std::string directory, LogConfig config,
                                                         const LoadHints& hints) {
    auto state = std::make_shared<LogState>(std::move(context), std::move(partition),
                                            std::move(directory), config);
    state->self = state;
    TRY(load_log(*state, hints));
    if (state->cleaned_to.value_or(0) > state->log_end) {
        state->cleaned_to.reset();  // what comes there from now on was never compacted
    }
    TRY(load_end_if_needed(*state));
    start_queueing(*state);
    state->is_loading = false;
    return std::unique_ptr<PartitionLog>(new PartitionLog(std::move(state)));
}

Result<std::unique_ptr<PartitionLog>> PartitionLog::create(
    LogContext context, TopicPartition partition, std::string directory, LogConfig config,
    const std::function<Status(FileQueue&)>& make_folder) {
    auto state = std::make_shared<LogState>(std::move(context), std::move(partition),
                                            std::move(directory), config);
    state->self = state;
    state->segment_jitter_seed = state->context.loop.random().next();
    state->is_loading = false;
    start_queueing(*state);
    TRY(make_folder(*state->queue));
    TRY(create_log(*state));
    return std::unique_ptr<PartitionLog>(new PartitionLog(std::move(state)));
}

const TopicPartition& PartitionLog::partition() const {
    return x_state->partition;
}
const std::string& PartitionLog::directory() const {
    return x_state->directory;
}
const DiskThreads& PartitionLog::threads() const {
    return x_state->context.threads;
}
const LogConfig& PartitionLog::config() const {
    return x_state->config;
}
void PartitionLog::set_config(LogConfig config) {
    x_state->config = config;
}
std::optional<kafka::Uuid> PartitionLog::topic_id() const {
    return x_state->topic_id;
}

Status PartitionLog::set_topic_id(const kafka::Uuid& id) {
    LogState& state = *x_state;
    if (state.topic_id) {
        if (*state.topic_id == id) {
            return {};
        }
        return fail(Errc::conflict,
                    fmt::format("{} has topic id {}, not {}", state.partition.to_string(),
                                state.topic_id->to_string(), id.to_string()));
    }
    TRY(state.queue->write_file(std::string(kPartitionMetadataFile),
                                to_bytes(encode_partition_metadata(id))));
    state.flushing.folder_dirty = true;
    state.flushing.topic_id_dirty = true;
    state.topic_id = id;
    // The id reaches the disk with the first records; an empty folder without one gets it again.
    return {};
}

std::int64_t PartitionLog::log_start_offset() const {
    return x_state->log_start;
}
std::int64_t PartitionLog::log_end_offset() const {
    return x_state->log_end;
}
std::int64_t PartitionLog::written_end_offset() const {
    return x_state->written_end;
}
std::int64_t PartitionLog::readable_end_offset() const {
    return x_state->readable_end;
}
void PartitionLog::set_has_followers(bool has_followers) {
    x_state->has_followers = has_followers;
}
std::int64_t PartitionLog::recovery_point() const {
    return x_state->recovery_point;
}
std::int64_t PartitionLog::durable_end_offset() const {
    return durable_end(*x_state);
}
std::int64_t PartitionLog::high_watermark() const {
    return x_state->high_watermark;
}
std::size_t PartitionLog::segment_count() const {
    return x_state->segments.size();
}
bool PartitionLog::failed() const {
    return x_state->failure.has_value();
}

void PartitionLog::take_offline(const Error& why) {
    (void)fail_log(*x_state, why);
}

bool PartitionLog::is_suspect() const {
    return x_state->is_suspect;
}

void PartitionLog::set_suspect(bool is_suspect) {
    x_state->is_suspect = is_suspect;
}

std::int64_t PartitionLog::active_segment_base_offset() const {
    return x_state->segments.rbegin()->first;
}

std::int64_t PartitionLog::first_segment_base_offset() const {
    return x_state->segments.begin()->first;
}

void PartitionLog::set_high_watermark(std::int64_t offset) {
    LogState& state = *x_state;
    state.high_watermark = std::clamp(offset, state.log_start, state.log_end);
    state.producers.on_high_watermark(state.high_watermark);
}

std::int64_t PartitionLog::last_stable_offset() const {
    return x_state->last_stable_offset();
}

std::uint64_t PartitionLog::size_bytes() const {
    std::uint64_t size = 0;
    for (const auto& [base_offset, segment] : x_state->segments) {
        size += segment->size();
    }
    return size;
}

AppendResult PartitionLog::append_as_leader(const LeaderAppend& append) {
    if (x_state->is_paused) {
        return refusal_while_paused();
    }
    cancel_truncation();
    return append_records(*x_state, append);
}

AppendResult PartitionLog::append_as_follower(BytesView records, std::int32_t leader_epoch,
                                              const SharedBytes& owner, std::size_t checked_bytes) {
    if (x_state->is_paused) {
        return refusal_while_paused();
    }
    cancel_truncation();
    return append_replicated(*x_state, records, leader_epoch, owner, checked_bytes);
}

bool PartitionLog::is_backlogged() const {
    const LogState& state = *x_state;
    return !state.failure && !state.is_closed &&
           (is_blocked() || state.context.writer.budget()->is_backlogged() ||
            needs_active_end(state));
}

bool PartitionLog::is_blocked() const {
    return !x_state->failure && !x_state->is_closed && (x_state->is_paused || !is_settled());
}

bool PartitionLog::prepare_append() {
    if (x_state->failure || x_state->is_closed || !needs_active_end(*x_state)) {
        return true;
    }
    load_active_end(*x_state, nullptr);
    return false;
}

void PartitionLog::when_writable(runtime::Task then) {
    if (!is_backlogged()) {
        x_state->context.loop.post(std::move(then));
    } else if (is_blocked()) {
        x_state->blocked_appends.push_back(std::move(then));
    } else if (needs_active_end(*x_state)) {
        load_active_end(*x_state, std::move(then));
    } else {
        x_state->context.writer.when_room(std::move(then));
    }
}

void PartitionLog::after_queued(std::move_only_function<void(const Status&)> then) {
    x_state->queue->after(std::move(then));
}

Status PartitionLog::drain() {
    return x_state->queue->drain();
}

bool PartitionLog::is_settled() const {
    return !x_state->flushing.cut_unsaved;
}

void PartitionLog::write_soon() {
    want_write(*x_state);
}

void PartitionLog::sync_soon() {
    want_sync(*x_state);
}

void PartitionLog::make_durable_soon() {
    want_durable(*x_state);
}

void PartitionLog::set_on_progress(std::function<void()> tell) {
    x_state->on_progress = std::move(tell);
}

// The file gets the epoch with its first records: a start drops one that has none. So an election writes nothing.
void PartitionLog::begin_leader_epoch(std::int32_t epoch) {
    cancel_truncation();
    (void)x_state->epochs.assign(epoch, x_state->log_end);
}

std::int32_t PartitionLog::latest_epoch() const {
    return x_state->epochs.latest();
}

std::int32_t PartitionLog::epoch_at(std::int64_t offset) const {
    return x_state->epochs.epoch_at(offset);
}

EpochEnd PartitionLog::end_of_epoch(std::int32_t epoch) const {
    return x_state->epochs.end_of(epoch, x_state->log_end);
}

void PartitionLog::truncate_to(std::int64_t end_offset, std::function<void(const Status&)> then) {
    CutOrder::start(*x_state, end_offset, std::move(then));
}

bool PartitionLog::is_truncating() const {
    return x_state->cut_order != nullptr;
}

void PartitionLog::cancel_truncation() {
    x_state->pending_cut.reset();
    CutOrder::cancel(*x_state);
}

Status PartitionLog::truncate_fully_and_start_at(std::int64_t offset) {
    if (x_state->is_paused) {
        return fail(Errc::busy, refusal_while_paused().message);
    }
    cancel_truncation();
    const Status done = restart_log_at(*x_state, offset);
    return done ? done : fail_log(*x_state, done.error());
}

std::vector<TimestampAndOffset> PartitionLog::segment_starts() const {
    std::vector<TimestampAndOffset> starts;
    starts.reserve(x_state->segments.size());
    for (const auto& [base, segment] : x_state->segments) {
        starts.push_back({segment->modified_millis(), std::max(base, x_state->log_start)});
    }
    return starts;
}

Status PartitionLog::advance_log_start_offset(std::int64_t offset) {
    LogState& state = *x_state;
    if (offset > state.high_watermark) {
        return fail(Errc::invalid_argument, fmt::format("offset {} is above the high watermark, {}",
                                                        offset, state.high_watermark));
    }
    if (offset > state.log_start) {
        state.log_start = offset;
        forget_deleted_damage(state);
        if (state.epochs.truncate_start(offset)) {
            save_epochs(state);
        }
    }
    return {};
}

bool PartitionLog::is_ready_for_retention() const {
    return log::is_ready_for_retention(*x_state);
}

void PartitionLog::prepare_retention(std::function<void(const Result<MissingSegments>&)> then) {
    log::prepare_retention(*x_state, std::move(then));
}

Result<bool> PartitionLog::apply_retention(const MissingSegments& missing) {
    if (x_state->failure || x_state->is_compacting || x_state->is_paused) {
        return false;
    }
    auto dropped = retain(*x_state, missing);
    if (!dropped) {
        return fail_unless_busy(*x_state, dropped.error());
    }
    return dropped;
}

void PartitionLog::expire_producers(std::int64_t producer_id_expiration_ms) {
    x_state->producers.expire(x_state->now_millis(), producer_id_expiration_ms);
}

void PartitionLog::flush_when_due() {
    LogState& state = *x_state;
    const bool is_busy = std::exchange(state.flushing.has_appended, false);
    if (std::exchange(state.flushing.has_cache, is_busy) && !is_busy) {
        state.active().log_file()->drop_cache();
    }
    if (state.config.flush_ms == kNoLimit || durable_end(state) >= state.log_end) {
        return;
    }
    if (to_millis(state.context.loop.now() - state.unsynced_since) >= state.config.flush_ms) {
        want_sync(state);
    }
}

Status PartitionLog::roll() {
    if (x_state->active().size() == 0) {
        return {};
    }
    const Status done = roll_segment(*x_state);
    return done ? done : fail_unless_busy(*x_state, done.error());
}

CompactionPlan PartitionLog::compaction_plan() const {
    return compaction_plan_of(*x_state);
}

void PartitionLog::prepare_compaction(LookUpDone then) {
    load_indexes(*x_state, {.first_offset = x_state->cleaned_to.value_or(0)}, std::move(then));
}

void PartitionLog::compact(const CompactionPlan& plan, CompactionJob job) {
    CHECK(!std::exchange(x_state->is_compacting, true), "a log is compacted once at a time");
    std::make_shared<Compaction>(*x_state, plan, std::move(job))->start();
}

std::vector<SegmentDamage> PartitionLog::damage() const {
    std::vector<SegmentDamage> found;
    for (auto at = x_state->floor_segment(x_state->log_start); at != x_state->segments.end();
         ++at) {
        if (const auto& fault = at->second->damage()) {
            found.push_back({at->first, at->second->path(kLogSuffix), fault->position,
                             std::max(fault->offset, x_state->log_start)});
        }
    }
    return found;
}

bool PartitionLog::is_in_doubt() const {
    return x_state->is_in_doubt();
}

void PartitionLog::repair(RepairJob job) {
    SegmentRepair::start(*x_state, std::move(job));
}

std::optional<std::int64_t> PartitionLog::cleaned_to() const {
    return x_state->cleaned_to;
}

std::optional<ActiveProducer> PartitionLog::active_producer(std::int64_t producer_id) const {
    const auto found = x_state->producers.producers().find(producer_id);
    if (found == x_state->producers.producers().end()) {
        return std::nullopt;
    }
    const ProducerEntry& entry = found->second;
    return ActiveProducer{producer_id,
                          entry.epoch,
                          entry.last_sequence(),
                          entry.last_timestamp,
                          entry.coordinator_epoch,
                          entry.transaction_first_offset.value_or(-1)};
}

std::vector<ActiveProducer> PartitionLog::active_producers() const {
    std::vector<ActiveProducer> producers;
    for (const auto& [producer_id, entry] : x_state->producers.producers()) {
        producers.push_back(*active_producer(producer_id));
    }
    return producers;
}

void PartitionLog::set_moving(bool is_moving) {
    x_state->is_moving = is_moving;
}
bool PartitionLog::is_moving() const {
    return x_state->is_moving;
}
void PartitionLog::set_paused(bool is_paused) {
    x_state->is_paused = is_paused;
    wake_blocked_appends(*x_state);
}
bool PartitionLog::is_paused() const {
    return x_state->is_paused;
}
bool PartitionLog::is_compacting() const {
    return x_state->is_compacting;
}
bool PartitionLog::is_syncing() const {
    return x_state->flushing.sync_running || x_state->flushing.sync_wanted;
}
std::uint64_t PartitionLog::truncations() const {
    return x_state->flushing.generation;
}

Status PartitionLog::skip_to(std::int64_t offset) {
    CHECK(offset > x_state->log_end);
    const std::int64_t end = std::exchange(x_state->log_end, offset);
    if (const Status done = roll_segment(*x_state); !done) {
        x_state->log_end = end;
        return fail_unless_busy(*x_state, done.error());
    }
    return {};
}

Status PartitionLog::rename_folder(const std::string& directory) {
    LogState& state = *x_state;
    leave_journal(state, state.log_end);
    state.directory = directory;
    return state.queue->rename_folder(directory);
}

Status PartitionLog::sync_folder_name() {
    return x_state->queue->run(
        [parent = runtime::parent_of(x_state->directory)](runtime::FileSystem& files) {
            return files.sync_directory(parent);
        });
}

bool PartitionLog::is_as_found() const {
    const LogState& state = *x_state;
    const auto snapshot = state.snapshots.find(state.log_end);
    return state.active().synced() && state.recovery_point == state.log_end &&
           !state.flushing.folder_dirty && !state.flushing.parent_dirty &&
           !state.flushing.epochs_dirty && snapshot != state.snapshots.end() && snapshot->second;
}

Status PartitionLog::close(SyncBy sync_by) {
    LogState& state = *x_state;
    if (state.failure) {
        return fail(*state.failure);
    }
    state.is_closed = true;
    state.queue->stop_starting();
    TRY(state.queue->drain());
    if (is_as_found()) {
        return {};
    }
    TRY(state.active().ensure_indexes(state.config.index_interval_bytes));
    TRY(state.active().seal());
    TRY(save_snapshot_now(state, state.log_end));
    state.flushing.folder_dirty = true;
    return sync_all(state, sync_by);
}

void PartitionLog::discard() {
    x_state->context.on_failure = nullptr;
    x_state->is_discarded = true;
    (void)fail_log(*x_state, {Errc::not_found, "the log was deleted"});
}

void PartitionLog::invariants() const {
    LogState& state = *x_state;
    CHECK(!state.segments.empty());
    CHECK(state.log_start <= state.high_watermark || state.log_start == 0);
    CHECK(state.high_watermark <= state.log_end);
    CHECK(state.log_start <= state.log_end);
    CHECK(durable_end(state) <= state.log_end);
    CHECK(state.cleaned_to.value_or(0) <= state.log_end);
    CHECK(state.written_end <= state.readable_end && state.readable_end <= state.log_end);
    CHECK(state.segments.rbegin()->first <= state.log_end);
    // Otherwise a roll would replace the file.
    CHECK(state.active().size() == 0 || state.active().base_offset() < state.log_end);
    CHECK(state.segments.begin()->first <= state.log_start);
    for (const auto& [base_offset, segment] : state.segments) {
        CHECK(segment->base_offset() == base_offset);
        CHECK(*segment->log_file()->size() == segment->size());
    }
    state.epochs.invariants();
    CHECK(state.epochs.entries().empty() ||
          state.epochs.entries().back().start_offset <= state.log_end);
    state.producers.invariants();
    for (const auto& [offset, durable] : state.snapshots) {
        CHECK(offset <= state.log_end);
    }
}

}  // namespace millrace::broker::log
