#include "broker/log/directory/directory_home.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/format/checkpoints.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

DirectoryHome::DirectoryHome(runtime::Runtime& runtime, LogDirectoryOptions options, Logs logs)
    : x_runtime(runtime),
      x_options(std::move(options)),
      x_logs(std::move(logs)),
      x_threads(DiskThreads::make(runtime.disk)),
      x_space(runtime, x_threads.reads, x_options.path),
      x_checkpoints(runtime, runtime.disk.new_lane_in(x_threads.background), x_options.path,
                    {.logs = x_logs.all,
                     .is_working = [this] { return is_working(); },
                     .on_failure = [this](const Error& error) { go_offline(error); },
                     .acknowledges_unsynced = x_options.acknowledges_unsynced}) {}

Status DirectoryHome::open() {
    auto& [loop, network, files, disk] = x_runtime;
    TRY(files.make_durable_directories(x_options.path));
    auto lock = files.lock(path_of(kLockFile));
    if (!lock && lock.error().code == Errc::busy) {
        return fail(Errc::busy, fmt::format("another broker uses log directory {}: {}",
                                            x_options.path, lock.error().message));
    }
    x_lock = TRY(std::move(lock));
    if (auto* volumes = dynamic_cast<runtime::Volumes*>(&files)) {
        x_volume = TRY(volumes->open_volume(x_options.path));
    }
    x_syncs = std::make_shared<SyncQueue>(loop, files, disk, x_volume, x_options.sync_times,
                                          x_threads.syncs);
    x_reads = std::make_shared<ReadQueue>(loop, disk, x_threads.reads);
    x_writer = std::make_shared<FileWriter>(
        loop, files, disk,
        FileWriter::Options{x_threads, x_options.open_files_max, x_options.directories});
    x_remover = std::make_shared<Remover>(loop, files, disk, disk.new_lane_in(x_threads.background),
                                          *x_reads);
    if (x_options.journal.is_enabled && !x_options.acknowledges_unsynced) {
        x_options.journal.staged_bytes_max /= x_options.directories;
        x_journal =
            std::make_shared<journal::Journal>(x_runtime, x_options.path, x_options.journal,
                                               x_options.sync_times, log_context().on_failure);
    }
    return {};
}

std::string DirectoryHome::path_of(std::string_view name) const {
    return runtime::join_path(x_options.path, name);
}

std::size_t DirectoryHome::thread_count() const {
    constexpr std::int32_t kRecoveryThreadsMax = 64;
    return static_cast<std::size_t>(std::clamp(x_options.recovery_threads, 1, kRecoveryThreadsMax));
}

LogContext DirectoryHome::log_context() {
    const auto save = [this](runtime::Task then) {
        if (then) {
            x_checkpoints.save_recovery_points(std::move(then));
        } else {
            x_checkpoints.save_paced(kRecoveryPointFile, x_logs.count());
        }
    };
    return {.loop = x_runtime.loop,
            .files = x_runtime.files,
            .disk = x_runtime.disk,
            .remover = *x_remover,
            .syncs = *x_syncs,
            .writer = *x_writer,
            .reads = *x_reads,
            .on_failure = while_alive([this](const Error& error) { go_offline(error); }),
            .save_recovery_points = while_alive(save),
            .threads = x_threads,
            .journal = x_journal,
            .direct_write_bytes = x_options.direct_write_bytes};
}

Status DirectoryHome::check_online() const {
    if (x_is_offline) {
        return fail(Errc::io_error, fmt::format("log directory {} is offline", x_options.path));
    }
    return {};
}

void DirectoryHome::go_offline(const Error& error) {
    if (std::exchange(x_is_offline, true)) {
        return;
    }
    log_error("log", "log directory {} goes offline: {}", x_options.path, error.to_string());
    for (PartitionLog* log : x_logs.all()) {
        log->take_offline(error);
    }
    if (x_journal) {
        x_journal->abandon(error);
    }
    if (x_remover) {
        x_remover->stop();
    }
    if (x_options.on_offline) {
        x_options.on_offline(error);
    }
}

Status DirectoryHome::offline_on_error(Status status) {
    if (!status) {
        go_offline(status.error());
    }
    return status;
}

void DirectoryHome::close() {
    x_is_closed = true;
    if (x_remover) {
        x_remover->stop();
    }
}

void DirectoryHome::later(Duration delay, std::function<void()> work) {
    x_runtime.loop.run_after(delay, while_alive([this, work = std::move(work)] {
                                 if (is_working()) {
                                     work();
                                 }
                             }));
}

void DirectoryHome::every(std::int64_t delay_ms, std::int64_t interval_ms,
                          std::function<void()> work) {
    later(std::chrono::milliseconds(delay_ms), [this, interval_ms, work = std::move(work)] {
        work();
        if (interval_ms > 0) {  // else once, as Kafka's scheduler
            every(interval_ms, interval_ms, work);
        }
    });
}

void DirectoryHome::remove_later(const std::string& path, std::int64_t delay_ms) {
    later(std::chrono::milliseconds(delay_ms), [this, path] { x_remover->remove_tree(path); });
}

}  // namespace millrace::broker::log
