#include "cli/frame/moment.h"

#include <algorithm>
#include <map>

#include "lib/base/iso8601.h"
#include "lib/base/text.h"

namespace millrace::cli {

Result<WallTime> parse_moment(std::string_view text, WallTime now) {
    std::string full = upper_case(text) + (text.size() == 10 ? "T00:00:00Z" : "");
    std::ranges::replace(full, ' ', 'T');
    if (const auto time = parse_iso8601(full); time || text == "now") {
        return time.value_or(now);
    }
    // The length tells seconds, milliseconds and nanoseconds apart. Other numbers are mistakes.
    const std::int64_t number = parse_integer<std::int64_t>(text).value_or(-1);
    if (number == 0 ||
        (number > 0 && (text.size() == 10 || text.size() == 13 || text.size() == 19))) {
        return WallTime{text.size() == 10   ? number * 1000
                        : text.size() == 19 ? number / 1'000'000
                                            : number};
    }
    const std::map<std::string_view, std::int64_t> units{
        {"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}, {"d", 86'400'000}};
    text.remove_prefix(text.starts_with('-') ? 1 : 0);
    do {
        const std::string_view digits = text.substr(0, text.find_first_not_of("0123456789"));
        text.remove_prefix(digits.size());
        const auto unit = units.find(text.substr(0, text.find_first_of("0123456789")));
        const auto count = parse_integer<std::int32_t>(digits);
        if (!count || unit == units.end()) {
            return fail(
                Errc::invalid_argument,
                "write a time with its zone, such as 2026-01-31T12:00:00Z, a date, an age such as 90s or 1h30m, or milliseconds since 1970");
        }
        text.remove_prefix(unit->first.size());
        now.millis = std::max<std::int64_t>(now.millis - *count * unit->second, 0);
    } while (!text.empty());
    return now;
}

}  // namespace millrace::cli
