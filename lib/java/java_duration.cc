#include "lib/java/java_duration.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cmath>

#include "lib/base/java_values.h"

namespace millrace::kafka {

Result<std::int64_t> parse_duration(std::string_view text) {
    const auto wrong = [given = text] {
        return fail(
            Errc::invalid_argument,
            fmt::format("Text cannot be parsed to a Duration: '{}'; it looks like P1DT2H30M",
                        given));
    };
    const bool negative = text.starts_with('-');
    text.remove_prefix(negative || text.starts_with('+') ? 1 : 0);
    if (text.empty() || (text.front() != 'P' && text.front() != 'p')) {
        return wrong();
    }
    text.remove_prefix(1);
    constexpr std::string_view kUnits = "DHMS";
    constexpr std::array<double, 4> kSeconds{86'400, 3'600, 60, 1};
    double millis = 0;
    std::size_t next = 0;  // units come in their order, and those of a day behind a T
    bool in_day = false;
    bool any = false;
    while (!text.empty()) {
        if (!in_day && (text.front() == 'T' || text.front() == 't')) {
            in_day = true;
            any = false;
            next = std::max<std::size_t>(next, 1);
            text.remove_prefix(1);
            continue;
        }
        const std::size_t end = text.find_first_not_of("0123456789.+-");
        const auto number = java::parse_double(text.substr(0, end));
        const std::size_t unit = end == std::string_view::npos
                                     ? std::string_view::npos
                                     : kUnits.find(static_cast<char>(
                                           std::toupper(static_cast<unsigned char>(text[end]))));
        if (!number || end == 0 || unit == std::string_view::npos || unit < next ||
            in_day != (unit > 0)) {
            return wrong();
        }
        millis += *number * kSeconds[unit] * 1000;
        next = unit + 1;
        any = true;
        text.remove_prefix(end + 1);
    }
    if (!any || std::abs(millis) > 9e15) {
        return wrong();
    }
    return static_cast<std::int64_t>(negative ? -millis : millis);
}

}  // namespace millrace::kafka
