// Trims, splits and folds ASCII text. unicode.h knows the other spaces, and java_values.h has the
// functions that have to behave like Java's.
#pragma once

#include <charconv>
#include <cstddef>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace millrace {

// Removes any of `characters` from both ends.
std::string_view trim_text(std::string_view text, std::string_view characters = " \t");

// Returns the parts between the separators, including empty ones, so there is at least one. If
// there are more than `parts_max`, the last part holds the rest of the text.
std::vector<std::string_view> split_text(
    std::string_view text, char separator,
    std::size_t parts_max = std::numeric_limits<std::size_t>::max());

// Returns the parts between any of the `separators`, without the empty ones.
std::vector<std::string> words_of(std::string_view text, std::string_view separators);

// Returns nothing unless the whole text is a number that fits the type. Only a signed type takes
// a minus sign, and none takes a plus sign, blanks or a prefix such as 0x.
template <class Integer>
std::optional<Integer> parse_integer(std::string_view text, int base = 10) {
    Integer value = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), value, base);
    return error == std::errc() && end == text.end() ? std::optional(value) : std::nullopt;
}

// These change only the letters A to Z and a to z, whatever the locale is.
std::string lower_case(std::string_view text);
std::string upper_case(std::string_view text);

}  // namespace millrace
