// Reads the JSON objects of records, requests and answers.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "lib/base/json_writer.h"
#include "lib/base/ordered_json.h"

namespace millrace::registry {

// A schema inside an object is one string, and so counts as one value.
inline constexpr std::size_t kObjectValuesMax = 20'000;

// Errors: malformed, too_large.
Result<OrderedJson> read_object(std::string_view text);

// These return nothing for a member that is missing or has another type.
const std::string* text_in(const OrderedJson& object, std::string_view key);
std::optional<std::int32_t> number_in(const OrderedJson& object, std::string_view key);
// The member as JSON. It is empty if the member is missing or null.
std::string json_in(const OrderedJson& object, std::string_view key,
                    KeyOrder order = KeyOrder::given);

}  // namespace millrace::registry
