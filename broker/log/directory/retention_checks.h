// Applies retention to the logs of one directory: a few logs in a turn of the loop, and one at a
// time where indexes have to be read first.
#pragma once

#include <map>
#include <set>

#include "broker/log/directory/directory_logs.h"
#include "lib/runtime/life.h"

namespace millrace::broker::log {

class RetentionChecks {
 public:
    // Both outlive this object.
    RetentionChecks(DirectoryHome& home, const LogMap& logs) : x_home(home), x_logs(logs) {}

    // To be called when the logs are loaded.
    void start();
    // Checks all logs, after the check that is running.
    void check();
    // Starts a check that had to wait for the cluster's metadata, a compaction or a move. To be
    // called now and then.
    void resume();
    // The logs that the cluster has not assigned to this broker; 0 while that is not known. A log
    // that was created or assigned since the start counts only after the warning about it.
    std::size_t count_unassigned();

 private:
    // has_loaded says that the indexes of the log `from` have just been loaded.
    void go_on(const TopicPartition& from, bool has_loaded = false);
    bool is_unassigned(const TopicPartition& partition) const;
    bool is_eligible(const PartitionLog& log);
    void load(PartitionLog& log);
    void warn_of_unassigned();

    DirectoryHome& x_home;
    runtime::Loop& x_loop = x_home.runtime().loop;
    const LogDirectoryOptions& x_options = x_home.options();
    const LogMap& x_logs;
    bool x_is_due = false;
    bool x_is_running = false;
    std::set<TopicPartition> x_passed_over;          // they were being compacted or moved
    std::map<TopicPartition, Instant> x_unassigned;  // since when; not reported yet
    std::set<TopicPartition> x_doubted;              // loaded or reported, and not assigned since
    runtime::Life x_life;
};

}  // namespace millrace::broker::log
