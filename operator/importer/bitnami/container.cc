#include "operator/importer/bitnami/container.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "lib/base/base64.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::bitnami {
namespace {

using nlohmann::json;

std::string missing_object(std::string_view kind, const std::string& name) {
    return fmt::format("the {} {} is missing; add it to the input", kind, name);
}

// Replaces each $(NAME) with the value of an earlier variable, and $$ with $.
Content with_references(std::string_view text, const std::map<std::string, Content>& earlier) {
    constexpr std::size_t kBytesMax = 1 << 20;  // references can double the size again and again
    Content made;
    while (!text.empty()) {
        const std::size_t end = text.starts_with("$(") ? text.find(')') : std::string_view::npos;
        if (end == std::string_view::npos) {
            made.text += text.front();
            text.remove_prefix(text.starts_with("$$") ? 2 : 1);
            continue;
        }
        const auto found = earlier.find(std::string(text.substr(2, end - 2)));
        if (found != earlier.end() && found->second.unread.empty() &&
            made.text.size() < kBytesMax) {
            made.text += found->second.text;
            made.is_secret = made.is_secret || found->second.is_secret;
        } else {
            made.text += text.substr(0, end + 1);
            made.unread = fmt::format("the value of {} is unknown; write it into the input",
                                      text.substr(0, end + 1));
        }
        text.remove_prefix(end + 1);
    }
    return made;
}

std::vector<std::string> keys_of(const json& object) {
    std::vector<std::string> keys;
    for (const char* field : {"data", "stringData"}) {
        for (const auto& entry : value_at(object, {field}).items()) {
            keys.push_back(entry.key());
        }
    }
    return keys;
}

}  // namespace

bool is_projection(const json& volume) {
    return volume.contains("configMap") || volume.contains("secret") ||
           volume.contains("projected");
}

std::vector<const json*> Objects::of_kind(std::string_view kind) const {
    std::vector<const json*> found;
    for (const json& object : *x_all) {
        const std::string space = text_at(object, {"metadata", "namespace"});
        if (text_at(object, {"kind"}) == kind &&
            (space.empty() || x_namespace.empty() || space == x_namespace)) {
            found.push_back(&object);
        }
    }
    return found;
}

const json& Objects::find(std::string_view kind, const std::string& name) const {
    static const json kNull;
    const json* found = &kNull;
    for (const json* object : of_kind(kind)) {
        found = text_at(*object, {"metadata", "name"}) == name ? object : found;
    }
    return *found;
}

std::optional<Content> Objects::entry_of(std::string_view kind, const std::string& name,
                                         const std::string& key) const {
    const json& object = find(kind, name);
    Content content{.source = fmt::format("{} {}", kind, name), .is_secret = kind == "Secret"};
    const json& plain = value_at(object, {content.is_secret ? "stringData" : "data", key});
    const json& encoded = value_at(object, {content.is_secret ? "data" : "binaryData", key});
    if (object.is_null()) {
        content.unread = missing_object(kind, name);
    } else if (!plain.is_null()) {
        content.text = plain.is_string() ? plain.get<std::string>() : kube::to_text(plain);
    } else if (encoded.is_null()) {
        return std::nullopt;
    } else {
        std::string letters = text_at(encoded, {});
        std::erase_if(letters, [](char c) { return c == '\n' || c == '\r'; });
        const std::optional<std::string> decoded = from_base64(letters);
        content.text = decoded.value_or("");
        if (!decoded || !encoded.is_string()) {
            content.unread =
                fmt::format("{} in the {} is not base64; correct it", key, content.source);
        }
    }
    return content;
}

Content Objects::value_from(const json& reference) const {
    for (const auto& [field, kind] :
         {std::pair("configMapKeyRef", "ConfigMap"), {"secretKeyRef", "Secret"}}) {
        if (const json& entry = value_at(reference, {field}); !entry.is_null()) {
            const std::string name = text_at(entry, {"name"});
            const std::string key = text_at(entry, {"key"});
            return entry_of(kind, name, key)
                .value_or(
                    Content{.unread = fmt::format("the {} {} has no key {}; correct the input",
                                                  kind, name, key)});
        }
    }
    if (text_at(reference, {"fieldRef", "fieldPath"}) == "metadata.namespace" &&
        !x_namespace.empty()) {
        return {.text = x_namespace};
    }
    return {.unread = "its value comes from the running pod; write it into the input"};
}

Environment Objects::environment_of(const json& container) const {
    Environment made;
    for (const json& from : value_at(container, {"envFrom"})) {
        const bool is_secret = from.contains("secretRef");
        const std::string_view kind = is_secret ? "Secret" : "ConfigMap";
        const std::string name = text_at(from, {is_secret ? "secretRef" : "configMapRef", "name"});
        const json& object = find(kind, name);
        if (object.is_null()) {
            made.unread.push_back(missing_object(kind, name));
        }
        for (const std::string& key : keys_of(object)) {
            made.variables[text_at(from, {"prefix"}) + key] =
                entry_of(kind, name, key).value_or(Content());
        }
    }
    for (const json& variable : value_at(container, {"env"})) {
        const json& value = value_at(variable, {"value"});
        const json& reference = value_at(variable, {"valueFrom"});
        const std::string text =
            value.is_string() || value.is_null() ? text_at(value, {}) : kube::to_text(value);
        Content content =
            reference.is_null() ? with_references(text, made.variables) : value_from(reference);
        made.variables[text_at(variable, {"name"})] = std::move(content);
    }
    return made;
}

// source: a volume, or one of the sources of a projected volume.
std::optional<Content> Objects::projected_file(const json& source, const std::string& path) const {
    const bool is_secret = source.contains("secret");
    const json& from = value_at(source, {is_secret ? "secret" : "configMap"});
    const json& items = value_at(from, {"items"});
    std::string key = items.empty() ? path : "";
    for (const json& item : items) {
        key = text_at(item, {"path"}) == path ? text_at(item, {"key"}) : key;
    }
    if (from.is_null() || key.empty()) {
        return std::nullopt;
    }
    return entry_of(is_secret ? "Secret" : "ConfigMap",
                    text_at(from, {from.contains("secretName") ? "secretName" : "name"}), key);
}

std::optional<Content> Objects::file_in(const json& volume, const std::string& path) const {
    std::optional<Content> found = projected_file(volume, path);
    for (const json& source : value_at(volume, {"projected", "sources"})) {
        if (std::optional<Content> file = projected_file(source, path)) {
            found = std::move(file);
        }
    }
    return found;
}

}  // namespace millrace::kube_operator::bitnami
