// The only reader of JSON (RFC 8259) in the product. Its time and memory grow linearly with the
// input, and what it returns is shallow enough to be copied, compared and written recursively.
#pragma once

#include <cstddef>
#include <nlohmann/json_fwd.hpp>
#include <string_view>

#include "lib/base/result.h"

namespace millrace {

inline constexpr std::size_t kJsonBytesMax = 64 << 20;
inline constexpr std::size_t kJsonValuesMax = 8'000'000;
inline constexpr std::size_t kJsonDepthMax = 128;

// Reads UTF-8 text. Errors: malformed; too_large above one of the limits. The message starts with
// "line L, column C: " and names the cause. It quotes at most one character of the text.
Result<nlohmann::json> read_json(std::string_view text);

// The same, but ignores what follows an object at the start of the text, as Kafka does in znodes.
Result<nlohmann::json> read_leading_json(std::string_view text);

// For callers that only check the shape of the value: null for a text that read_json refuses.
nlohmann::json json_or_null(std::string_view text);

}  // namespace millrace
