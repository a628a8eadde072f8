// Compacts the logs of a broker, always the one with the largest dirty share first. Stands for Kafka's LogCleaner.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "broker/log/directory/log_directory.h"
#include "broker/log/directory/retention_hold.h"
#include "broker/log/format/compaction_job.h"
#include "broker/log/format/compaction_plan.h"
#include "lib/base/time.h"
#include "lib/runtime/life.h"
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
    Cleaner(runtime::Runtime& runtime, std::vector<LogDirectory*> directories)
        : x_runtime(runtime), x_directories(std::move(directories)) {}

    // Begins, or goes on with other settings. What is under way ends with those it began with, save the rate
    // and the hold. When the hold ends, retention and compaction go on in the next turn.
    void set_config(const CleanerConfig& config);

    const CleanerFigures& figures() const { return x_figures; }
    // Null unless millrace.retention.hold is true.
    const HeldBytes* held_bytes() const;
    // Logs whose compaction has failed; they are left alone until the next start, or for ten minutes when the disk was too full.
    struct Uncleanable {
        std::size_t logs = 0;
        std::uint64_t bytes = 0;  // that would be due
    };
    Uncleanable uncleanable(const std::string& directory_path) const;

 private:
    struct Candidate {
        LogDirectory* directory = nullptr;
        TopicPartition partition;
        CompactionPlan plan;
    };
    struct Failed {
        LogDirectory* directory = nullptr;
        std::optional<kafka::Uuid> topic_id;
        std::optional<Instant> until;  // none: the next start
        bool waits_for_repair = false;
        SpaceFigures space;

        bool may_fit_now() const {
            const SpaceFigures& now = directory->space();
            return now.level != space.level ||
                   now.usable_bytes > space.usable_bytes.value_or(0) + space.reserve_bytes / 2;
        }
    };

    void look();
    void release();
    void forget_failures();
    std::optional<CompactionPlan> plan_of(const LogDirectory& directory, PartitionLog& log);
    void survey();
    void start_due();
    void load_times(PartitionLog& log);
    void compact(const Candidate& next);
    Duration pause_after(std::uint64_t bytes);
    void ended(const Candidate& done, runtime::DiskLane lane,
               const Result<CompactionReport>& report);

    runtime::Runtime& x_runtime;
    std::vector<LogDirectory*> x_directories;
    CleanerConfig x_config;
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::vector<Candidate> x_due;  // at the last survey, with the dirtiest log at the end
    std::set<TopicPartition> x_running;
    std::set<TopicPartition> x_loading;
    std::map<std::string, std::vector<runtime::DiskLane>> x_free_lanes;  // by log directory
    std::map<TopicPartition, Failed> x_failed;
    Instant x_free_at{};  // when what was read and written so far is within the rate
    CleanerFigures x_figures;
    std::optional<RetentionHold> x_hold;
    runtime::Life x_life;
};

}  // namespace millrace::broker::log
