// What millrace.retention.hold keeps on one broker: measures it while the hold lasts, and warns of
// it. The hold itself is a part of each log's settings.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/directory/log_directory.h"
#include "lib/runtime/life.h"

namespace millrace::broker::log {

// A figure is empty while it is not known for every log.
struct HeldBytes {
    std::optional<std::uint64_t> retention;   // of the segments that retention would delete now
    std::optional<std::uint64_t> compaction;  // not yet compacted, in logs that are due for it
};

class RetentionHold {
 public:
    static constexpr Duration kMeasureEvery = 2s;
    static constexpr Duration kWarnEvery = 600s;

    // The loop and the directories outlive this object.
    RetentionHold(runtime::Loop& loop, std::vector<LogDirectory*> directories);

    void set_cleaner_enabled(bool is_enabled) { x_is_cleaner_enabled = is_enabled; }
    const HeldBytes& bytes() const { return x_bytes; }

 private:
    // One measurement of all logs. Logs may be moved or deleted meanwhile, so it keeps their names.
    struct Pass {
        std::vector<TopicPartition> left;
        HeldBytes bytes{0, 0};
        std::map<std::string, std::uint64_t> by_topic;
    };

    void begin_pass();
    void continue_pass();
    // Returns false if indexes have to be read. The pass then continues when they have been.
    bool measure(PartitionLog& log);
    PartitionLog* current_log() const;
    void count(const std::optional<std::uint64_t>& expired, bool has_times);
    void end_pass();

    runtime::Loop& x_loop;
    std::vector<LogDirectory*> x_directories;
    bool x_is_cleaner_enabled = true;
    Pass x_pass;
    HeldBytes x_bytes;
    std::optional<Instant> x_warned_at;  // with both figures
    runtime::Life x_life;
};

}  // namespace millrace::broker::log
