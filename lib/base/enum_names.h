// The words by which messages and stored objects name the values of an enum.
#pragma once

#include <algorithm>
#include <span>
#include <string_view>

namespace millrace {

// `names` is in the order of the values, which count from 0. A word that is not among them, such as
// one of a later release, gives Enum::unknown.
template <class Enum>
constexpr Enum enum_named(std::span<const std::string_view> names, std::string_view word) {
    const auto found = std::ranges::find(names, word);
    return found == names.end() ? Enum::unknown : static_cast<Enum>(found - names.begin());
}

}  // namespace millrace
