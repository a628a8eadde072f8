// The times of `millrace backup`, in milliseconds since 1970.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "lib/base/result.h"

namespace millrace::cli {

// Reads ISO 8601 with a zone, also as logs, `date` and Java print it, or a timestamp of Kafka.
// Errors: invalid_argument, whose message continues a sentence that begins with the text.
Result<std::int64_t> parse_instant(std::string_view text);

// "2026-03-01T12:30:00.250Z"; "unknown" for a negative time.
std::string instant_text(std::int64_t millis);

}  // namespace millrace::cli
