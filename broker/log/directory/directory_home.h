// What the logs of one log directory share: its lock, threads, queues, journal and checkpoints, and
// whether it is still working.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "broker/journal/journal.h"
#include "broker/log/directory/checkpoint_writer.h"
#include "broker/log/directory/directory_options.h"
#include "broker/log/directory/directory_space.h"
#include "broker/log/files/disk_watch.h"
#include "broker/log/files/file_writer.h"
#include "broker/log/files/read_queue.h"
#include "broker/log/files/remover.h"
#include "broker/log/files/shared_owner.h"
#include "broker/log/files/sync_queue.h"

namespace millrace::broker::log {

class DirectoryHome : public SharedOwner {
 public:
    struct Logs {
        std::function<std::vector<PartitionLog*>()> all;  // with the future logs
        std::function<std::size_t()> count;               // without them
    };

    DirectoryHome(runtime::Runtime& runtime, LogDirectoryOptions options, Logs logs);

    // Takes the lock, and sets up the queues. Errors: busy (another process has the lock), io_error.
    Status open();
    void release_lock() { x_lock.reset(); }

    runtime::Runtime& runtime() const { return x_runtime; }
    const LogDirectoryOptions& options() const { return x_options; }
    void set_producer_id_expiration(std::int64_t ms) { x_options.producer_id_expiration_ms = ms; }
    std::string path_of(std::string_view name) const;
    std::size_t thread_count() const;  // that load or close the logs
    const DiskThreads& threads() const { return x_threads; }
    DirectorySpace& space() { return x_space; }
    Duration oldest_write_age() const { return x_watch.oldest_age(); }
    CheckpointWriter& checkpoints() { return x_checkpoints; }
    // These three exist after open.
    FileWriter& writer() const { return *x_writer; }
    SyncQueue& syncs() const { return *x_syncs; }
    LogContext log_context();
    // Each of these two may be null.
    const std::shared_ptr<runtime::Volume>& volume() const { return x_volume; }
    const std::shared_ptr<journal::Journal>& journal() const { return x_journal; }

    bool is_offline() const { return x_is_offline; }
    bool is_closed() const { return x_is_closed; }  // or about to be: no more work is begun
    bool is_working() const { return !x_is_offline && !x_is_closed; }
    Status check_online() const;
    // For a directory that could not be opened. Nobody is told.
    void set_offline() { x_is_offline = true; }
    void go_offline(const Error& error);
    Status offline_on_error(Status status);
    void close();

    // Runs work after the delay, unless the directory is closed or offline by then.
    void later(Duration delay, std::function<void()> work);
    void every(std::int64_t delay_ms, std::int64_t interval_ms, std::function<void()> work);
    // A directory that is left at the close is found again by the next start.
    void remove_later(const std::string& path, std::int64_t delay_ms);

    // Frees the blocks that the file system has allocated behind the ends of segments.
    void release_preallocation();

 private:
    std::uint64_t unreplicated_bytes() const;
    void follow_space(SpaceLevel before);

    runtime::Runtime& x_runtime;
    DiskWatch x_watch{x_runtime.loop, x_runtime.disk};
    // For the writes and syncs that appends and acknowledgements wait for.
    runtime::Runtime x_watched{x_runtime.loop, x_runtime.network, x_runtime.files, x_watch};
    LogDirectoryOptions x_options;
    Logs x_logs;
    DiskThreads x_threads;
    std::unique_ptr<runtime::FileLock> x_lock;
    std::shared_ptr<FileWriter> x_writer;
    std::shared_ptr<ReadQueue> x_reads;
    std::shared_ptr<runtime::Volume> x_volume;
    std::shared_ptr<SyncQueue> x_syncs;
    std::shared_ptr<journal::Journal> x_journal;
    DirectorySpace x_space;
    CheckpointWriter x_checkpoints;
    std::shared_ptr<Remover> x_remover;
    std::int64_t x_released_millis = x_runtime.loop.wall_now().millis;
    bool x_is_offline = false;
    bool x_is_closed = false;
};

}  // namespace millrace::broker::log
