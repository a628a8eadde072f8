// Reads a point in time as people and Kubernetes write it.
#pragma once

#include <optional>
#include <string_view>

#include "lib/base/time.h"

namespace millrace {

// Takes the form of RFC 3339, such as 2026-01-31T12:34:56Z or 2026-01-31T13:34:56.250+01:00.
// A fraction is cut to milliseconds. A time without a zone gives nothing.
std::optional<WallTime> parse_iso8601(std::string_view text);

}  // namespace millrace
