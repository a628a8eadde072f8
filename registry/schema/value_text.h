// Single values of records as JSON text, and from it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "lib/base/ordered_json.h"

namespace millrace::registry {

// The double with the shortest digits that identify the float, so that 0.1f is printed as 0.1.
double shortest_double(float number);
// As Java prints it. NaN and the infinities are strings.
std::string real_json(double number);
// The digits of a big-endian two's complement, divided by 10^scale. Nothing if it is too long.
std::optional<std::string> decimal_text(std::string_view unscaled, std::int32_t scale);
// The reverse, for a JSON number. Nothing if it is none, is too long, or would have to be rounded.
std::optional<std::string> decimal_bytes(std::string_view number, std::int32_t scale);
// The places that a JSON number is written with, such as 2 for 1.50, and -3 for 1e3.
std::int32_t scale_of(std::string_view number);

inline constexpr std::int64_t kNanosPerSecond = 1'000'000'000;
// Empty for 0, or a point with 3, 6 or 9 digits.
std::string fraction_text(std::int64_t nanos);
// Such as 2026-01-31T12:34:56.250, without a zone. Nothing outside the years 1 to 9999.
std::optional<std::string> date_time_text(std::int64_t seconds, std::int64_t nanos);

struct SecondsAndNanos {
    std::int64_t seconds = 0;
    std::int64_t nanos = 0;
};
// Removes the fraction of a second from the text, and returns it in nanoseconds.
std::int64_t take_nanos(std::string& text);
// Takes RFC 3339 with a zone, in the same years.
std::optional<SecondsAndNanos> instant_in(std::string text);

// An upper bound, which is taken before any memory is spent on the values.
std::size_t count_json_values(std::string_view text);
// Reads the JSON of a record. Errors: malformed, too_large.
Result<OrderedJson> read_record_json(std::string_view text,
                                     Fractions fractions = Fractions::rounded);
// The digits of a whole number, also if it is written as 1.0 or 1e3. Empty for another value.
std::string whole_digits(const OrderedJson& value);
// The bits of a float (4 bytes) or a double (8), from a number, "NaN", "Infinity" or "-Infinity".
Result<std::uint64_t> real_bits(const OrderedJson& value, std::size_t size);

// For messages: a scalar as JSON, cut if it is long, or the kind of another value.
std::string value_excerpt(const OrderedJson& value);
// The error "expected <what>, but found <the value>".
std::unexpected<Error> wrong_value(std::string_view what, const OrderedJson& value);

}  // namespace millrace::registry
