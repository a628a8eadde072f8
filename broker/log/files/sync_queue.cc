#include "broker/log/files/sync_queue.h"

namespace millrace::broker::log {

namespace {

// A sync of the volume also waits for what other programs have written. The next one is expected to take as long as the last; that
// expectation falls to zero within this many times as long, so that a slow volume is tried again.
constexpr int kPauseFactor = 20;
constexpr int kAverageOver = 8;

Status write_temporary(runtime::FileSystem& files, const SyncWork& work) {
    return work.queue->in_folder([&](const std::string& folder) -> Status {
        const std::string path = runtime::join_path(folder, work.replacement->name);
        const auto file = TRY(files.open(path + ".tmp", runtime::OpenMode::truncate));
        return file->write_at(0, as_bytes(work.replacement->text));
    });
}

Status rename_temporary(runtime::FileSystem& files, const SyncWork& work) {
    return work.queue->in_folder([&](const std::string& folder) {
        const std::string path = runtime::join_path(folder, work.replacement->name);
        return files.rename(path + ".tmp", path);
    });
}

Status sync_small_file(runtime::FileSystem& files, const std::string& path) {
    return as_failed_sync(TRY(files.open(path, runtime::OpenMode::read_write))->sync_data());
}

}  // namespace

// Operations that were queued after the sync was asked for may have to wait.
Status SyncWork::write() const {
    const Status drained = queue->drain();
    const bool waits = !drained && drained.error().code == Errc::busy;
    return waits && queue->progress().done >= last_operation ? Status{} : drained;
}

Status SyncWork::sync_each(runtime::FileSystem& file_system) const {
    if (replacement) {
        TRY(queue->in_folder([&](const std::string& folder) {
            return file_system.replace_file(runtime::join_path(folder, replacement->name),
                                            as_bytes(replacement->text));
        }));
    }
    for (const auto& file : files) {
        TRY(as_failed_sync(file->sync_written()));
        if (releases_pages) {
            file->release_old_pages();
        }
    }
    return queue->in_folder([&](const std::string& folder) -> Status {
        for (const std::string& name : small_files) {
            TRY(ignore_missing(sync_small_file(file_system, runtime::join_path(folder, name))));
        }
        if (syncs_folder) {
            TRY(as_failed_sync(file_system.sync_directory(folder)));
        }
        return syncs_parent ? as_failed_sync(file_system.sync_directory(runtime::parent_of(folder)))
                            : Status{};
    });
}

// One request, or all that share a sync of the volume. Only the pool touches it until it is done.
struct SyncQueue::Batch {
    struct Entry {
        Request request;
        Status status;  // its own: the folder of a deleted log is missing, and the others are fine
    };
    std::vector<Entry> entries;
    std::shared_ptr<runtime::Volume> volume;  // null: file by file
    Status volume_status;
    runtime::DiskLane lane{};
    Instant begun{};

    void run(runtime::Loop& loop, runtime::FileSystem& files) {
        if (!volume_status) {
            return;
        }
        for (auto& [request, status] : entries) {
            status = request.work.write();
            if (request.on_written) {
                loop.post(std::move(request.on_written));
            }
        }
        if (volume) {
            volume_status = as_failed_sync(run_by_volume(files));
        } else if (auto& [request, status] = entries.front(); !request.owner.expired() && status) {
            status = request.work.sync_each(files);
        }
    }

    Status run_by_volume(runtime::FileSystem& files) {
        for (auto& [request, status] : entries) {
            if (request.work.replacement && !request.owner.expired() && status) {
                status = write_temporary(files, request.work);
            }
            for (const auto& file : request.work.files) {
                file->note_sync();
            }
        }
        TRY(volume->sync());
        bool has_renamed = false;
        for (auto& [request, status] : entries) {
            if (request.work.replacement && !request.owner.expired() && status) {
                status = rename_temporary(files, request.work);
                has_renamed = true;
            }
        }
        return has_renamed ? volume->sync() : Status{};
    }
};

SyncQueue::SyncQueue(runtime::Loop& loop, runtime::FileSystem& files, runtime::DiskPool& disk,
                     std::shared_ptr<runtime::Volume> volume, runtime::RecentLatency* times,
                     runtime::ThreadGroup threads)
    : x_loop(loop), x_files(files), x_disk(disk), x_volume(std::move(volume)), x_times(times) {
    for (std::size_t i = 0; i < kLanes; ++i) {
        x_free_lanes.push_back(disk.new_lane_in(threads));
    }
}

void SyncQueue::submit(Request request) {
    x_waiting.push_back(std::move(request));
    if (!std::exchange(x_is_pump_scheduled, true)) {
        x_loop.at_turn_end(while_alive([this] {
            x_is_pump_scheduled = false;
            pump();
        }));
    }
}

void SyncQueue::when_idle(runtime::Task then) {
    x_on_idle = std::move(then);
    pump();
}

bool SyncQueue::prefers_volume(std::size_t logs) const {
    const auto threshold = x_volume ? x_volume->sync_threshold() : std::nullopt;
    return threshold && logs >= *threshold;
}

void SyncQueue::pump() {
    if (x_waiting.empty() && x_free_lanes.size() == kLanes && x_on_idle) {
        std::exchange(x_on_idle, nullptr)();
        return;
    }
    const std::size_t logs = kLanes - x_free_lanes.size() + x_waiting.size();
    const Duration by_files = x_request_time * static_cast<std::int64_t>(logs / kLanes);
    const Duration by_volume = (x_volume_paused_until - x_loop.now()) / kPauseFactor;
    const bool takes_volume = prefers_volume(logs) && by_volume <= by_files;
    while (!x_waiting.empty() && !x_free_lanes.empty() && !(takes_volume && x_volume_is_syncing)) {
        start(takes_volume);
    }
}

void SyncQueue::start(bool by_volume) {
    auto batch = std::make_shared<Batch>();
    for (std::size_t left = by_volume ? x_waiting.size() : 1; left > 0; --left) {
        batch->entries.push_back({std::move(x_waiting.front()), {}});
        x_waiting.pop_front();
    }
    batch->volume = by_volume ? x_volume : nullptr;
    batch->volume_status = x_volume_status;
    batch->begun = x_loop.now();
    batch->lane = x_free_lanes.back();
    x_free_lanes.pop_back();
    x_volume_is_syncing |= by_volume;
    x_disk.submit(
        batch->lane, [batch, loop = &x_loop, files = &x_files] { batch->run(*loop, *files); },
        while_alive([this, batch] { finish(*batch); }));
}

void SyncQueue::finish(const Batch& batch) {
    const Instant now = x_loop.now();
    const Duration took = now - batch.begun;
    if (batch.volume) {
        x_volume_status = batch.volume_status;
        x_volume_paused_until = now + took * kPauseFactor;
    } else {
        x_request_time += (took - x_request_time) / kAverageOver;
    }
    // The batch still counts as running, so that what these calls submit is collected.
    for (const auto& [request, status] : batch.entries) {
        if (x_times != nullptr) {
            x_times->add(took, now);
        }
        if (const auto owner = request.owner.lock()) {
            request.then(batch.volume_status ? status : batch.volume_status);
        }
    }
    x_volume_is_syncing &= batch.volume == nullptr;
    x_free_lanes.push_back(batch.lane);
    pump();
}

}  // namespace millrace::broker::log
