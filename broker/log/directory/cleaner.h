// Compacts the logs of a broker, always the one with the largest dirty share first. Stands for Kafka's LogCleaner.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "broker/log/directory/log_directory.h"
#include "broker/log/directory/retention_hold.h"
#include "broker/log/format/compaction_job.h"
#include "lib/base/time.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::log {

struct CleanerFigures {
    double dirty_ratio_max = 0;       // of the logs when one was looked for last
    std::int64_t overdue_ms_max = 0;  // beyond max.compaction.lag.ms, at the same time
    Instant looked_at{};
    CompactionReport last;
};

class Cleaner {
 public:
    // The directories outlive it.
    Cleaner(runtime::Runtime& runtime, std::vector<LogDirectory*> directories);
    ~Cleaner();
    Cleaner(const Cleaner&) = delete;
    Cleaner& operator=(const Cleaner&) = delete;

    // Begins, or goes on with other settings. What is under way ends with those it began with, save the rate
    // and the hold. When the hold ends, retention and compaction go on in the next turn.
    void set_config(const CleanerConfig& config);

    const CleanerFigures& figures() const;
    // Null unless millrace.retention.hold is true.
    const HeldBytes* held_bytes() const;
    // Logs whose compaction has failed; they are left alone until the next start, or for ten minutes when the disk was too full.
    struct Uncleanable {
        std::size_t logs = 0;
        std::uint64_t bytes = 0;  // that would be due
    };
    Uncleanable uncleanable(const std::string& directory_path) const;

 private:
    struct State;
    std::shared_ptr<State>
        x_state;  // shared with timers and compactions, which look whether it lives
};

}  // namespace millrace::broker::log
