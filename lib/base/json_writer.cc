#include "lib/base/json_writer.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

#include "lib/base/ordered_json.h"
#include "lib/base/unicode.h"

namespace millrace {
namespace {

std::string shown_json_string(std::string_view text) {
    return unicode::is_utf8(text) ? json_string(text) : json_string(unicode::visible(text));
}

}  // namespace

std::string json_string(std::string_view text) {
    std::string json;
    append_json_string(json, text);
    return json;
}

void ObjectText::begin(std::string_view key) {
    x_text += x_text.empty() ? '{' : ',';
    append_json_string(x_text, key);
    x_text += ':';
}

ObjectText& ObjectText::text(std::string_view key, std::string_view value) {
    begin(key);
    append_json_string(x_text, value);
    return *this;
}

ObjectText& ObjectText::shown(std::string_view key, std::optional<std::string_view> value) {
    return json(key, value ? shown_json_string(*value) : "null");
}

ObjectText& ObjectText::shown_list(std::string_view key, std::span<const std::string> values) {
    ArrayText list;
    for (const std::string& value : values) {
        list.add(shown_json_string(value));
    }
    return json(key, list.close());
}

ObjectText& ObjectText::numbers(std::string_view key, std::span<const std::int32_t> values) {
    return json(key, fmt::format("[{}]", fmt::join(values, ",")));
}

ObjectText& ObjectText::number(std::string_view key, std::int64_t value) {
    return json(key, std::to_string(value));
}

ObjectText& ObjectText::json(std::string_view key, std::string_view value) {
    if (!value.empty()) {
        begin(key);
        x_text += value;
    }
    return *this;
}

ObjectText& ObjectText::json_list(std::string_view key, std::span<const std::string> values) {
    return json(key, fmt::format("[{}]", fmt::join(values, ",")));
}

ObjectText& ObjectText::members_of(std::string_view object) {
    if (object.size() > 2) {
        x_text += x_text.empty() ? '{' : ',';
        x_text += object.substr(1, object.size() - 2);
    }
    return *this;
}

std::string ObjectText::close() {
    x_text += x_text.empty() ? "{}" : "}";
    return std::exchange(x_text, {});
}

void ArrayText::add(std::string_view json) {
    x_text += x_text.empty() ? '[' : ',';
    x_text += json;
}

std::string ArrayText::close() {
    x_text += x_text.empty() ? "[]" : "]";
    return std::exchange(x_text, {});
}

}  // namespace millrace
