// Deletion in two steps. All that lies below a bound, such as a time or the number of a cut, is
// condemned first, and may be deleted once it has stayed so for a delay on the monotonic clock.
// Nothing is stored, so the delay begins again in a new process.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "lib/base/time.h"

namespace millrace {

class Condemnation {
 public:
    // Condemns what lies below the bound, and withdraws the rest; without a bound, everything.
    // Returns the bound below which deletion is due, which no call within the delay was below.
    std::optional<std::int64_t> renew(std::optional<std::int64_t> bound, Instant now,
                                      Duration delay);

 private:
    struct Step {
        std::int64_t bound = 0;
        Instant since;
    };

    std::vector<Step> x_steps;  // both fields ascend
};

}  // namespace millrace
