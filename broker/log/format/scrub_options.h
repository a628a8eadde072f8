// The settings of the scrub of a log directory.
#pragma once

#include <cstdint>

namespace millrace::broker::log {

struct ScrubOptions {
    std::int64_t interval_ms = 0;  // 0 turns the scrub off
    std::int64_t bytes_per_second = 1;
};

}  // namespace millrace::broker::log
