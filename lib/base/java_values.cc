#include "lib/base/java_values.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <limits>

#include "lib/base/text.h"

namespace millrace::java {
namespace {

bool take_sign(std::string_view& text) {
    const bool negative = text.starts_with('-');
    if (negative || text.starts_with('+')) {
        text.remove_prefix(1);
    }
    return negative;
}

template <class T>
std::optional<T> whole_number(std::string_view text, int base) {
    const bool negative = take_sign(text);
    const auto value = parse_integer<std::uint64_t>(text, base);
    const auto most =
        static_cast<std::uint64_t>(std::numeric_limits<T>::max()) + (negative ? 1 : 0);
    if (!value || *value > most) {
        return std::nullopt;
    }
    return static_cast<T>(negative ? 0 - *value : *value);
}

// Takes "0x" off the front; what follows is a number in hexadecimal digits with a binary exponent.
bool take_hexadecimal_prefix(std::string_view& text) {
    const bool found = text.starts_with("0x") || text.starts_with("0X");
    if (found) {
        text.remove_prefix(2);
    }
    return found;
}

}  // namespace

std::string_view trim(std::string_view text) {
    const auto is_blank = [](char c) { return static_cast<unsigned char>(c) <= ' '; };
    while (!text.empty() && is_blank(text.front())) {
        text.remove_prefix(1);
    }
    while (!text.empty() && is_blank(text.back())) {
        text.remove_suffix(1);
    }
    return text;
}

std::optional<std::int32_t> parse_int32(std::string_view text) {
    return whole_number<std::int32_t>(trim(text), 10);
}

std::optional<std::int64_t> parse_int64(std::string_view text) {
    return whole_number<std::int64_t>(trim(text), 10);
}

std::optional<std::int32_t> decode_int32(std::string_view text) {
    text = trim(text);
    const bool negative = take_sign(text);
    int base = 10;
    if (take_hexadecimal_prefix(text)) {
        base = 16;
    } else if (text.starts_with('#')) {
        text.remove_prefix(1);
        base = 16;
    } else if (text.size() > 1 && text.starts_with('0')) {
        text.remove_prefix(1);
        base = 8;
    }
    if (text.starts_with('-') || text.starts_with('+')) {
        return std::nullopt;  // a sign stands in front of the prefix only
    }
    const std::string digits = (negative ? "-" : "") + std::string(text);
    return whole_number<std::int32_t>(digits, base);
}

std::optional<double> parse_double(std::string_view text) {
    text = trim(text);
    const bool negative = take_sign(text);
    double value = 0;
    if (text == "NaN" || text == "Infinity") {
        value = text == "NaN" ? std::numeric_limits<double>::quiet_NaN()
                              : std::numeric_limits<double>::infinity();
        return negative ? -value : value;
    }
    const bool hexadecimal = take_hexadecimal_prefix(text);
    const std::string_view exponent = hexadecimal ? "pP" : "eE";
    const bool has_exponent = text.find_first_of(exponent) != std::string_view::npos;
    if (hexadecimal && !has_exponent) {
        return std::nullopt;
    }
    // "1d" and "1f" are literals of Java; in hexadecimal digits these letters count only behind the exponent, which is there.
    if (!text.empty() && std::string_view("dDfF").find(text.back()) != std::string_view::npos) {
        text.remove_suffix(1);
    }
    if (text.empty() || text.find_first_of("iInN") != std::string_view::npos) {
        return std::nullopt;  // "inf" and "nan" are words of C
    }
    const auto format = hexadecimal ? std::chars_format::hex : std::chars_format::general;
    const auto [at, error] = std::from_chars(text.data(), text.data() + text.size(), value, format);
    if (error != std::errc() || at != text.data() + text.size() || text.starts_with('-')) {
        return std::nullopt;
    }
    return negative ? -value : value;
}

std::optional<bool> parse_boolean(std::string_view text) {
    text = trim(text);
    if (equals_ignoring_case(text, "true")) {
        return true;
    }
    if (equals_ignoring_case(text, "false")) {
        return false;
    }
    return std::nullopt;
}

std::vector<std::string_view> parse_list(std::string_view text) {
    if (trim(text).empty()) {
        return {};
    }
    std::vector<std::string_view> parts = split_text(text, ',');
    std::ranges::transform(parts, parts.begin(), trim);
    return parts;
}

std::vector<std::string> list_elements(std::string_view text) {
    std::vector<std::string> parts;
    for (const std::string_view part : parse_list(text)) {
        if (!part.empty()) {
            parts.emplace_back(part);
        }
    }
    return parts;
}

std::string to_text(std::int32_t value) {
    return std::to_string(value);
}

std::string to_text(std::int64_t value) {
    return std::to_string(value);
}

std::string to_text(double value) {
    if (!std::isfinite(value)) {
        return std::isnan(value) ? "NaN" : value < 0 ? "-Infinity" : "Infinity";
    }
    const double size = std::abs(value);
    const bool is_plain = value == 0 || (size >= 1e-3 && size < 1e7);
    std::array<char, 32> buffer{};
    const char* const end =
        std::to_chars(buffer.data(), buffer.data() + buffer.size(), value,
                      is_plain ? std::chars_format::fixed : std::chars_format::scientific)
            .ptr;
    const std::string_view text(buffer.data(), end);
    const std::size_t exponent = std::min(text.find('e'), text.size());
    std::string out(text.substr(0, exponent));
    if (!out.contains('.')) {
        out += ".0";
    }
    if (exponent < text.size()) {
        out += "E" + std::to_string(*parse_int32(text.substr(exponent + 1)));
    }
    return out;
}

std::optional<std::string> big_decimal_text(std::string_view number) {
    constexpr std::int64_t kPlainPowerMin = -6;
    const std::size_t mark = std::min(number.find_first_of("eE"), number.size());
    const auto exponent = parse_int32(mark < number.size() ? number.substr(mark + 1) : "0");
    if (!exponent) {
        return std::nullopt;
    }
    const std::size_t point = number.find('.');
    const auto places = static_cast<std::int64_t>(point < mark ? mark - point - 1 : 0);
    const std::int64_t scale = places - *exponent;
    std::string digits(number.substr(0, mark));
    std::erase_if(digits, [](char c) { return c == '-' || c == '.'; });
    digits.erase(0, std::min(digits.find_first_not_of('0'), digits.size() - 1));
    const std::string sign = number.starts_with('-') && digits != "0" ? "-" : "";
    // The power of ten of the first digit.
    const std::int64_t power = std::ssize(digits) - 1 - scale;
    if (power < INT32_MIN || power > INT32_MAX) {
        return std::nullopt;
    }
    if (scale < 0 || power < kPlainPowerMin) {
        digits.insert(1, digits.size() > 1 ? "." : "");
        return fmt::format("{}{}E{:+}", sign, digits, power);
    }
    digits.insert(0, static_cast<std::size_t>(std::max<std::int64_t>(-power, 0)), '0');
    digits.insert(digits.size() - static_cast<std::size_t>(scale), scale > 0 ? "." : "");
    return sign + digits;
}

bool equals_ignoring_case(std::string_view a, std::string_view b) {
    const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; };
    return std::ranges::equal(a, b, {}, lower, lower);
}

}  // namespace millrace::java
