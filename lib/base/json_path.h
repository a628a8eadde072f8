// Reads JSON that may have any shape. Nothing here throws.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

namespace millrace {

// The keys of nested objects, such as {"status", "phase"}.
using JsonKeys = std::initializer_list<std::string_view>;

// The value at the path, or a null value that lives as long as the program.
const nlohmann::json& value_at(const nlohmann::json& root, JsonKeys path);
// These two are empty if there is no string. The view points into `root`.
std::string_view view_at(const nlohmann::json& root, JsonKeys path);
std::string text_at(const nlohmann::json& root, JsonKeys path);
// Whether the value is the boolean true.
bool flag_at(const nlohmann::json& root, JsonKeys path);
// The fallback if there is no integer. Kubernetes leaves out numbers that are zero.
std::int64_t number_at(const nlohmann::json& root, JsonKeys path, std::int64_t fallback = 0);

}  // namespace millrace
