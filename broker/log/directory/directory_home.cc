#include "broker/log/directory/directory_home.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/events/event.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/partition/local_part.h"
#include "broker/log/partition/log_parts.h"

namespace millrace::broker::log {

namespace {

constexpr events::Kind kDirectoryOffline{"directory_offline", "log", LogLevel::error,
                                         events::Weight::audit};

}  // namespace

DirectoryHome::DirectoryHome(runtime::Runtime& runtime, LogDirectoryOptions options, Logs logs)
    : x_runtime(runtime),
      x_options(std::move(options)),
      x_logs(std::move(logs)),
      x_threads(DiskThreads::make(runtime.disk)),
      x_space(runtime, x_threads.reads, x_options.path,
              {.is_working = [this] { return is_working(); },
               .unwritten_bytes = [this] { return x_writer->budget()->unwritten(); },
               .unreplicated_bytes = [this] { return unreplicated_bytes(); },
               .on_level = [this](SpaceLevel before) { follow_space(before); }}),
      x_checkpoints(x_watched, runtime.disk.new_lane_in(x_threads.background), x_options.path,
                    {.logs = x_logs.all,
                     .is_working = [this] { return is_working(); },
                     .on_failure = [this](const Error& error) { go_offline(error); },
                     .acknowledges_unsynced = x_options.acknowledges_unsynced}) {}

Status DirectoryHome::open() {
    auto& [loop, network, files, disk] = x_runtime;
    TRY(files.make_durable_directories(x_options.path));
    auto lock = files.lock(path_of(kLockFile));
    // Kafka removes its lock file, and a full XFS creates none. This costs only a recovery.
    if (!lock && lock.error().code == Errc::disk_full &&
        files.rename(path_of(kCleanShutdownFile), path_of(kLockFile))) {
        lock = files.lock(path_of(kLockFile));
    }
    if (!lock && lock.error().code == Errc::busy) {
        return fail(Errc::busy, fmt::format("another broker uses log directory {}: {}",
                                            x_options.path, lock.error().message));
    }
    x_lock = TRY(std::move(lock));
    if (auto* volumes = dynamic_cast<runtime::Volumes*>(&files)) {
        x_volume = TRY(volumes->open_volume(x_options.path));
    }
    x_syncs = std::make_shared<SyncQueue>(loop, files, x_watch, x_volume, x_options.sync_times,
                                          x_threads.syncs);
    x_reads = std::make_shared<ReadQueue>(loop, disk, x_threads.reads);
    x_writer =
        std::make_shared<FileWriter>(loop, files, x_watch,
                                     FileWriter::Options{x_threads, x_options.open_files_max,
                                                         x_options.directories, x_space.ledger()});
    x_remover = std::make_shared<Remover>(loop, files, disk, disk.new_lane_in(x_threads.background),
                                          *x_reads);
    if (x_options.journal.is_enabled && !x_options.acknowledges_unsynced) {
        x_options.journal.staged_bytes_max /= x_options.directories;
        const auto& ledger = x_space.ledger();
        journal::DiskRoom room{
            .check = [ledger](std::uint64_t bytes) { return SpaceClaim(ledger).ask(bytes); },
            .charge = std::bind_front(&SpaceLedger::charge, ledger),
            .note_stall = std::bind_front(&SpaceLedger::note_stall, ledger)};
        x_journal = std::make_shared<journal::Journal>(x_watched, x_options.path, x_options.journal,
                                                       std::move(room), x_options.sync_times,
                                                       log_context().on_failure);
    }
    x_space.set_reserve(x_options.reserve_bytes);
    x_space.open(x_volume);
    return {};
}

std::uint64_t DirectoryHome::unreplicated_bytes() const {
    std::uint64_t bytes = 0;
    for (const PartitionLog* log : x_logs.all()) {
        if (log->durability().has_followers()) {
            bytes += tail_from(*log, log->high_watermark()).bytes;
        }
    }
    return bytes;
}

void DirectoryHome::follow_space(SpaceLevel before) {
    const SpaceLevel level = x_space.figures().level;
    x_remover->set_urgent(level != SpaceLevel::ample);
    if (level > before) {
        x_writer->wake_waiters();  // appends that wait behind stalled writes are refused instead
        release_preallocation();
    }
}

// XFS allocates up to a file's size again, and counts that as used for minutes. A truncation to the
// present size gives it back.
void DirectoryHome::release_preallocation() {
    constexpr std::uint64_t kPreallocatedFrom = 256 << 10;
    const std::int64_t since = std::exchange(x_released_millis, x_runtime.loop.wall_now().millis);
    for (const PartitionLog* log : x_logs.all()) {
        for (const auto& [base_offset, segment] : log->parts().segments()) {
            if (segment->modified_millis() < since || segment->size() < kPreallocatedFrom ||
                !segment->log_file()->opened()) {
                continue;
            }
            FileQueue& queue = *log->parts().queue();
            (void)queue.run([file = segment->log_file()](runtime::FileSystem&) {
                const auto opened = file->opened();
                if (const auto size = opened ? opened->size().value_or(0) : 0; size > 0) {
                    (void)opened->truncate(size);
                }
                return Status{};
            });
            queue.after(while_alive([this](const Status&) { x_space.refresh([] {}); }));
        }
    }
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
            .events = x_options.events};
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
    x_options.events.emit_at_once(
        {kDirectoryOffline, events::of_cluster(),
         fmt::format("log directory {} goes offline: {}", x_options.path, error.to_string())});
    x_space.ledger()->stop_waiting();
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
    x_space.ledger()->stop_waiting();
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
    x_remover->after_delay(std::chrono::milliseconds(delay_ms),
                           while_alive([this, path] { x_remover->remove_tree(path); }));
}

}  // namespace millrace::broker::log
