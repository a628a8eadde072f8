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

const nlohmann::json& value_at(const nlohmann::json& object,
                               std::initializer_list<std::string_view> path) {
    static const nlohmann::json kNull;
    const nlohmann::json* at = &object;
    for (std::string_view key : path) {
        const auto found = at->find(key);  // end() for a value that is not an object
        if (found == at->end()) {
            return kNull;
        }
        at = &*found;
    }
    return *at;
}

std::string text_at(const nlohmann::json& object, std::initializer_list<std::string_view> path) {
    const nlohmann::json& value = value_at(object, path);
    return value.is_string() ? value.get<std::string>() : std::string();
}

bool flag_at(const nlohmann::json& object, std::initializer_list<std::string_view> path) {
    return value_at(object, path) == nlohmann::json(true);
}

std::int64_t number_at(const nlohmann::json& object, std::initializer_list<std::string_view> path,
                       std::int64_t fallback) {
    const nlohmann::json& value = value_at(object, path);
    return value.is_number_integer() ? value.get<std::int64_t>() : fallback;
}

ObjectName name_of(const nlohmann::json& object) {
    return {text_at(object, {"metadata", "namespace"}), text_at(object, {"metadata", "name"})};
}

}  // namespace millrace::kube_operator::kube
