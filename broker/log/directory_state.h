// What the parts of a log directory share. Included by log_directory.cc, directory_load.cc and future_logs.cc only.
#pragma once

#include <set>

#include "broker/journal/journal.h"
#include "broker/log/checkpoint_writer.h"
#include "broker/log/file_writer.h"
#include "broker/log/folder_changes.h"
#include "broker/log/log_directory.h"
#include "broker/log/read_queue.h"
#include "broker/log/remote_topics.h"
#include "broker/log/retention_checks.h"
#include "broker/log/sync_queue.h"

namespace millrace::broker::log {

struct LogDirectory::State {
    using Logs = std::map<TopicPartition, std::unique_ptr<PartitionLog>>;
    struct Folder;       // of a log, found at the start
    struct Replacement;  // of a log by its future log

    State(runtime::Runtime& on, LogDirectoryOptions with);

    runtime::Runtime& runtime;
    LogDirectoryOptions options;
    DiskThreads threads;
    std::weak_ptr<State> self;
    std::unique_ptr<runtime::FileLock> lock;
    MetaProperties meta;
    std::shared_ptr<FileWriter> writer;
    std::shared_ptr<ReadQueue> reads;
    std::shared_ptr<runtime::Volume> volume;  // may be null
    std::shared_ptr<SyncQueue> syncs;
    std::shared_ptr<journal::Journal> journal;  // null if it is switched off
    DirectorySpace space;
    CheckpointWriter checkpoints;
    runtime::DiskLane removal_lane{};
    Logs logs;
    Logs futures;
    std::vector<std::string> folders_to_remove;  // …-delete, found at the start
    FolderChanges changes;
    std::set<TopicPartition> uncreated;             // logs whose creation has not been completed
    std::multiset<TopicPartition> leaving_futures;  // their removal is not durable yet
    RetentionChecks retention;
    RemoteTopics remote_topics;
    std::uint64_t size_at_checkpoint = UINT64_MAX;  // bytes of all logs; the least since then
    bool clean = false;
    bool has_unsynced_mark = false;  // kUnsyncedMarkFile exists
    bool offline = false;
    bool closed = false;  // or about to be: no more work is begun

    std::string path_of(std::string_view name) const {
        return runtime::join_path(options.path, name);
    }
    std::string deleted_path_of(const TopicPartition& partition);
    std::vector<PartitionLog*> logs_and_futures() const;
    LogContext log_context();
    std::size_t thread_count() const;  // that load or close the logs

    Status load();
    Status load_logs();
    Status set_unsynced_mark(bool is_wanted);
    Status read_meta();
    Status take_clean_marker(const std::vector<runtime::DirectoryEntry>& entries);
    std::vector<Folder> find_folders(const std::vector<runtime::DirectoryEntry>& entries);
    Status find_recovery_point(Folder& folder, const std::optional<OffsetCheckpoint>& points,
                               std::int64_t checkpoint_millis);
    Status find_strays();
    Status open_logs(std::vector<Folder>& folders);
    Status find_suspects(const OffsetCheckpoint& watermarks);

    // These two queue their changes to the files.
    Result<PartitionLog*> create(Logs& into, const TopicPartition& partition,
                                 const std::string& name, std::optional<kafka::Uuid> topic_id);
    Status remove(Logs& from, const TopicPartition& partition,
                  std::optional<std::string> stray_reason = std::nullopt);
    // Calls then when the log's queued changes have been made, or have taken the directory offline.
    // Until then they count in `changes`.
    void track(PartitionLog& log, std::function<void(State&, const Status&)> then);
    void rename_durably(PartitionLog& log, const std::string& folder,
                        std::function<void(State&, const Status&)> then);
    Status check_online() const;
    Status offline_on_error(Status status);
    void go_offline(const Error& error);
    void remove_folder_later(const std::string& folder, std::int64_t delay_ms);
    void every(std::int64_t delay_ms, std::int64_t interval_ms, std::function<void(State&)> work);
    // Runs work after the delay, unless the directory is closed or offline by then.
    void later(Duration delay, std::function<void(State&)> work);
    void save_recovery_points_when_grown();
    void close_when_written(std::function<void(const Status&)> then);
    Status close();
};

}  // namespace millrace::broker::log
