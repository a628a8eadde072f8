// The syncs of all logs of one log directory. Each log has a thread of its own, so that a slow one
// delays no other. Very many logs share one sync of the volume.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/files/log_file.h"
#include "broker/log/files/shared_owner.h"
#include "lib/metrics/recent_latency.h"
#include "lib/runtime/disk_pool.h"
#include "lib/runtime/file_system.h"
#include "lib/runtime/volume.h"

namespace millrace::broker::log {

// What one log needs on the disk. Names are relative to the log's directory.
struct SyncWork {
    struct Replacement {
        std::string name;
        std::string text;
    };
    std::shared_ptr<FileQueue> queue;        // it is drained first
    std::uint64_t last_operation = 0;        // of the queue, which the sync must cover
    std::optional<Replacement> replacement;  // a small file that is replaced atomically
    std::vector<std::shared_ptr<LogFile>> files;
    std::vector<std::string> small_files;  // the log may have removed them meanwhile
    bool syncs_folder = false;
    bool syncs_parent = false;
    bool releases_pages = false;  // of the files, after a sync file by file

    // Both block. Errors: io_error, not_found; disk_full and busy (nothing is lost; try again).
    Status write() const;
    Status sync_each(runtime::FileSystem& file_system) const;
};

class SyncQueue : public SharedOwner {
 public:
    static constexpr std::size_t kLanes = 32;

    struct Request {
        SyncWork work;
        std::weak_ptr<void> owner;                // when it is gone the request is dropped
        std::function<void(const Status&)> then;  // on the loop, in a later turn
        runtime::Task on_written = nullptr;       // on the loop, as soon as the queue is drained
    };

    // The volume is null where there is none. It was opened before anything was written. times gets the time of each request.
    SyncQueue(runtime::Loop& loop, runtime::FileSystem& files, runtime::DiskPool& disk,
              std::shared_ptr<runtime::Volume> volume, runtime::RecentLatency* times = nullptr,
              runtime::ThreadGroup threads = runtime::ThreadGroup::shared);

    // The requests of one turn start together at its end. Each log has at most one request here,
    // which bounds the queue.
    void submit(Request request);
    // Calls then as soon as nothing runs or waits, which may be at once. One caller at a time.
    void when_idle(runtime::Task then);
    // Whether so many logs are better served by one sync of the volume.
    bool prefers_volume(std::size_t logs) const;

 private:
    struct Batch;
    void pump();
    void start(bool by_volume);
    void finish(const Batch& batch);

    runtime::Loop& x_loop;
    runtime::FileSystem& x_files;
    runtime::DiskPool& x_disk;
    std::shared_ptr<runtime::Volume> x_volume;
    runtime::RecentLatency* x_times;
    std::vector<runtime::DiskLane> x_free_lanes;
    std::deque<Request> x_waiting;
    bool x_is_pump_scheduled = false;
    bool x_volume_is_syncing = false;
    Status x_volume_status;  // a failure stays: the kernel reports it only once
    Instant x_volume_paused_until{};
    Duration x_request_time = 1ms;  // moving average, file by file
    runtime::Task x_on_idle;
};

}  // namespace millrace::broker::log
