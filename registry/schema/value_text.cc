#include "registry/schema/value_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstdlib>

#include "lib/base/iso8601.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/base/time.h"
#include "lib/base/unicode.h"
#include "registry/schema/codec.h"

namespace millrace::registry {

double shortest_double(float number) {
    std::array<char, 32> digits{};
    const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), number,
                                   std::chars_format::scientific);
    double widened = 0;
    std::from_chars(digits.data(), end.ptr, widened);
    return widened;
}

std::string real_json(double number) {
    return std::isfinite(number) ? java::to_text(number) : '"' + java::to_text(number) + '"';
}

std::optional<std::string> decimal_text(std::string_view unscaled, std::int32_t scale) {
    // The conversion takes quadratic time. These bytes hold 150 digits.
    constexpr std::size_t kBytesMax = 64;
    constexpr std::int32_t kScaleMax = 200;
    if (unscaled.size() > kBytesMax || scale > kScaleMax || scale < -kScaleMax) {
        return std::nullopt;
    }
    const bool is_negative = !unscaled.empty() && (unscaled.front() & 0x80) != 0;
    std::string digits;  // the least significant one first
    const auto multiply_and_add = [&digits](int factor, int carry) {
        for (char& digit : digits) {
            carry += (digit - '0') * factor;
            digit = static_cast<char>('0' + carry % 10);
            carry /= 10;
        }
        for (; carry > 0; carry /= 10) {
            digits += static_cast<char>('0' + carry % 10);
        }
    };
    for (const char byte : unscaled) {
        multiply_and_add(256, static_cast<std::uint8_t>(is_negative ? ~byte : byte));
    }
    multiply_and_add(1, is_negative ? 1 : 0);
    const auto places = static_cast<std::size_t>(std::abs(scale));
    if (scale > 0) {
        digits.resize(std::max(digits.size(), places + 1), '0');
        digits.insert(places, 1, '.');
    } else {
        digits.insert(0, digits.empty() ? 1 : places, '0');
    }
    digits += is_negative ? "-" : "";
    return std::string(digits.rbegin(), digits.rend());
}

std::int32_t scale_of(std::string_view number) {
    const std::size_t end = std::min(number.find_first_of("eE"), number.size());
    const std::string_view power = end < number.size() ? number.substr(end + 1) : "0";
    const std::size_t point = number.find('.');
    return static_cast<std::int32_t>(point < end ? end - point - 1 : 0) -
           parse_integer<std::int16_t>(trim_text(power, "+")).value_or(INT16_MAX);
}

std::optional<std::string> decimal_bytes(std::string_view number, std::int32_t scale) {
    constexpr std::int64_t kDigitsMax = 400;
    const std::int64_t zeros = std::int64_t{scale} - scale_of(number);
    if (std::ssize(number) + std::abs(zeros) > kDigitsMax ||
        number.find_first_of(" \t\r\n") != std::string_view::npos ||
        !read_ordered_json(number).value_or(OrderedJson()).is_number()) {
        return std::nullopt;
    }
    std::string digits(number.substr(0, number.find_first_of("eE")));
    std::erase_if(digits, [](char c) { return c < '0' || c > '9'; });
    const auto kept =
        static_cast<std::size_t>(std::max<std::int64_t>(std::ssize(digits) + zeros, 0));
    if (digits.find_first_not_of('0', kept) != std::string::npos) {
        return std::nullopt;
    }
    digits.resize(kept, '0');
    std::string bytes((kept / 2) + 1, '\0');  // the least significant one first
    for (const char digit : digits) {
        int carry = number.starts_with('-') ? '0' - digit : digit - '0';
        for (char& byte : bytes) {
            carry += static_cast<std::uint8_t>(byte) * 10;
            byte = static_cast<char>(carry);
            carry >>= 8;
        }
    }
    while (bytes.size() > 1 && bytes.back() == ((bytes.end()[-2] & 0x80) != 0 ? '\xff' : '\0')) {
        bytes.pop_back();
    }
    return std::string(bytes.rbegin(), bytes.rend());
}

std::string fraction_text(std::int64_t nanos) {
    std::string text = nanos == 0 ? "" : fmt::format(".{:09}", nanos);
    while (text.ends_with("000")) {
        text.resize(text.size() - 3);
    }
    return text;
}

std::optional<std::string> date_time_text(std::int64_t seconds, std::int64_t nanos) {
    constexpr std::int64_t kFirst = -62'135'596'800;
    constexpr std::int64_t kLast = 253'402'300'799;
    if (seconds < kFirst || seconds > kLast || nanos < 0 || nanos >= kNanosPerSecond) {
        return std::nullopt;
    }
    std::string text = to_iso8601({seconds * 1000});
    text.pop_back();
    return text + fraction_text(nanos);
}

std::int64_t take_nanos(std::string& text) {
    const std::size_t point = text.find('.');
    if (point == std::string::npos) {
        return 0;
    }
    std::string digits =
        text.substr(point + 1, text.find_first_not_of("0123456789", point + 1) - point - 1);
    text.erase(point, digits.size() + 1);
    digits.resize(9, '0');
    return parse_integer<std::int64_t>(digits).value_or(0);
}

std::optional<SecondsAndNanos> instant_in(std::string text) {
    const bool is_valid = parse_iso8601(text).has_value();
    const std::int64_t nanos = take_nanos(text);
    const auto whole = is_valid ? parse_iso8601(text) : std::nullopt;
    if (!whole || !date_time_text(whole->millis / 1000, nanos)) {
        return std::nullopt;
    }
    return SecondsAndNanos{whole->millis / 1000, nanos};
}

std::size_t count_json_values(std::string_view text) {
    std::size_t count = 0;
    bool is_in_string = false;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const char c = text[at];
        if (c == '"') {
            is_in_string = !is_in_string;
        } else if (is_in_string) {
            at += c == '\\' ? 1 : 0;
        } else if (c == ',' || c == '[' || c == '{') {
            ++count;
        }
    }
    return count;
}

Result<OrderedJson> read_record_json(std::string_view text, Fractions fractions) {
    // The parser would take a zero byte for the end of the text.
    if (text.contains('\0')) {
        return fail(Errc::malformed, "it is not JSON: it has a zero byte");
    }
    if (text.size() > kJsonElementsMax && count_json_values(text) > kJsonElementsMax) {
        return fail(Errc::too_large,
                    fmt::format("the JSON has more than {} fields and items", kJsonElementsMax));
    }
    return with_context("the JSON cannot be read", read_ordered_json(text, fractions));
}

std::string whole_digits(const OrderedJson& value) {
    constexpr double kExactMax = 0x1p53;
    if (value.kind == OrderedJson::Kind::real) {
        const double number = value.number();
        const bool is_whole = std::abs(number) < kExactMax && std::trunc(number) == number;
        return is_whole ? std::to_string(static_cast<std::int64_t>(number)) : "";
    }
    return value.kind == OrderedJson::Kind::integer ? value.text : "";
}

Result<std::uint64_t> real_bits(const OrderedJson& value, std::size_t size) {
    if (!value.is_number() && value.text != "NaN" && value.text != "Infinity" &&
        value.text != "-Infinity") {
        return wrong_value("a number", value);
    }
    if (size == sizeof(double)) {
        return std::bit_cast<std::uint64_t>(value.number());
    }
    const float number = std::strtof(value.text.c_str(), nullptr);
    if (value.is_number() && std::isinf(number)) {
        return wrong_value("a number in the range of a float", value);
    }
    return std::bit_cast<std::uint32_t>(number);
}

std::string value_excerpt(const OrderedJson& value) {
    if (value.is_array() || value.is_object()) {
        return value.is_array() ? "an array" : "an object";
    }
    const std::string text = unicode::excerpt(value.text, 40);
    return value.is_string() ? '"' + text + '"' : text;
}

std::unexpected<Error> wrong_value(std::string_view what, const OrderedJson& value) {
    return fail(Errc::malformed,
                fmt::format("expected {}, but found {}", what, value_excerpt(value)));
}

}  // namespace millrace::registry
