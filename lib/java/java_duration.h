// Durations in the ISO 8601 form that Kafka's tools and settings take.
#pragma once

#include <cstdint>
#include <string_view>

#include "lib/base/result.h"

namespace millrace::kafka {

// The milliseconds of "P1DT2H3M4.5S", as java.time.Duration reads it. Errors: invalid_argument.
Result<std::int64_t> parse_duration(std::string_view text);

}  // namespace millrace::kafka
