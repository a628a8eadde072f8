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

const nlohmann::json& item_named(const nlohmann::json& list, JsonKeys path, std::string_view name) {
    static const nlohmann::json kNone;
    for (const nlohmann::json& item : list) {
        if (view_at(item, path) == name) {
            return item;
        }
    }
    return kNone;
}

ObjectName name_of(const nlohmann::json& object) {
    return {text_at(object, {"metadata", "namespace"}), text_at(object, {"metadata", "name"})};
}

}  // namespace millrace::kube_operator::kube
