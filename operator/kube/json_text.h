// Text to JSON and back, and the few reads every user of Kubernetes objects needs. The only adapter around the JSON library's
// exceptions in this module.
#pragma once

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

#include "lib/base/json_path.h"
#include "lib/base/result.h"
#include "operator/kube/client.h"

namespace millrace::kube_operator::kube {

// Errors: malformed, with the position. Nesting deeper than 128 levels is refused.
Result<nlohmann::json> parse_json(std::string_view text);

// Compact text; bytes that are no UTF-8 become the replacement character.
std::string to_text(const nlohmann::json& value);

using millrace::flag_at;
using millrace::number_at;
using millrace::text_at;
using millrace::value_at;

// The first item of a list that has this text at the path; null if there is none.
const nlohmann::json& item_named(const nlohmann::json& list, JsonKeys path, std::string_view name);

// metadata.namespace and metadata.name.
ObjectName name_of(const nlohmann::json& object);

}  // namespace millrace::kube_operator::kube
