#include "registry/avro/model.h"

#include <algorithm>
#include <array>

#include "lib/base/unicode.h"

namespace millrace::registry::avro {
namespace {

constexpr std::array<std::string_view, 15> kWords = {
    "null",   "boolean", "int",   "long",  "float", "double", "bytes",     "string",
    "record", "enum",    "fixed", "array", "map",   "union",  "unresolved"};

}  // namespace

std::string_view word_of(Kind kind) {
    return kWords[static_cast<std::size_t>(kind)];
}

Kind kind_of(std::string_view word) {
    return static_cast<Kind>(std::find(kWords.begin(), kWords.end() - 1, word) - kWords.begin());
}

Name Name::of(std::string_view text, std::string_view space) {
    const std::size_t dot = text.rfind('.');
    return dot == std::string_view::npos ? Name{text, space}
                                         : Name{text.substr(dot + 1), text.substr(0, dot)};
}

std::string Name::full() const {
    return (space.empty() ? "" : std::string(space) + ".") + std::string(simple);
}

std::string_view Type::member_name(std::uint32_t position) const {
    return kind == Kind::record ? fields[position].name : symbols[position];
}

std::int32_t Type::position_of(std::string_view member) const {
    const auto found = std::lower_bound(
        by_name.begin(), by_name.end(), member,
        [&](std::uint32_t at, std::string_view sought) { return member_name(at) < sought; });
    const bool is_found = found != by_name.end() && member_name(*found) == member;
    return is_found ? static_cast<std::int32_t>(*found) : -1;
}

std::string Type::describe() const {
    return std::string(word_of(kind)) + (is_named() ? " " + in_quotes(name.full()) : "");
}

std::string in_quotes(std::string_view text) {
    return '"' + unicode::excerpt(text) + '"';
}

}  // namespace millrace::registry::avro
