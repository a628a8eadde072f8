// Pauses between attempts, each twice as long as the one before. It reads no clock.
#pragma once

#include <algorithm>
#include <cstddef>

#include "lib/base/random.h"
#include "lib/base/time.h"

namespace millrace {

class Backoff {
 public:
    constexpr Backoff() = default;  // never pauses
    // `longest` bounds all pauses but the first.
    constexpr Backoff(Duration first, Duration longest) : x_first(first), x_longest(longest) {}

    // Counts a failure, and returns the pause that follows it.
    constexpr Duration failed() {
        x_pause = !x_is_failing ? x_first : x_pause > x_longest / 2 ? x_longest : 2 * x_pause;
        x_is_failing = true;
        return x_pause;
    }
    // Counts a failure and sets until(). This one pause is no longer than `at_most`.
    constexpr void failed(Instant now, Duration at_most = Duration::max()) {
        x_pause = std::min(failed(), at_most);
        x_until = now + x_pause;
    }
    // The next failure gets the first pause again. A pause that has begun is not cut short.
    constexpr void succeeded() { x_is_failing = false; }
    // Also ends the present pause.
    constexpr void reset() { *this = {x_first, x_longest}; }

    constexpr bool is_failing() const { return x_is_failing; }
    // When the next attempt may begin.
    constexpr Instant until() const { return x_until; }

    // The pause after this many failures in a row, for callers that count them anyway.
    constexpr Duration pause_after(std::size_t failures) const {
        Backoff row(x_first, x_longest);
        for (std::size_t count = 0; count < std::min(failures, 64UZ); ++count) {
            row.failed();
        }
        return row.x_pause;
    }

 private:
    Duration x_first{};
    Duration x_longest{};
    Duration x_pause{};
    Instant x_until{};
    bool x_is_failing = false;
};

// From half of the pause to all of it, so that clients that failed together do not return together.
inline Duration with_jitter(Duration pause, Random& random) {
    return Duration(random.between(pause.count() / 2, pause.count()));
}

}  // namespace millrace
