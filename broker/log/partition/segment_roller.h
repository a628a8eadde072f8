// Decides when a log begins a new segment, and begins it.
#pragma once

#include <cstdint>
#include <optional>

#include "lib/base/result.h"

namespace millrace::broker::log {

class LogParts;

class SegmentRoller {
 public:
    // The batches of one append.
    struct Appended {
        std::int64_t first_offset = 0;
        std::int64_t last_offset = 0;
        std::int64_t max_timestamp = -1;
        std::uint64_t bytes = 0;
    };
    // The offsets of a segment are at most so far above its base.
    static constexpr std::int64_t kRelativeOffsetMax = INT32_MAX;

    // The seed is random, and chooses the part of segment.jitter.ms for the active segment.
    SegmentRoller(LogParts& log, std::uint64_t jitter_seed)
        : x_log(log), x_jitter_seed(jitter_seed) {}

    // Rolls if the active segment cannot take the batches. A segment whose indexes are not loaded
    // is closed rather than read on the loop.
    Status make_room(const Appended& batches);
    // Begins a segment at or above the end of the log. The offsets in between have no records.
    // Errors: malformed (the active segment has bytes but no offsets), and those of the queue.
    Status roll_to(std::int64_t base_offset);
    Status roll();
    // A repair replaces a whole file, so it closes the active segment and may open it again.
    Status roll_for_repair();
    bool was_closed_for_repair(std::int64_t base_offset) const {
        return x_closed_for_repair == base_offset;
    }

 private:
    bool is_due(const Appended& batches) const;

    LogParts& x_log;
    std::uint64_t x_jitter_seed;
    std::optional<std::int64_t> x_closed_for_repair;
};

}  // namespace millrace::broker::log
