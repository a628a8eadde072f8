// Reads a part of a resource from JSON text.
#pragma once

#include <nlohmann/json.hpp>

#include <string_view>

#include "lib/base/json.h"
#include "operator/api/object_json.h"

namespace millrace::kube_operator::api {

inline Status read_fields(std::string_view json_object, const Describe& describe) {
    const nlohmann::json root = json_or_null(json_object);
    if (!root.is_object()) {
        return fail(Errc::malformed, "not a JSON object");
    }
    return read_parsed_fields(root, describe);
}

}  // namespace millrace::kube_operator::api
