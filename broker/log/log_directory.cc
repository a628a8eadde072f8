#include "broker/log/log_directory.h"

#include <fmt/format.h>

#include "broker/log/directory_state.h"
#include "broker/log/file_names.h"
#include "lib/base/check.h"
#include "lib/base/log.h"
#include "lib/kafka/topic_name.h"
#include "lib/runtime/count_down.h"
#include "lib/runtime/parallel_for.h"

namespace millrace::broker::log {

namespace {

constexpr std::int64_t kFlushCheckMs = 1000;

// A directory of that name that was not loaded has been put here since the start. Its records are
// kept under the stray name. Returns whether that has happened.
Result<bool> make_log_folder(runtime::FileSystem& files, const std::string& folder,
                             const std::string& stray) {
    const bool is_taken = TRY(files.is_present(folder)) && !TRY(files.list(folder)).empty();
    if (is_taken) {
        TRY(files.rename(folder, stray));
    }
    TRY(files.make_directories(folder));
    return is_taken;
}

}  // namespace

LogDirectory::State::State(runtime::Runtime& on, LogDirectoryOptions with)
    : runtime(on),
      options(std::move(with)),
      threads(DiskThreads::make(on.disk)),
      space(on, threads.reads, options.path),
      checkpoints(on, on.disk.new_lane_in(threads.background), options.path,
                  {.logs = [this] { return logs_and_futures(); },
                   .is_working = [this] { return !closed && !offline; },
                   .on_failure = [this](const Error& error) { go_offline(error); },
                   .acknowledges_unsynced = options.acknowledges_unsynced}),
      retention(on.loop, options, logs, [this] { return !closed && !offline; }) {}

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

LogContext LogDirectory::State::log_context() {
    return {runtime.loop,
            runtime.files,
            runtime.disk,
            removal_lane,
            *syncs,
            *writer,
            *reads,
            [weak = self](const Error& error) {
                if (const auto alive = weak.lock()) {
                    alive->go_offline(error);
                }
            },
            [weak = self](runtime::Task then) {
                const auto alive = weak.lock();
                if (alive && then) {
                    alive->checkpoints.save_recovery_points(std::move(then));
                } else if (alive) {
                    // Nobody waits for it.
                    alive->checkpoints.save_recovery_points_paced(alive->logs.size());
                }
            },
            nullptr,
            threads,
            journal};
}

void LogDirectory::State::go_offline(const Error& error) {
    if (std::exchange(offline, true)) {
        return;
    }
    log_error("log", "log directory {} goes offline: {}", options.path, error.to_string());
    for (PartitionLog* log : logs_and_futures()) {
        log->take_offline(error);
    }
    if (journal) {
        journal->abandon(error);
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

void LogDirectory::State::track(PartitionLog& log,
                                std::function<void(State&, const Status&)> then) {
    log.after_queued([weak = self, ticket = changes.begin(log.partition()),
                      then = std::move(then)](const Status& status) {
        if (const auto alive = weak.lock()) {
            then(*alive, alive->offline_on_error(status));
            alive->changes.end(ticket);
        }
    });
}

Result<PartitionLog*> LogDirectory::State::create(Logs& into, const TopicPartition& partition,
                                                  const std::string& name,
                                                  std::optional<kafka::Uuid> topic_id) {
    const std::string folder = path_of(name);
    const std::string stray =
        path_of(stray_folder_name(partition, kafka::Uuid::make(runtime.loop.random())));
    const auto was_taken = std::make_shared<bool>(false);
    const auto make_folder = [&](FileQueue& queue) {
        if (changes.contains(partition)) {  // an earlier log may still have the name
            changes.after(partition,
                          [this, release = queue.hold()]() mutable { release(check_online()); });
        }
        return queue.run([folder, stray, was_taken](runtime::FileSystem& files) -> Status {
            *was_taken = TRY(make_log_folder(files, folder, stray));
            return {};
        });
    };
    LogContext context = log_context();
    context.has_stale_checkpoints = checkpoints.may_describe_earlier_log(partition);
    auto log = TRY(PartitionLog::create(std::move(context), partition, folder,
                                        options.config_of(partition.topic), make_folder));
    if (topic_id) {
        TRY(log->set_topic_id(*topic_id));
    }
    if (&into == &futures) {  // a move is found again after a crash by this directory alone
        TRY(log->sync_folder_name());
    }
    track(*log, [partition, folder, stray, was_taken](State& at, const Status& status) {
        if (!status) {
            return;
        }
        at.uncreated.erase(partition);
        if (*was_taken) {
            log_warning("log",
                        "{} was put there while the broker ran, and is set aside as {}; copy logs "
                        "only into a broker that is stopped",
                        folder, stray);
            at.space.add_stray(stray);
        }
    });
    checkpoints.log_created(partition);
    return (into[partition] = std::move(log)).get();
}

Status LogDirectory::State::remove(Logs& from, const TopicPartition& partition,
                                   std::optional<std::string> stray_reason) {
    const auto entry = from.extract(partition);
    if (entry.empty()) {
        return fail(Errc::not_found, partition.to_string() + " is not here");
    }
    PartitionLog& log = *entry.mapped();
    const kafka::Uuid id = kafka::Uuid::make(runtime.loop.random());
    const std::string path = path_of(stray_reason ? stray_folder_name(entry.key(), id)
                                                  : deleted_folder_name(entry.key(), id));
    checkpoints.log_leaving(log);
    log.discard();
    TRY(log.rename_folder(path));
    if (stray_reason) {
        log_warning("log",
                    "{}: {}; its log (offsets {} to {}) is set aside as {}. Remove that directory "
                    "when its records are not needed",
                    entry.key().to_string(), *stray_reason, log.log_start_offset(),
                    log.log_end_offset(), path);
    }
    const bool is_future = &from == &futures;
    if (is_future) {  // one that outlived its current log in a crash would be promoted
        leaving_futures.insert(entry.key());
        TRY(log.sync_folder_name());
    }
    track(log, [partition = entry.key(), path, is_future, is_stray = stray_reason.has_value(),
                delay_ms = log.config().file_delete_delay_ms](State& at, const Status& status) {
        at.checkpoints.log_removed(partition, at.logs.size());
        if (at.logs.contains(partition)) {
            at.checkpoints.log_created(partition);
        }
        if (status && is_future) {
            at.leaving_futures.erase(at.leaving_futures.find(partition));
        }
        if (status && is_stray) {
            at.space.add_stray(path);
        } else if (status) {
            at.remove_folder_later(path, delay_ms);
        }
    });
    return {};
}

void LogDirectory::State::save_recovery_points_when_grown() {
    std::uint64_t size = 0;
    for (const auto& [partition, log] : logs) {
        size += log->size_bytes();
    }
    size_at_checkpoint = std::min(size_at_checkpoint, size);
    if (size - size_at_checkpoint >= options.checkpoint_bytes) {
        size_at_checkpoint = size;
        checkpoints.save(std::array{kRecoveryPointFile});
    }
}

void LogDirectory::State::later(Duration delay, std::function<void(State&)> work) {
    runtime.loop.run_after(delay, [weak = self, work = std::move(work)] {
        const auto alive = weak.lock();
        if (alive && !alive->closed && !alive->offline) {
            work(*alive);
        }
    });
}

void LogDirectory::State::every(std::int64_t delay_ms, std::int64_t interval_ms,
                                std::function<void(State&)> work) {
    later(std::chrono::milliseconds(delay_ms), [interval_ms, work = std::move(work)](State& at) {
        work(at);
        if (interval_ms > 0) {  // else once, as Kafka's scheduler
            at.every(interval_ms, interval_ms, work);
        }
    });
}

// A folder that is left when the directory closes is found again at the next start.
void LogDirectory::State::remove_folder_later(const std::string& folder, std::int64_t delay_ms) {
    later(std::chrono::milliseconds(delay_ms), [folder](State& at) {
        const auto status = std::make_shared<Status>();
        at.runtime.disk.submit(
            at.removal_lane,
            [files = &at.runtime.files, folder, status] { *status = files->remove_tree(folder); },
            [weak = at.self, folder, status] {
                const auto alive = weak.lock();
                if (alive && !*status && status->error().code == Errc::busy) {
                    alive->remove_folder_later(folder, kFlushCheckMs);
                } else if (!*status) {
                    log_warning("log", "cannot remove {}: {}", folder, status->error().to_string());
                }
            });
    });
}

LogDirectory::LogDirectory(std::shared_ptr<State> state) : x_state(std::move(state)) {}

LogDirectory::~LogDirectory() {
    x_state->closed = true;
    if (x_state->journal) {
        x_state->journal->abandon({Errc::shutting_down, "the log directory is closed"});
    }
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
    state->syncs =
        std::make_shared<SyncQueue>(runtime.loop, runtime.files, runtime.disk, state->volume,
                                    state->options.sync_times, state->threads.syncs);
    state->reads = std::make_shared<ReadQueue>(runtime.loop, runtime.disk, state->threads.reads);
    state->writer = std::make_shared<FileWriter>(
        runtime.loop, runtime.files, runtime.disk,
        FileWriter::Options{state->threads, state->options.open_files_max,
                            state->options.directories});
    state->removal_lane = runtime.disk.new_lane_in(state->threads.background);
    if (state->options.journal.is_enabled && !state->options.acknowledges_unsynced) {
        state->options.journal.staged_bytes_max /= state->options.directories;
        state->journal = std::make_shared<journal::Journal>(
            runtime, state->options.path, state->options.journal, state->options.sync_times,
            state->log_context().on_failure);
    }
    TRY(state->load());
    state->space.open(state->volume);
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
const DiskThreads& LogDirectory::threads() const {
    return x_state->threads;
}
const MetaProperties& LogDirectory::meta() const {
    return x_state->meta;
}
bool LogDirectory::online() const {
    return !x_state->offline;
}
void LogDirectory::take_offline(const Error& why) {
    x_state->go_offline(why);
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

const SpaceFigures& LogDirectory::space() const {
    return x_state->space.figures();
}

journal::Figures LogDirectory::journal_figures() const {
    return x_state->journal ? x_state->journal->figures() : journal::Figures{};
}

std::uint64_t LogDirectory::unwritten_bytes() const {
    return x_state->writer->budget()->unwritten;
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
                    fmt::format("{} is not a valid partition number", partition.partition));
    }
    if (state.logs.contains(partition)) {
        return fail(Errc::already_exists, partition.to_string() + " is there already");
    }
    TRY(state.check_online());
    state.uncreated.insert(partition);
    return state.create(state.logs, partition, partition.to_string(), topic_id);
}

bool LogDirectory::is_uncreated(const TopicPartition& partition) const {
    const State& state = *x_state;
    if (!state.offline || !state.uncreated.contains(partition)) {
        return false;
    }
    const auto log = state.logs.find(partition);
    return log != state.logs.end() && log->second->log_end_offset() == 0;
}

void LogDirectory::forget_uncreated(const TopicPartition& partition) {
    CHECK(is_uncreated(partition));
    x_state->logs.at(partition)->discard();
    x_state->logs.erase(partition);
}

Status LogDirectory::remove(const TopicPartition& partition,
                            std::optional<std::string> stray_reason) {
    return x_state->remove(x_state->logs, partition, std::move(stray_reason));
}

bool LogDirectory::is_changing(const TopicPartition& partition) const {
    return x_state->changes.contains(partition);
}

void LogDirectory::after_changes(const TopicPartition& partition, runtime::Task then) {
    x_state->changes.after(partition, std::move(then));
}

void LogDirectory::run_after(Duration delay, std::function<void()> work) {
    x_state->later(delay, [work = std::move(work)](State&) { work(); });
}

bool LogDirectory::knows_assignment() const {
    return x_state->options.knows_assignment();
}

bool LogDirectory::is_assigned(const PartitionLog& log) const {
    return knows_assignment() && x_state->options.is_assigned(log);
}

std::size_t LogDirectory::unassigned_count() const {
    return x_state->retention.unassigned_count();
}

void LogDirectory::check_retention() {
    x_state->retention.check();
}

void LogDirectory::save_checkpoints(runtime::Task then) {
    x_state->checkpoints.save_all_soon();
    x_state->checkpoints.save_recovery_points(std::move(then));
}

void LogDirectory::save_compaction() {
    if (!x_state->offline && !x_state->closed) {
        x_state->checkpoints.save(std::array{kCleanerFile});
    }
}

void LogDirectory::start() {
    State& state = *x_state;
    const LogDirectoryOptions& options = state.options;
    for (const std::string& folder : std::exchange(state.folders_to_remove, {})) {
        state.remove_folder_later(folder, options.initial_task_delay_ms);
    }
    state.every(options.initial_task_delay_ms, options.retention_check_ms,
                [](State& at) { at.retention.check(); });
    state.every(options.initial_task_delay_ms, options.checkpoint_ms, [](State& at) {
        at.checkpoints.save(std::array{kRecoveryPointFile, kLogStartFile});
    });
    state.every(
        options.high_watermark_checkpoint_ms, options.high_watermark_checkpoint_ms,
        [](State& at) { at.checkpoints.save(std::array{kSuspectFile, kHighWatermarkFile}); });
    state.every(kFlushCheckMs, kFlushCheckMs, [](State& at) {
        for (const auto& [partition, log] : at.logs) {
            log->flush_when_due();
            at.remote_topics.check(*log);
        }
        at.save_recovery_points_when_grown();
        at.retention.resume();
    });
    const std::int64_t idle_ms = to_millis(FileWriter::kIdleTime);
    state.every(idle_ms, idle_ms, [](State& at) { at.writer->close_idle_files(); });
}

Status LogDirectory::write_checkpoints() {
    return x_state->checkpoints.write_all();
}

Status LogDirectory::State::close() {
    TRY(check_online());
    const std::vector<PartitionLog*> all = logs_and_futures();
    const auto changed =
        static_cast<std::size_t>(std::ranges::count(all, false, &PartitionLog::is_as_found));
    const bool by_volume = syncs->prefers_volume(changed);
    const auto close_one = [&](std::size_t index, std::size_t /*thread*/) {
        return all[index]->close(by_volume ? SyncBy::caller : SyncBy::log);
    };
    TRY(runtime::parallel_for(all.size(), std::min(thread_count(), changed), close_one,
                              [](std::size_t /*done*/) {}));
    TRY(checkpoints.write_all(by_volume ? volume.get() : nullptr));
    if (journal) {
        TRY(journal->remove());
    }
    TRY(set_unsynced_mark(false));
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
    x_state->changes.when_idle(
        [state = x_state.get(), then = std::move(then)] { state->close_when_written(then); });
}

void LogDirectory::State::close_when_written(std::function<void(const Status&)> then) {
    // A truncation that came now could hold a queue that the close has to drain.
    for (PartitionLog* log : logs_and_futures()) {
        log->cancel_truncation();
        log->set_paused(true);
    }
    checkpoints.when_idle([weak = self, then = std::move(then)] {
        if (const auto alive = weak.lock()) {
            alive->writer->when_idle([state = alive.get(), then] {
                runtime::Task close = [state, then] {
                    state->syncs->when_idle([state, then] { then(state->close()); });
                };
                state->journal ? state->journal->stop(std::move(close)) : close();
            });
        }
    });
}

void refresh_space(std::span<LogDirectory* const> directories, runtime::Task then) {
    runtime::CountDown measurements;
    for (LogDirectory* directory : directories) {
        if (directory->online()) {
            directory->x_state->space.refresh(measurements.add());
        }
    }
    std::move(measurements).wait(std::move(then));
}

void LogDirectory::invariants() const {
    for (const auto& [partition, log] : x_state->logs) {
        CHECK(log->partition() == partition);
        log->invariants();
    }
    if (x_state->journal) {
        x_state->journal->invariants();
    }
}

}  // namespace millrace::broker::log
