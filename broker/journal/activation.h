// Decides when a log directory spends enough time on small syncs to need a journal. Pure.
#pragma once

#include <algorithm>

#include "lib/base/time.h"

namespace millrace::broker::journal {

class Activation {
 public:
    explicit Activation(Duration threshold) : x_threshold(threshold) {}

    // Counts a sync that a journal would have spared. Returns whether one should be created.
    bool add_sync(Duration took, Instant now) {
        if (now >= x_window_end) {
            x_window_end = now + kWindow;
            x_sum = {};
        }
        x_sum += std::min(took, kSyncTimeMax);
        return x_sum >= x_threshold;
    }

 private:
    static constexpr Duration kWindow = 10s;
    static constexpr Duration kSyncTimeMax = 20ms;  // a few stalls of the disk are no steady cost

    Duration x_threshold;
    Instant x_window_end{};
    Duration x_sum{};
};

}  // namespace millrace::broker::journal
