// Where a log lives: its names, its settings, and the services of its log directory.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "broker/events/event.h"
#include "broker/log/files/disk_threads.h"
#include "broker/log/files/shared_owner.h"
#include "broker/log/format/log_config.h"
#include "lib/base/result.h"
#include "lib/kafka/uuid.h"
#include "lib/runtime/disk_pool.h"
#include "lib/runtime/file_system.h"
#include "lib/runtime/loop.h"

namespace millrace::broker::journal {
class Journal;
}

namespace millrace::broker::log {

class FileQueue;
class FileWriter;
class ReadQueue;
class Remover;
class SyncQueue;

// What a log is built on. The references outlive it.
struct LogContext {
    runtime::Loop& loop;
    runtime::FileSystem& files;
    runtime::DiskPool& disk;
    Remover& remover;
    SyncQueue& syncs;
    FileWriter& writer;
    ReadQueue& reads;
    // Told once, on the loop, when a write or a sync failed: the log takes no more appends then.
    std::function<void(const Error&)> on_failure;
    // Writes the recovery points of the log directory and calls then, on the loop, when they are durable. None: nobody keeps them.
    std::function<void(runtime::Task then)> save_recovery_points = nullptr;
    // Records on the disk that a log is suspect. Blocks, and may be called by any thread that loads
    // a log. If it is null, nothing is recorded.
    std::function<Status(const TopicPartition&)> save_suspect = nullptr;
    DiskThreads threads = {};
    std::shared_ptr<journal::Journal> journal = nullptr;  // null if it is switched off
    bool has_stale_checkpoints = false;  // they may still describe an earlier log of this name
    events::Sink events = {};
};

class LogHome : public SharedOwner {
 public:
    LogHome(LogContext context, TopicPartition partition, std::string directory,
            const LogConfig& config);

    const LogContext& context() const { return x_context; }
    runtime::Loop& loop() const { return x_context.loop; }
    std::int64_t now_millis() const { return x_context.loop.wall_now().millis; }
    const TopicPartition& partition() const { return x_partition; }
    const std::string& directory() const { return x_directory; }
    std::string path_of(std::string_view name) const;
    const LogConfig& config() const { return x_config; }
    const std::optional<kafka::Uuid>& topic_id() const { return x_topic_id; }
    // Every change to the files of the log goes through it.
    const std::shared_ptr<FileQueue>& queue() const { return x_queue; }

    void set_config(const LogConfig& config);
    void note_topic_id(const kafka::Uuid& id) { x_topic_id = id; }

 protected:
    Status queue_rename(const std::string& directory);

 private:
    LogContext x_context;
    TopicPartition x_partition;
    std::string x_directory;
    LogConfig x_config;
    std::optional<kafka::Uuid> x_topic_id;
    std::shared_ptr<FileQueue> x_queue;
};

}  // namespace millrace::broker::log
