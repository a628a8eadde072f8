// Keeps the checkpoint files of one log directory up to date with its logs. A file is written only
// when its text has changed, on the disk pool, and again later when no descriptor or byte was free.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "broker/log/partition/partition_log.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"
#include "lib/runtime/volume.h"

namespace millrace::broker::log {

class CheckpointWriter {
 public:
    struct Owner {
        std::function<std::vector<PartitionLog*>()> logs;
        std::function<bool()> is_working;  // false once the directory is closed or offline
        std::function<void(const Error&)> on_failure;
        bool acknowledges_unsynced = false;  // records count as stored once they are written
    };

    CheckpointWriter(runtime::Runtime& runtime, runtime::DiskLane lane, std::string directory,
                     Owner owner);

    // Notes the text that a file has on the disk. Names are the constants of checkpoints.h.
    void note_stored(std::string_view name, std::string text);
    // Whether the last text of a file is what it would be now.
    bool is_stored(std::string_view name) const;
    // Writes all files now. Blocks. If a volume is given, one sync of it covers the new files and the
    // logs, before any file gets its name. Errors: io_error, disk_full, busy.
    Status write_all(runtime::Volume* volume = nullptr);
    void save(std::span<const std::string_view> names);
    // For a start whose write_all has found no room. save_postponed tries until there is some.
    void postpone_all();
    void save_postponed();
    // Saves all files at the end of this turn.
    void save_all_soon();
    // A log comes back after a crash until its directory has been renamed, so its entries stay as
    // they are now until log_removed. A new log of the same name replaces them.
    void log_leaving(const PartitionLog& log);
    // The entries of a log that has left must not be applied to a new log of the same name. They
    // are removed at the end of this turn. With many logs left, that happens after a pause that
    // grows with their number, or as soon as such a new log is created.
    void log_removed(const TopicPartition& partition, std::size_t log_count);
    void log_created(const TopicPartition& partition);
    // Whether the files on the disk may have entries of a log of this name that has left, or would
    // make a new log suspect after a crash.
    bool may_describe_earlier_log(const TopicPartition& partition) const;
    // Saves the recovery points and the other files at the end of this turn, and calls then when
    // they are durable.
    void save_recovery_points(runtime::Task then);
    // Does the same, and makes all later calls of save_recovery_points wait for end_hold.
    void save_and_hold(runtime::Task then);
    void end_hold();
    // Saves a file after a pause that grows with the number of logs, as the cost does.
    void save_paced(std::string_view name, std::size_t log_count);
    // Saves where the compactions have ended. With many logs that is paced.
    void save_compaction(std::size_t log_count);
    // Calls then when the writes that have begun are over.
    void when_idle(runtime::Task then);

 private:
    std::optional<std::int64_t> offset_in(std::string_view file, const PartitionLog& log) const;
    std::string text_of(std::string_view name) const;
    void written(std::string_view name, const Status& status);
    void save_and_tell(runtime::Task then);
    void release(std::vector<runtime::Task> waiting);
    // Wraps work so that it does nothing once the directory has stopped working.
    runtime::Task while_working(runtime::Task work);

    runtime::Runtime& x_runtime;
    std::string x_directory;
    Owner x_owner;
    runtime::DiskLane x_lane;
    std::map<std::string_view, std::string> x_stored;  // the last text of each file
    std::set<std::string_view> x_postponed;            // files that wait for a descriptor
    std::vector<runtime::Task> x_waiting;              // for the recovery points of this turn
    bool x_saves_all = false;                          // at the end of this turn
    std::optional<std::vector<runtime::Task>> x_held;  // present during a hold
    std::set<std::string_view> x_pacing;
    // The entries of each leaving log by file name. Logs of the same name leave in order.
    std::multimap<TopicPartition, std::map<std::string_view, std::int64_t>> x_leaving;
    std::set<TopicPartition> x_removed;              // logs whose entries are still in the files
    std::deque<std::set<TopicPartition>> x_erasing;  // x_removed of each write in flight
    bool x_is_removal_due = false;
    runtime::Life x_life;
};

}  // namespace millrace::broker::log
