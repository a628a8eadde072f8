// The creations, removals and renames of partition directories that are queued in one log
// directory. Each log has its own queue, so two logs of the same name are put in order here.
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "broker/log/format/log_config.h"
#include "lib/runtime/loop.h"

namespace millrace::broker::log {

class FolderChanges {
 public:
    struct Ticket {
        TopicPartition partition;
        std::uint64_t number = 0;
    };

    Ticket begin(const TopicPartition& partition);
    // The change has been made or has failed. Calls the tasks that have waited for it.
    void end(const Ticket& ticket);

    bool contains(const TopicPartition& partition) const { return x_running.contains(partition); }
    // Calls then when the partition's changes that have begun so far have ended, which may be at
    // once.
    void after(const TopicPartition& partition, runtime::Task then);
    // Calls then as soon as no change is running, which may be at once. One caller at a time.
    void when_idle(runtime::Task then);

 private:
    struct Running {
        std::set<std::uint64_t> numbers;
        // Each task waits for the changes up to a number.
        std::multimap<std::uint64_t, runtime::Task> waiting;
    };

    std::map<TopicPartition, Running> x_running;
    std::uint64_t x_begun = 0;
    runtime::Task x_on_idle;
};

}  // namespace millrace::broker::log
