// Reads the closed segments of one log directory in the background, so that damage is found while
// another replica can still repair it. Each step is an ordinary verified read.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "broker/log/directory/directory_logs.h"
#include "broker/log/format/scrub_progress.h"
#include "lib/runtime/life.h"

namespace millrace::broker::log {

class Scrub {
 public:
    // Both outlive this object.
    Scrub(DirectoryHome& home, const LogMap& logs) : x_home(home), x_logs(logs) {}

    // Continues the stored pass, or waits for the next one.
    void start();

    // Empty while the scrub is off, or its checkpoint has not been read yet.
    const std::optional<ScrubProgress>& progress() const { return x_progress; }
    std::uint64_t read_bytes() const { return x_read_bytes; }
    // What the current pass has yet to read. Its cost grows with the number of segments.
    std::uint64_t remaining_bytes() const;
    bool is_overdue() const;

    // Reads a whole log at once, also while the scrub is off. To be called until it returns true;
    // the read ends when the calls do.
    bool has_read_whole(const TopicPartition& partition, const PartitionLog& log);

 private:
    struct WholeRead {
        std::int64_t offset = 0;
        std::int64_t end_offset = 0;
        Instant asked_at{};
        Instant read_at{};
    };

    const ScrubOptions& options() const { return x_home.options().scrub; }
    std::int64_t now_millis() const;
    void step_after(Duration pause);
    // Finds removed segments long before a pass reads them, while other replicas still have them.
    void list_log_after(const TopicPartition& previous);
    void step();
    PartitionLog* next_log();
    void read(PartitionLog& log);
    void save();
    void continue_whole_reads();

    DirectoryHome& x_home;
    const LogMap& x_logs;
    std::optional<ScrubProgress> x_progress;
    // The pass leaves the current log at this offset, however fast the log grows.
    std::optional<std::int64_t> x_end_offset;
    std::optional<std::uint64_t> x_pass_bytes;
    std::uint64_t x_read_bytes = 0;
    Instant x_next_save{};
    std::map<TopicPartition, WholeRead> x_whole_reads;
    bool x_is_reading_whole = false;
    runtime::Life x_life;
};

}  // namespace millrace::broker::log
