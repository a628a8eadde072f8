// A point in time as people type it in an option.
#pragma once

#include <string_view>

#include "lib/base/result.h"
#include "lib/base/time.h"

namespace millrace::cli {

// Takes RFC 3339, a date in UTC, seconds (ten digits) or milliseconds since 1970, "now", and an age
// such as 1h30m or -2d. Errors: invalid_argument.
Result<WallTime> parse_moment(std::string_view text, WallTime now);

}  // namespace millrace::cli
