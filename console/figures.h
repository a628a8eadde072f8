// Numbers that say how much of them is known. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "console/call.h"
#include "lib/base/time.h"

namespace millrace::console {

// Offsets and sizes are capped at what JavaScript counts exactly, and sums saturate there.
inline constexpr std::int64_t kExactMax = std::int64_t{1} << 53;

// A sum is unknown until it has a known term. Negative terms are unknown.
template <class Number>
struct Sum {
    Number value = kUnknown;
    bool has_gap = false;  // a term was unknown or out of date

    void add(Number term, bool is_doubtful = false) {
        constexpr auto kMost = static_cast<Number>(kExactMax);
        has_gap |= term < 0 || is_doubtful;
        if (term >= 0) {
            value = std::min(std::max<Number>(value, 0) + std::min(term, kMost), kMost);
        }
    }
    bool is_partial() const { return value >= 0 && has_gap; }
    Number if_complete() const { return has_gap ? kUnknown : value; }
};

// A number that grows, such as an end offset, and its growth per second between two readings.
struct Gauge {
    std::int64_t value = kUnknown;
    Instant read_at;  // when the request for the value was sent
    double rate = kUnknown;
    bool is_stale = false;

    void read(std::int64_t next, Instant now);
    // Marks a value that was read before `stale` as out of date, and forgets its rate.
    void expire(Instant stale);
};

// How long an offset has stood still although there are records behind it. Clients commit at
// intervals from milliseconds to minutes, so the pauses that were seen to end show what is normal.
class Standstill {
 public:
    // The default of transaction.max.timeout.ms. No longer pause counts as normal.
    static constexpr Duration kPatienceMax = std::chrono::minutes(15);

    // `offset` is kUnknown if nothing waits behind it.
    void observe(std::int64_t offset, Instant now);
    Duration lasted() const { return x_lasted; }
    // Whether it has lasted for `least`, and twice as long as the shorter of the last two.
    bool is_overdue(Duration least) const;

 private:
    std::int64_t x_offset = kUnknown;
    Instant x_since;
    Duration x_lasted{};
    Duration x_previous{};
    Duration x_usual{};
};

}  // namespace millrace::console
