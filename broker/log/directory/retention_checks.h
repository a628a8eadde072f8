// Applies retention to the logs of one directory: a few logs in a turn of the loop, and one at a
// time where indexes have to be read first.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "broker/log/partition/partition_log.h"
#include "lib/runtime/life.h"

namespace millrace::broker::log {

struct LogDirectoryOptions;

class RetentionChecks {
 public:
    using Logs = std::map<TopicPartition, std::unique_ptr<PartitionLog>>;

    // The references outlive this object. is_working is false once the directory is closed or
    // offline.
    RetentionChecks(runtime::Loop& loop, const LogDirectoryOptions& options, const Logs& logs,
                    std::function<bool()> is_working);

    // Checks all logs, after the check that is running.
    void check();
    // Starts a check that had to wait for the cluster's metadata, a compaction or a move. To be
    // called now and then.
    void resume();
    // The logs that the cluster has not assigned to this broker; 0 while that is not known.
    std::size_t unassigned_count() const;

 private:
    // has_loaded says that the indexes of the log `from` have just been loaded.
    void go_on(const TopicPartition& from, bool has_loaded = false);
    bool is_eligible(const PartitionLog& log);
    void load(PartitionLog& log);
    void warn_of_unassigned();

    runtime::Loop& x_loop;
    const LogDirectoryOptions& x_options;
    const Logs& x_logs;
    std::function<bool()> x_is_working;
    bool x_is_due = false;
    bool x_is_running = false;
    std::set<TopicPartition> x_passed_over;          // they were being compacted or moved
    std::map<TopicPartition, Instant> x_unassigned;  // since when; not reported yet
    runtime::Life x_life;
};

}  // namespace millrace::broker::log
