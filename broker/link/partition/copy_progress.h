// How far a mirror partition is behind its source, and whether its followers keep up. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "lib/base/time.h"

namespace millrace::broker::mirror {

// The wall clock may be set back, and the monotonic one stands still while a machine is suspended.
// Either would hide a lag, so the time that has passed is the longer of what they say.
struct Moment {
    Instant steady = {};
    WallTime wall = {};

    std::int64_t millis_since(const Moment& then) const {
        return std::max(
            {to_millis(steady - then.steady), wall.millis - then.wall.millis, std::int64_t{0}});
    }
};

class CopyProgress {
 public:
    // At that time, the copy is assumed to have had everything.
    CopyProgress(Moment complete_at, bool is_first_copy)
        : x_complete_at(complete_at), x_is_first_copy(is_first_copy) {}

    // The source had this high watermark at that time or later.
    void heard(std::int64_t source_end, Moment at, std::int64_t own_high_watermark);
    void committed(std::int64_t own_high_watermark);
    void appended(std::size_t bytes, std::int64_t log_end);
    void interrupted() { x_is_first_copy = false; }

    // Followers would leave the ISR if the leader ran ahead of them as fast as the source allows.
    bool may_fetch(std::int64_t own_high_watermark) const {
        return own_high_watermark >= x_awaited_end;
    }
    std::int64_t source_end() const { return x_source_end; }  // -1 if it is not known
    Moment heard_at() const { return x_heard_at; }
    // The last time at which the source had nothing that is not committed here now.
    Moment complete_at() const { return x_complete_at; }
    // How long the copy has been behind, if that is longer than the source keeps tombstones.
    std::optional<std::int64_t> overdue_ms(std::int64_t delete_retention_ms, Moment now) const;

 private:
    struct Mark {
        std::int64_t source_end = 0;
        Moment at = {};
    };

    Moment x_complete_at;
    bool x_is_first_copy;  // the log was empty, and has been filled without a pause since
    std::int64_t x_source_end = -1;
    Moment x_heard_at;
    std::optional<Mark> x_mark;  // the oldest answer that the copy has not reached
    std::size_t x_unpaced_bytes = 0;
    std::int64_t x_paced_end = 0;
    std::int64_t x_awaited_end = 0;
};

}  // namespace millrace::broker::mirror
