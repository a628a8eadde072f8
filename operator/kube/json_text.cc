#include "operator/kube/json_text.h"

#include <nlohmann/json.hpp>

namespace millrace::kube_operator::kube {
namespace {

constexpr int kDepthMax = 128;

const nlohmann::json& null_value() {
    static const nlohmann::json null;
    return null;
}

// Looked at before parsing. The library's own hook for this walks an array again after each of its items.
bool is_too_deep(std::string_view text) {
    int depth = 0;
    bool is_quoted = false;
    for (std::size_t i = 0; i < text.size() && depth <= kDepthMax; ++i) {
        const char c = text[i];
        if (c == '\\') {
            ++i;
        } else if (c == '"') {
            is_quoted = !is_quoted;
        } else if (!is_quoted && (c == '[' || c == '{')) {
            ++depth;
        } else if (!is_quoted && (c == ']' || c == '}')) {
            --depth;
        }
    }
    return depth > kDepthMax;
}

}  // namespace

Result<nlohmann::json> parse_json(std::string_view text) {
    if (is_too_deep(text)) {
        return fail(Errc::malformed,
                    fmt::format("JSON is nested deeper than {} levels", kDepthMax));
    }
    try {
        return nlohmann::json::parse(text);
    } catch (const nlohmann::json::parse_error& error) {
        return fail(Errc::malformed, fmt::format("not JSON at byte {}", error.byte));
    } catch (const nlohmann::json::exception&) {
        return fail(Errc::malformed, "not JSON: a number is out of range");
    }
}

std::string to_text(const nlohmann::json& value) {
    return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

const nlohmann::json& value_at(const nlohmann::json& object,
                               std::initializer_list<std::string_view> path) {
    const nlohmann::json* at = &object;
    for (std::string_view key : path) {
        if (!at->is_object()) {
            return null_value();
        }
        auto found = at->find(key);
        if (found == at->end()) {
            return null_value();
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
