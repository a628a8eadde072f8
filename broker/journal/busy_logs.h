// Counts the logs that frames have served lately. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>

#include "lib/base/time.h"

namespace millrace::broker::journal {

class BusyLogs {
 public:
    // Called for each frame, before its logs are added.
    void begin_frame(Instant now) {
        if (now >= x_window_end) {
            x_earlier_count = now < x_window_end + kWindow ? x_count : 0;
            x_count = 0;
            x_window_end = now + kWindow;
        }
    }
    // `mark` is kept with the log.
    void add(Instant& mark) {
        x_count += std::exchange(mark, x_window_end) != x_window_end ? 1U : 0U;
    }
    std::size_t count() const { return std::max(x_count, x_earlier_count); }

 private:
    static constexpr Duration kWindow = 20ms;

    Instant x_window_end{};
    std::size_t x_count = 0;
    std::size_t x_earlier_count = 0;
};

}  // namespace millrace::broker::journal
