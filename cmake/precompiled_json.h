#pragma once
#include <nlohmann/json.hpp>

#include "cmake/precompiled.h"

namespace millrace::precompiled {

// Nothing calls this function. It makes the compiler instantiate the common operations once, while it precompiles this header.
inline std::string use_json(nlohmann::json value, const std::string& text) {
    const nlohmann::json copy = value;
    value = {{"a", text}, {"b", 1}, {"c", true}, {"d", std::int64_t{}}, {"e", std::string()}};
    value[text] =
        nlohmann::json::array({copy.at(text), copy[text], copy[0], nlohmann::json::object()});
    value["f"].push_back(std::vector<std::string>{copy.value("g", ""), copy.value(text, text)});
    value["h"] = std::map<std::string, std::string>{};
    value.erase(text);
    value.update(copy);
    for (const auto& [key, item] : copy.items()) {
        value[key] = item == copy && item.contains(key) && item.find(key) != item.end();
    }
    value = {copy.get<int>(), copy.get<std::int64_t>(), copy.get<bool>(), copy.get<double>()};
    return value.dump() + copy.get<std::string>();
}

}  // namespace millrace::precompiled
