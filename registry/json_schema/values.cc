#include "registry/json_schema/values.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <numeric>
#include <utility>

#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::registry::json_schema {
namespace {

constexpr std::array<std::pair<std::string_view, Types>, 7> kTypeNames = {{
    {"null", kNull},
    {"boolean", kBoolean},
    {"number", kNumber},
    {"integer", kInteger},
    {"string", kString},
    {"array", kArray},
    {"object", kObject},
}};

bool is_small_integer(Number number) {
    return number == std::floor(number) && std::fabs(number) < 0x1p64L;
}

// digits * 10^exponent, where the digits do not end with 0.
struct Decimal {
    std::uint64_t digits = 0;
    int exponent = 0;
};

// The number is positive.
Decimal decimal_of(Number number) {
    const std::string text = text_of(number);
    const std::vector<std::string_view> parts = split_text(text, 'e');
    Decimal decimal;
    decimal.exponent = parts.size() > 1 ? parse_integer<int>(trim_text(parts[1], "+")).value() : 0;
    bool is_behind_point = false;
    for (const char c : parts[0]) {
        if (c == '.') {
            is_behind_point = true;
            continue;
        }
        decimal.digits = decimal.digits * 10 + static_cast<std::uint64_t>(c - '0');
        decimal.exponent -= is_behind_point ? 1 : 0;
    }
    for (; decimal.digits % 10 == 0; decimal.digits /= 10) {
        ++decimal.exponent;
    }
    return decimal;
}

void append_identity(std::string& out, const OrderedJson& value) {
    if (value.is_number()) {
        // Integers beyond 64 bits keep their digits, which a Number would round.
        const bool is_huge = value.kind == OrderedJson::Kind::integer && value.text.size() > 18;
        out += is_huge ? value.text : text_of(number_of(value));
        return;
    }
    if (value.children.empty()) {
        append_json(out, value);
        return;
    }
    out += value.is_object() ? '{' : '[';
    for (std::size_t at = 0; at < value.children.size(); ++at) {
        const OrderedJson& child = value.children[value.is_object() ? value.by_key[at] : at];
        if (value.is_object()) {
            append_json_string(out, child.key);
            out += ':';
        }
        append_identity(out, child);
        out += ',';
    }
    out.back() = value.is_object() ? '}' : ']';
}

}  // namespace

Types types_named(std::string_view name) {
    for (const auto& [known, types] : kTypeNames) {
        if (known == name) {
            return types;
        }
    }
    return 0;
}

std::string names_of(Types types) {
    std::string names;
    for (const auto& [name, named] : kTypeNames) {
        if ((types & named) == named) {
            names += (names.empty() ? "" : " or ") + std::string(name);
            types &= ~named;
        }
    }
    if (types == kFraction) {
        names += names.empty() ? "number with a fraction" : " or number with a fraction";
    }
    return names;
}

Types type_of(const OrderedJson& value) {
    switch (value.kind) {
        case OrderedJson::Kind::null:
            return kNull;
        case OrderedJson::Kind::boolean:
            return kBoolean;
        case OrderedJson::Kind::integer:
            return kInteger;
        case OrderedJson::Kind::real:
            return value.number() == std::floor(value.number()) ? kInteger : kFraction;
        case OrderedJson::Kind::string:
            return kString;
        case OrderedJson::Kind::array:
            return kArray;
        case OrderedJson::Kind::object:
            break;
    }
    return kObject;
}

Number number_of(const OrderedJson& value) {
    if (value.kind == OrderedJson::Kind::integer) {
        const Number exact = std::strtold(value.text.c_str(), nullptr);
        if (is_small_integer(exact)) {
            return exact;
        }
    }
    constexpr double kLargest = std::numeric_limits<double>::max();
    return std::clamp(value.number(), -kLargest, kLargest);
}

std::string text_of(Number number) {
    if (is_small_integer(number)) {
        return (number < 0 ? "-" : "") +
               std::to_string(static_cast<std::uint64_t>(std::fabs(number)));
    }
    return fmt::format("{}", static_cast<double>(number));
}

bool is_multiple(Number number, Number divisor) {
    if (number == 0) {
        return true;
    }
    const Decimal above = decimal_of(std::fabs(number));
    const Decimal below = decimal_of(divisor);
    // What the digits do not cancel has to divide the power of ten that is left.
    std::uint64_t rest = below.digits / std::gcd(above.digits, below.digits);
    for (int power = below.exponent; power < above.exponent && rest > 1; ++power) {
        rest /= std::gcd(rest, std::uint64_t{10});
    }
    return above.exponent >= below.exponent && rest == 1;
}

std::string identity_of(const OrderedJson& value) {
    std::string identity;
    append_identity(identity, value);
    return identity;
}

std::string in_quotes(std::string_view text) {
    return "'" + unicode::excerpt(text) + "'";
}

}  // namespace millrace::registry::json_schema
