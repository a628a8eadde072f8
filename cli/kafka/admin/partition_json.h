// What the JSON files of the tools for reassignments, elections and deletions have in common.
#pragma once

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "lib/base/result.h"
#include "lib/kafka/ids.h"

namespace millrace::cli {

using Json = nlohmann::json;

// The JSON object in the bytes of a file. Errors: invalid_argument, with line and cause.
Result<nlohmann::json> read_json_object(std::string_view bytes);

// Errors: invalid_argument, if the object has a "version" other than 1.
Status check_json_version(const nlohmann::json& object);

// The value as an integer of that width; nullopt for other values and for larger numbers.
std::optional<std::int64_t> int64_of(const nlohmann::json& value);
std::optional<std::int32_t> int32_of(const nlohmann::json& value);

// The "topic" and "partition" of an entry; nullopt if one is missing or of another type.
std::optional<kafka::TopicPartition> partition_of(const nlohmann::json& entry);

// The start of a value's JSON text, for a message.
std::string json_excerpt(const nlohmann::json& value);

}  // namespace millrace::cli
