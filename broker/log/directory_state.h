// What the parts of a log directory share. Included by log_directory.cc, directory_load.cc and future_logs.cc only.
#pragma once

#include <deque>

#include "broker/log/log_directory.h"
#include "broker/log/open_files.h"
#include "broker/log/sync_queue.h"

namespace millrace::broker::log {

struct LogDirectory::State {
    using Logs = std::map<TopicPartition, std::unique_ptr<PartitionLog>>;
    struct Folder;  // of a log, found at the start

    State(runtime::Runtime& on, LogDirectoryOptions with) : runtime(on), options(std::move(with)) {}

    runtime::Runtime& runtime;
    LogDirectoryOptions options;
    std::weak_ptr<State> self;
    std::unique_ptr<runtime::FileLock> lock;
    MetaProperties meta;
    std::deque<OpenFiles> open_files;         // one for each recovery thread; a log keeps its own
    std::shared_ptr<runtime::Volume> volume;  // may be null
    std::shared_ptr<SyncQueue> syncs;
    runtime::DiskLane checkpoint_lane{};
    runtime::DiskLane removal_lane{};
    Logs logs;
    Logs futures;
    std::vector<std::string> folders_to_remove;  // …-delete, found at the start
    // By file name, to write only what changed.
    std::map<std::string, std::string> last_checkpoints;
    std::vector<runtime::Task> cuts;                // wait for the recovery points to be durable
    bool saves_checkpoints = false;                 // at the end of this turn
    std::uint64_t size_at_checkpoint = UINT64_MAX;  // bytes of all logs; the least since then
    bool clean = false;
    bool offline = false;
    bool closed = false;  // or about to be: no more work is begun

    std::string path_of(std::string_view name) const {
        return runtime::join_path(options.path, name);
    }
    std::string deleted_path_of(const TopicPartition& partition);
    std::vector<PartitionLog*> logs_and_futures() const;
    LogContext log_context(OpenFiles& descriptors);

    Status load();
    Status read_meta();
    Status take_clean_marker();
    std::vector<Folder> find_folders(const std::vector<runtime::DirectoryEntry>& entries);
    Status open_logs(std::vector<Folder>& folders);
    void find_suspects(const OffsetCheckpoint& watermarks);

    Status create(Logs& into, const TopicPartition& partition, const std::string& name,
                  std::optional<kafka::Uuid> topic_id);
    Status remove(Logs& from, const TopicPartition& partition);
    Status sync_entries() { return offline_on_error(runtime.files.sync_directory(options.path)); }
    Status check_online() const;
    Status offline_on_error(Status status);
    void go_offline(const Error& error);
    void remove_folder_later(const std::string& folder, std::int64_t delay_ms);
    void every(std::int64_t delay_ms, std::int64_t interval_ms, std::function<void(State&)> work);
    void retain(const TopicPartition& from);
    std::string checkpoint(std::string_view name) const;  // the text of that file
    void save_checkpoints(std::span<const std::string_view> names);
    void save_checkpoints_soon();
    Status write_checkpoints();
    void save_recovery_points(runtime::Task then);
    void save_recovery_points_when_grown();
    Status close();
};

}  // namespace millrace::broker::log
