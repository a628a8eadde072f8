#include "broker/log/log_directory.h"

#include <fmt/format.h>

#include "broker/log/directory_state.h"
#include "broker/log/file_names.h"
#include "lib/base/check.h"
#include "lib/base/log.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::log {

namespace {

constexpr std::int32_t kRecoveryThreadsMax = 64;
constexpr std::int64_t kFlushCheckMs = 1000;
// Retention opens up to kRetentionLooksAhead indexes of a partition: so many partitions are enough for one turn of the loop.
constexpr std::size_t kRetainedPerTurn = 8;
// Suspects are written before the high watermarks, which may be the evidence against them.
constexpr std::array kCheckpointFiles{kSuspectFile, kRecoveryPointFile, kLogStartFile,
                                      kHighWatermarkFile, kCleanerFile};

// What a checkpoint file says of a log.
std::optional<std::int64_t> offset_in(std::string_view file, const PartitionLog& log) {
    if (file == kRecoveryPointFile) {
        return log.recovery_point();
    }
    if (file == kHighWatermarkFile) {
        return log.high_watermark();
    }
    if (file == kCleanerFile) {
        return log.cleaned_to();
    }
    if (file == kSuspectFile) {
        return log.is_suspect() ? std::optional<std::int64_t>(0) : std::nullopt;
    }
    // A start that is the first segment's base says itself.
    return log.log_start_offset() > log.first_segment_base_offset()
               ? std::optional(log.log_start_offset())
               : std::nullopt;
}

}  // namespace

std::string LogDirectory::State::deleted_path_of(const TopicPartition& partition) {
    return path_of(deleted_folder_name(partition, kafka::Uuid::make(runtime.loop.random())));
}

std::vector<PartitionLog*> LogDirectory::State::logs_and_futures() const {
    std::vector<PartitionLog*> all;
    for (const Logs* some : {&logs, &futures}) {
        for (const auto& [partition, log] : *some) {
            all.push_back(log.get());
        }
    }
    return all;
}

LogContext LogDirectory::State::log_context(OpenFiles& descriptors) {
    return {runtime.loop,
            runtime.files,
            runtime.disk,
            removal_lane,
            *syncs,
            descriptors,
            [weak = self](const Error& error) {
                if (const auto alive = weak.lock()) {
                    alive->go_offline(error);
                }
            },
            [weak = self](runtime::Task then) {
                if (const auto alive = weak.lock()) {
                    alive->save_recovery_points(std::move(then));
                }
            }};
}

void LogDirectory::State::go_offline(const Error& error) {
    if (std::exchange(offline, true)) {
        return;
    }
    log_error("log", "log directory {} goes offline: {}", options.path, error.to_string());
    for (PartitionLog* log : logs_and_futures()) {
        log->take_offline(error);
    }
    if (options.on_offline) {
        options.on_offline(error);
    }
}

Status LogDirectory::State::check_online() const {
    if (offline) {
        return fail(Errc::io_error, fmt::format("log directory {} is offline", options.path));
    }
    return {};
}

Status LogDirectory::State::offline_on_error(Status status) {
    if (!status) {
        go_offline(status.error());
    }
    return status;
}

Status LogDirectory::State::create(Logs& into, const TopicPartition& partition,
                                   const std::string& name, std::optional<kafka::Uuid> topic_id) {
    auto log = TRY(PartitionLog::open(log_context(open_files[logs.size() % open_files.size()]),
                                      partition, path_of(name), options.config_of(partition.topic),
                                      {.jitter_seed = runtime.loop.random().next()}));
    if (topic_id) {
        TRY(log->set_topic_id(*topic_id));
    }
    into[partition] = std::move(log);
    return {};
}

Status LogDirectory::State::remove(Logs& from, const TopicPartition& partition) {
    const auto entry = from.extract(partition);
    if (entry.empty()) {
        return fail(Errc::not_found, partition.to_string() + " is not here");
    }
    PartitionLog& log = *entry.mapped();
    log.discard();
    TRY(offline_on_error(log.rename_folder(deleted_path_of(partition))));
    remove_folder_later(log.directory(), log.config().file_delete_delay_ms);
    save_checkpoints_soon();
    return {};
}

Status LogDirectory::State::write_checkpoints() {
    for (const std::string_view name : kCheckpointFiles) {
        std::string text = checkpoint(name);
        if (name == kSuspectFile && text == last_checkpoints[std::string(name)]) {
            continue;  // most directories never have this file
        }
        TRY(runtime.files.replace_file(path_of(name), as_bytes(text)));
        last_checkpoints[std::string(name)] = std::move(text);
    }
    return {};
}

std::string LogDirectory::State::checkpoint(std::string_view name) const {
    OffsetCheckpoint offsets;
    for (const PartitionLog* log : logs_and_futures()) {
        if (const auto offset = offset_in(name, *log)) {
            offsets.insert_or_assign(offsets.end(), log->partition(), *offset);
        }
    }
    return encode_offset_checkpoint(offsets);
}

void LogDirectory::State::save_checkpoints(std::span<const std::string_view> names) {
    for (const std::string_view name : names) {
        std::string current = checkpoint(name);
        std::string& last = last_checkpoints[std::string(name)];
        if (last == current) {
            continue;
        }
        last = std::move(current);
        const auto status = std::make_shared<Status>();
        runtime.disk.submit(
            checkpoint_lane,
            [files = &runtime.files, path = path_of(name), text = last, status] {
                *status = files->replace_file(path, as_bytes(text));
            },
            [weak = self, status] {
                const auto alive = weak.lock();
                if (alive && !*status && !alive->closed) {
                    alive->go_offline(status->error());
                }
            });
    }
}

// What the files say of a log that is gone must not be taken for that of a new one of its name. Many go in one turn.
void LogDirectory::State::save_checkpoints_soon() {
    if (std::exchange(saves_checkpoints, true)) {
        return;
    }
    runtime.loop.at_turn_end([weak = self] {
        const auto alive = weak.lock();
        if (alive && !alive->closed && !alive->offline) {
            alive->saves_checkpoints = false;
            alive->save_checkpoints(kCheckpointFiles);
        }
    });
}

// Many logs are cut in one turn when a broker comes back: they share one file and one write.
void LogDirectory::State::save_recovery_points(runtime::Task then) {
    cuts.push_back(std::move(then));
    if (cuts.size() > 1) {
        return;
    }
    runtime.loop.at_turn_end([weak = self] {
        const auto alive = weak.lock();
        if (!alive || alive->closed || alive->offline) {
            return;
        }
        alive->save_checkpoints(std::array{kRecoveryPointFile, kCleanerFile});
        // Behind the write, if there was one, and behind those that were on their way.
        alive->runtime.disk.submit(
            alive->checkpoint_lane, [] {},
            [weak, waiting = std::exchange(alive->cuts, {})]() mutable {
                const auto still = weak.lock();
                if (still && !still->closed && !still->offline) {
                    for (runtime::Task& next : waiting) {
                        next();
                    }
                }
            });
    });
}

void LogDirectory::State::save_recovery_points_when_grown() {
    std::uint64_t size = 0;
    for (const auto& [partition, log] : logs) {
        size += log->size_bytes();
    }
    size_at_checkpoint = std::min(size_at_checkpoint, size);
    if (size - size_at_checkpoint >= options.checkpoint_bytes) {
        size_at_checkpoint = size;
        save_checkpoints(std::array{kRecoveryPointFile});
    }
}

void LogDirectory::State::every(std::int64_t delay_ms, std::int64_t interval_ms,
                                std::function<void(State&)> work) {
    runtime.loop.run_after(std::chrono::milliseconds(delay_ms),
                           [weak = self, interval_ms, work = std::move(work)] {
                               const auto alive = weak.lock();
                               if (!alive || alive->closed || alive->offline) {
                                   return;
                               }
                               work(*alive);
                               if (interval_ms > 0) {  // else once, as Kafka's scheduler
                                   alive->every(interval_ms, interval_ms, work);
                               }
                           });
}

void LogDirectory::State::retain(const TopicPartition& from) {
    auto next = logs.lower_bound(from);
    for (std::size_t i = 0; i < kRetainedPerTurn && next != logs.end(); ++i, ++next) {
        next->second->expire_producers(options.producer_id_expiration_ms);
        if (const auto dropped = next->second->apply_retention(); !dropped) {
            return;  // the directory is on its way offline
        }
    }
    if (next == logs.end()) {
        return;
    }
    runtime.loop.post([weak = self, partition = next->first] {
        const auto alive = weak.lock();
        if (alive && !alive->closed && !alive->offline) {
            alive->retain(partition);
        }
    });
}

void LogDirectory::State::remove_folder_later(const std::string& folder, std::int64_t delay_ms) {
    runtime.loop.run_after(std::chrono::milliseconds(delay_ms), [weak = self, folder] {
        const auto alive = weak.lock();
        if (!alive || alive->closed || alive->offline) {
            return;  // found again at the next start
        }
        const auto status = std::make_shared<Status>();
        alive->runtime.disk.submit(
            alive->removal_lane,
            [files = &alive->runtime.files, folder, status] {
                *status = files->remove_tree(folder);
            },
            [folder, status] {
                if (!*status) {
                    log_warning("log", "{} is not removed: {}", folder,
                                status->error().to_string());
                }
            });
    });
}

LogDirectory::LogDirectory(std::shared_ptr<State> state) : x_state(std::move(state)) {}

LogDirectory::~LogDirectory() {
    x_state->closed = true;
}

Result<std::unique_ptr<LogDirectory>> LogDirectory::open(runtime::Runtime& runtime,
                                                         LogDirectoryOptions options) {
    CHECK(options.config_of != nullptr);
    auto state = std::make_shared<State>(runtime, std::move(options));
    state->self = state;
    TRY(runtime.files.make_durable_directories(state->options.path));
    auto lock = runtime.files.lock(state->path_of(kLockFile));
    if (!lock && lock.error().code != Errc::busy) {
        return fail(lock.error());
    }
    if (!lock) {
        return fail(lock.error().code, fmt::format("another broker uses log directory {}: {}",
                                                   state->options.path, lock.error().message));
    }
    state->lock = std::move(*lock);
    if (auto* volumes = dynamic_cast<runtime::Volumes*>(&runtime.files)) {
        state->volume = TRY(volumes->open_volume(state->options.path));
    }
    state->syncs = std::make_shared<SyncQueue>(runtime.loop, runtime.files, runtime.disk,
                                               state->volume, state->options.sync_times);
    const auto threads = static_cast<std::size_t>(
        std::clamp(state->options.recovery_threads, 1, kRecoveryThreadsMax));
    for (std::size_t i = 0; i < threads; ++i) {
        state->open_files.emplace_back(runtime.files, state->options.open_files_max / threads);
    }
    state->removal_lane = runtime.disk.new_lane();
    state->checkpoint_lane = runtime.disk.new_lane();
    TRY(state->load());
    return std::unique_ptr<LogDirectory>(new LogDirectory(std::move(state)));
}

std::unique_ptr<LogDirectory> LogDirectory::offline_entry(runtime::Runtime& runtime,
                                                          LogDirectoryOptions options) {
    auto state = std::make_shared<State>(runtime, std::move(options));
    state->self = state;
    state->offline = true;
    return std::unique_ptr<LogDirectory>(new LogDirectory(std::move(state)));
}

const std::string& LogDirectory::path() const {
    return x_state->options.path;
}
const runtime::Runtime& LogDirectory::runtime() const {
    return x_state->runtime;
}
const MetaProperties& LogDirectory::meta() const {
    return x_state->meta;
}
bool LogDirectory::online() const {
    return !x_state->offline;
}
bool LogDirectory::was_clean() const {
    return x_state->clean;
}

Status LogDirectory::set_meta(std::int32_t broker_id, const std::string& cluster_id) {
    if (x_state->offline) {
        return {};
    }
    MetaProperties& meta = x_state->meta;
    if ((meta.broker_id && *meta.broker_id != broker_id) ||
        (meta.cluster_id && *meta.cluster_id != cluster_id)) {
        return fail(
            Errc::conflict,
            fmt::format("{} belongs to broker {} of cluster {}, not to broker {} of cluster {}",
                        x_state->path_of(kMetaPropertiesFile), meta.broker_id.value_or(-1),
                        meta.cluster_id.value_or("?"), broker_id, cluster_id));
    }
    if (meta.broker_id && meta.cluster_id) {
        return {};
    }
    meta.broker_id = broker_id;
    meta.cluster_id = cluster_id;
    return x_state->offline_on_error(x_state->runtime.files.replace_file(
        x_state->path_of(kMetaPropertiesFile), as_bytes(encode_meta_properties(meta))));
}

PartitionLog* LogDirectory::find(const TopicPartition& partition) {
    const auto found = x_state->logs.find(partition);
    return found == x_state->logs.end() ? nullptr : found->second.get();
}

std::vector<PartitionLog*> LogDirectory::all() {
    std::vector<PartitionLog*> logs;
    for (const auto& [partition, log] : x_state->logs) {
        logs.push_back(log.get());
    }
    return logs;
}

void LogDirectory::set_producer_id_expiration(std::int64_t ms) {
    x_state->options.producer_id_expiration_ms = ms;
}

std::uint64_t LogDirectory::size_bytes() const {
    std::uint64_t size = 0;
    for (const auto& [partition, log] : x_state->logs) {
        size += log->size_bytes();
    }
    return size;
}

Result<std::uint64_t> LogDirectory::usable_bytes() const {
    return x_state->runtime.files.free_bytes(x_state->options.path);
}

Result<std::uint64_t> LogDirectory::total_bytes() const {
    if (!x_state->volume) {
        return fail(Errc::unsupported, "the size of the file system is not known");
    }
    return x_state->volume->total_bytes();
}

std::size_t LogDirectory::log_count() const {
    return x_state->logs.size() + x_state->futures.size();
}

Result<PartitionLog*> LogDirectory::create(const TopicPartition& partition,
                                           std::optional<kafka::Uuid> topic_id) {
    State& state = *x_state;
    TRY(kafka::check_topic_name(partition.topic));
    if (partition.partition < 0) {
        return fail(Errc::invalid_argument,
                    fmt::format("{} is no number of a partition", partition.partition));
    }
    if (state.logs.contains(partition)) {
        return fail(Errc::already_exists, partition.to_string() + " is there already");
    }
    TRY(state.check_online());
    // A folder that is here without being loaded cannot be: load() takes them all. So only the disk can fail.
    TRY(state.offline_on_error(
        state.create(state.logs, partition, partition.to_string(), topic_id)));
    return find(partition);
}

Status LogDirectory::remove(const TopicPartition& partition) {
    return x_state->remove(x_state->logs, partition);
}

void LogDirectory::save_checkpoints(runtime::Task then) {
    x_state->save_checkpoints_soon();
    x_state->save_recovery_points(std::move(then));
}

void LogDirectory::save_compaction() {
    if (!x_state->offline && !x_state->closed) {
        x_state->save_checkpoints(std::array{kCleanerFile});
    }
}

void LogDirectory::start() {
    State& state = *x_state;
    const LogDirectoryOptions& options = state.options;
    for (const std::string& folder : std::exchange(state.folders_to_remove, {})) {
        state.remove_folder_later(folder, options.initial_task_delay_ms);
    }
    state.every(options.initial_task_delay_ms, options.retention_check_ms,
                [](State& at) { at.retain({}); });
    state.every(options.initial_task_delay_ms, options.checkpoint_ms, [](State& at) {
        at.save_checkpoints(std::array{kRecoveryPointFile, kLogStartFile});
    });
    state.every(
        options.high_watermark_checkpoint_ms, options.high_watermark_checkpoint_ms,
        [](State& at) { at.save_checkpoints(std::array{kSuspectFile, kHighWatermarkFile}); });
    state.every(kFlushCheckMs, kFlushCheckMs, [](State& at) {
        for (const auto& [partition, log] : at.logs) {
            log->flush_when_due();
        }
        at.save_recovery_points_when_grown();
    });
}

Status LogDirectory::write_checkpoints() {
    return x_state->write_checkpoints();
}

Status LogDirectory::State::close() {
    TRY(check_online());
    const std::vector<PartitionLog*> all = logs_and_futures();
    const auto changed = std::ranges::count(all, false, &PartitionLog::is_as_found);
    const bool by_volume = syncs->prefers_volume(static_cast<std::size_t>(changed));
    for (PartitionLog* log : all) {
        TRY(log->close(by_volume ? SyncBy::caller : SyncBy::log));
    }
    if (by_volume) {
        TRY(volume->sync());
    }
    TRY(write_checkpoints());
    TRY(runtime.files.replace_file(path_of(kCleanShutdownFile), as_bytes(clean_shutdown_text())));
    lock.reset();
    return {};
}

Status LogDirectory::close() {
    State& state = *x_state;
    if (std::exchange(state.closed, true)) {
        return {};
    }
    if (state.offline) {
        state.lock.reset();
        return {};
    }
    return state.close();
}

void LogDirectory::close_when_idle(std::function<void(const Status&)> then) {
    if (x_state->closed || x_state->offline) {
        then(close());
        return;
    }
    x_state->closed = true;
    x_state->runtime.disk.submit(
        x_state->checkpoint_lane, [] {},
        [weak = x_state->self, then = std::move(then)] {
            if (const auto alive = weak.lock()) {
                alive->syncs->when_idle([state = alive.get(), then] { then(state->close()); });
            }
        });
}

Status check_distinct(std::span<const std::unique_ptr<LogDirectory>> directories) {
    std::map<TopicPartition, const PartitionLog*> seen;
    for (const auto& directory : directories) {
        for (const PartitionLog* log : directory->all()) {
            const auto [other, is_first] = seen.emplace(log->partition(), log);
            if (!is_first) {
                return fail(Errc::conflict,
                            fmt::format("{} and {} hold the same partition; remove the copy in the "
                                        "log directory that has failed lately",
                                        other->second->directory(), log->directory()));
            }
        }
    }
    return {};
}

void LogDirectory::invariants() const {
    for (const auto& [partition, log] : x_state->logs) {
        CHECK(log->partition() == partition);
        log->invariants();
    }
}

}  // namespace millrace::broker::log
