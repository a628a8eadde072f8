// One entry of log.dirs: the lock, meta.properties, the checkpoints and every partition below it. Belongs to one loop, as its
// partitions do. A broker has one for each entry; a failed one goes offline with its partitions, and the others go on.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "broker/log/directory/directory_options.h"
#include "broker/log/directory/directory_space.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/partition/partition_log.h"
#include "lib/base/result.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::log {

class Scrub;

class LogDirectory {
 public:
    // Takes the lock, loads (and recovers) every partition. Blocks; runs before the loop serves.
    // Errors: busy (another process holds .lock), malformed, io_error, disk_full.
    static Result<std::unique_ptr<LogDirectory>> open(runtime::Runtime& runtime,
                                                      LogDirectoryOptions options);
    // Stands for an entry that cannot be opened: offline, without partitions.
    static std::unique_ptr<LogDirectory> offline_entry(runtime::Runtime& runtime,
                                                       LogDirectoryOptions options);
    ~LogDirectory();
    LogDirectory(const LogDirectory&) = delete;
    LogDirectory& operator=(const LogDirectory&) = delete;

    events::Sink sink() const;
    const std::string& path() const;
    const runtime::Runtime& runtime() const;
    const DiskThreads& threads() const;
    const MetaProperties& meta() const;
    // Writes meta.properties, unless it is offline. Errors: conflict when other ids are there, and those of the disk, which take
    // the directory offline.
    Status set_meta(std::int32_t broker_id, const std::string& cluster_id);

    bool online() const;
    // For an owner that has failed to write a file of its own here.
    void take_offline(const Error& why);
    bool was_clean() const;  // the previous owner closed it in order

    // How long producers are remembered that write nothing, ms.
    void set_producer_id_expiration(std::int64_t ms);

    // Null when it is not here.
    PartitionLog* find(const TopicPartition& partition);
    // Sorted by topic and partition.
    std::vector<PartitionLog*> all();
    std::size_t log_count() const;  // with future logs
    std::uint64_t size_bytes() const;
    // The bytes of all queued writes. The directory must be online.
    std::uint64_t unwritten_bytes() const;
    // The age of the oldest unfinished write or sync of a log, the journal or a checkpoint.
    Duration oldest_write_age() const;
    // Counts a stray directory that was made for one of its logs. It may be known already.
    void note_stray(std::string path);
    journal::Figures journal_figures() const;
    Scrub& scrub() const;
    // As last measured; see refresh_space.
    const SpaceFigures& space() const;
    const std::shared_ptr<SpaceLedger>& ledger() const;
    void set_reserve(std::int64_t bytes);

    // create and remove take effect at once, and queue their changes to the files. If those fail,
    // the directory goes offline. Errors: invalid_argument (not a topic name or a partition number;
    // both become a path), already_exists, io_error (the directory is offline).
    Result<PartitionLog*> create(const TopicPartition& partition,
                                 std::optional<kafka::Uuid> topic_id);
    // Renames the log's directory to …-delete, and removes it after file.delete.delay.ms. With a
    // reason it is renamed to …-stray instead, and stays until a person removes it. The log object
    // is gone when this returns. Errors: not_found.
    Status remove(const TopicPartition& partition,
                  std::optional<std::string> stray_reason = std::nullopt);
    // Whether such changes are queued for a partition. after_changes calls then when they are over.
    bool is_changing(const TopicPartition& partition) const;
    void after_changes(const TopicPartition& partition, runtime::Task then);
    // Whether the directory has gone offline before this log, which is still empty, was created.
    bool is_uncreated(const TopicPartition& partition) const;
    void forget_uncreated(const TopicPartition& partition);
    bool knows_assignment() const;
    // False also while it is unknown.
    bool is_assigned(const PartitionLog& log) const;
    // The number of logs that the cluster has not assigned to this broker.
    std::size_t unassigned_count() const;

    // Future logs (see Mover); find and all do not show them. Errors: io_error (the directory is
    // offline).
    PartitionLog* find_future(const TopicPartition& partition);
    std::vector<PartitionLog*> futures();
    Status create_future(const PartitionLog& current);
    // Nothing happens when there is none. Errc::busy means that the removal is not durable yet, so
    // the current log must not be deleted. With a reason it is set aside, as by remove.
    Status remove_future(const TopicPartition& partition,
                         std::optional<std::string> stray_reason = std::nullopt);
    // Makes it the current log; no directory has one.
    void promote_future(const TopicPartition& partition);
    // The future log has all records of the paused log in source, and has synced them. Renames both
    // and calls then. The object of the current log stays valid, and on success belongs to this
    // directory and is no longer paused. After an error one of the two directories is offline.
    void replace_with_future(const TopicPartition& partition, LogDirectory& source,
                             std::function<void(const Status&)> then);

    // The settings of all topics are known: starts the timers of retention, checkpoints and flush.ms.
    void start();
    // Applies retention to all logs now, and not only at the next interval.
    void check_retention();
    // Runs work after the delay, unless the directory is closed or offline by then.
    void run_after(Duration delay, std::function<void()> work);
    // Writes how far logs are compacted, soon.
    void save_compaction();
    // Calls then when the checkpoints are on the disk; never when the directory fails or is closed before.
    void save_checkpoints(runtime::Task then);
    // A file of the owner shows that records may be missing. Makes all logs suspect, and calls then when that is stored.
    // Until end_distrust says that the file is replaced, a crash would repeat this, so no log takes appends as a leader.
    void distrust(runtime::Task then);
    void end_distrust();
    // Writes the checkpoints now. Blocks shortly.
    Status write_checkpoints();
    // Flushes and closes every log, writes checkpoints and the clean shutdown marker, then gives the lock back. Blocks. An
    // offline one is left as it is. Nothing may be in flight on the disk pool, and the journal must not be growing.
    Status close();
    // Waits for the syncs and checkpoints in flight, then closes.
    void close_when_idle(std::function<void(const Status&)> then);

    void invariants() const;

 private:
    friend void refresh_space(std::span<LogDirectory* const> directories, runtime::Task then);
    class State;
    explicit LogDirectory(std::shared_ptr<State> state);
    std::shared_ptr<State> x_state;  // shared with timers, which look whether it lives
};

// Measures the space of the directories that are online, and calls then. A slow disk delays that
// by at most DirectorySpace::kWaitMax.
void refresh_space(std::span<LogDirectory* const> directories, runtime::Task then);

// A partition may lie in one directory only: of two copies nobody knows which one counts, and Kafka does not start either.
// Errors: conflict.
Status check_distinct(std::span<const std::unique_ptr<LogDirectory>> directories);

}  // namespace millrace::broker::log
