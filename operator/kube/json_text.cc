#include "operator/kube/json_text.h"

#include <nlohmann/json.hpp>

#include "lib/base/json.h"

namespace millrace::kube_operator::kube {

Result<nlohmann::json> parse_json(std::string_view text) {
    Result<nlohmann::json> value = read_json(text);
    if (!value) {
        return fail(Errc::malformed, "not JSON: " + value.error().message);
    }
    return value;
}

std::string to_text(const nlohmann::json& value) {
    return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

ObjectName name_of(const nlohmann::json& object) {
    return {text_at(object, {"metadata", "namespace"}), text_at(object, {"metadata", "name"})};
}

}  // namespace millrace::kube_operator::kube
