#include "operator/api/quantity.h"

#include <algorithm>
#include <array>

namespace millrace::kube_operator::api {
namespace {

constexpr std::int64_t kNano = 1'000'000'000;

Int128 power(Int128 base, std::int64_t exponent) {
    Int128 out = 1;
    for (std::int64_t i = 0; i < exponent; ++i) {
        out *= base;
    }
    return out;
}

// Returns the factor in billionths.
std::optional<Int128> factor_of(std::string_view suffix) {
    // Each decimal suffix is 1000 times the one before it, and each binary one 1024 times.
    constexpr std::array<std::string_view, 10> kDecimal{"n", "u", "m", "",  "k",
                                                        "M", "G", "T", "P", "E"};
    constexpr std::array<std::string_view, 7> kBinary{"", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"};
    if (const auto found = std::ranges::find(kDecimal, suffix); found != kDecimal.end()) {
        return power(1000, found - kDecimal.begin());
    }
    if (const auto found = std::ranges::find(kBinary, suffix); found != kBinary.end()) {
        return kNano * power(1024, found - kBinary.begin());
    }
    if (suffix.size() < 2 || (suffix[0] != 'e' && suffix[0] != 'E')) {
        return std::nullopt;
    }
    int exponent = 0;
    const char* last = suffix.data() + suffix.size();
    const char* first = suffix.data() + (suffix[1] == '+' ? 2 : 1);
    const auto read = std::from_chars(first, last, exponent);
    if (read.ec != std::errc() || read.ptr != last || exponent > 18 || exponent < -9) {
        return std::nullopt;
    }
    return power(10, exponent + 9);
}

bool digit(char c) {
    return c >= '0' && c <= '9';
}

}  // namespace

std::optional<Quantity> Quantity::parse(std::string_view text) {
    constexpr std::size_t kDigitsMax = 18;
    const bool negative = text.starts_with('-');
    if (negative || text.starts_with('+')) {
        text.remove_prefix(1);
    }
    Int128 digits = 0;
    std::size_t count = 0;
    int decimals = 0;
    std::size_t at = 0;
    bool after_point = false;
    for (; at < text.size() && (digit(text[at]) || (text[at] == '.' && !after_point)); ++at) {
        if (text[at] == '.') {
            after_point = true;
            continue;
        }
        if (++count > kDigitsMax) {
            return std::nullopt;
        }
        digits = digits * 10 + (text[at] - '0');
        decimals += after_point ? 1 : 0;
    }
    const std::optional<Int128> factor = factor_of(text.substr(at));
    if (count == 0 || !factor) {
        return std::nullopt;
    }
    constexpr Int128 kLargest = Int128{1} << 126;
    if (digits != 0 && *factor > kLargest / digits) {
        return std::nullopt;
    }
    Quantity out;
    const Int128 scale = power(10, decimals);
    // Fractions below one billionth are rounded up, as the API does.
    out.x_nanos = (digits * *factor + scale - 1) / scale;
    out.x_nanos = negative ? -out.x_nanos : out.x_nanos;
    return out;
}

}  // namespace millrace::kube_operator::api
