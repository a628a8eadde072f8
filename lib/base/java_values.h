// Values of settings as the Java servers read them, so that a file or a znode that works there means the same here.
// Every function first takes off what String.trim() takes off: all characters up to the blank (0x20) at both ends.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace millrace::java {

// String.trim()
std::string_view trim(std::string_view text);

// Integer.parseInt and Long.parseLong: digits with an optional sign. Nothing: no such number, or out of range.
std::optional<std::int32_t> parse_int32(std::string_view text);
std::optional<std::int64_t> parse_int64(std::string_view text);

// Integer.decode, by which Integer.getInteger reads a system property (-D): also 0x1f, #1f, and 017 in octal digits.
std::optional<std::int32_t> decode_int32(std::string_view text);

// Double.parseDouble: also 1e3, .5, 5., 1d, 0x1p3, NaN, Infinity.
std::optional<double> parse_double(std::string_view text);

// ConfigDef's booleans: true or false in letters of any case. Nothing: anything else. Boolean.parseBoolean, which takes all other
// texts for false, is parse_boolean(text).value_or(false).
std::optional<bool> parse_boolean(std::string_view text);

// ConfigDef's lists: elements between commas, each trimmed; an empty text is an empty list.
std::vector<std::string_view> parse_list(std::string_view text);
// The same without the empty elements.
std::vector<std::string> list_elements(std::string_view text);

// Numbers as toString() writes them: 5, 0.5, 1.0, 1.0E10.
std::string to_text(std::int32_t value);
std::string to_text(std::int64_t value);
std::string to_text(double value);
// What BigDecimal.toString() writes for a number in JSON's syntax: 1.50, 1E+10, 1E-7. The result is
// empty if the exponent does not fit 32 bits.
std::optional<std::string> big_decimal_text(std::string_view number);

// String.equalsIgnoreCase for letters of ASCII.
bool equals_ignoring_case(std::string_view a, std::string_view b);

}  // namespace millrace::java
