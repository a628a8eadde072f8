#include "lib/base/json_path.h"

#include <nlohmann/json.hpp>

namespace millrace {

const nlohmann::json& value_at(const nlohmann::json& root, JsonKeys path) {
    static const nlohmann::json kNull;
    const nlohmann::json* at = &root;
    for (const std::string_view key : path) {
        const auto found = at->find(key);  // end() for a value that is not an object
        if (found == at->end()) {
            return kNull;
        }
        at = &*found;
    }
    return *at;
}

std::string_view view_at(const nlohmann::json& root, JsonKeys path) {
    const nlohmann::json& value = value_at(root, path);
    return value.is_string() ? value.get_ref<const std::string&>() : std::string_view();
}

std::string text_at(const nlohmann::json& root, JsonKeys path) {
    return std::string(view_at(root, path));
}

bool flag_at(const nlohmann::json& root, JsonKeys path) {
    return value_at(root, path) == nlohmann::json(true);
}

std::int64_t number_at(const nlohmann::json& root, JsonKeys path, std::int64_t fallback) {
    const nlohmann::json& value = value_at(root, path);
    return value.is_number_integer() ? value.get<std::int64_t>() : fallback;
}

}  // namespace millrace
