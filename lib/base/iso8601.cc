#include "lib/base/iso8601.h"

#include <algorithm>
#include <string>

#include "lib/base/text.h"

namespace millrace {

namespace {

// Whether the text is the shape, with any digit in place of each 0.
bool has_time_shape(std::string_view text, std::string_view shape) {
    return std::ranges::equal(text, shape, [](char given, char wanted) {
        return wanted == '0' ? given >= '0' && given <= '9' : given == wanted;
    });
}

int time_field(std::string_view text, std::size_t position, std::size_t length = 2) {
    return parse_integer<int>(text.substr(position, length)).value_or(0);
}

std::optional<std::chrono::minutes> parse_time_zone(std::string_view zone) {
    if (zone == "Z") {
        return std::chrono::minutes(0);
    }
    if ((!has_time_shape(zone, "+00:00") && !has_time_shape(zone, "-00:00")) ||
        time_field(zone, 1) > 23 || time_field(zone, 4) > 59) {
        return std::nullopt;
    }
    const std::chrono::minutes offset(time_field(zone, 1) * 60 + time_field(zone, 4));
    return zone.starts_with('-') ? -offset : offset;
}

}  // namespace

std::optional<WallTime> parse_iso8601(std::string_view text) {
    using namespace std::chrono;
    constexpr std::string_view kShape = "0000-00-00T00:00:00";
    if (!has_time_shape(text.substr(0, kShape.size()), kShape)) {
        return std::nullopt;
    }
    std::string_view rest = text.substr(kShape.size());
    std::string fraction;
    if (rest.starts_with('.')) {
        fraction = rest.substr(1, rest.find_first_not_of("0123456789", 1) - 1);
        rest.remove_prefix(fraction.empty() ? 0 : 1 + fraction.size());
    }
    fraction.resize(3, '0');
    const year_month_day date(year(time_field(text, 0, 4)),
                              month(static_cast<unsigned>(time_field(text, 5))),
                              day(static_cast<unsigned>(time_field(text, 8))));
    const hours hour(time_field(text, 11));
    const minutes minute(time_field(text, 14));
    const seconds second(time_field(text, 17));
    const std::optional<minutes> offset = parse_time_zone(rest);
    if (!offset || !date.ok() || hour.count() > 23 || minute.count() > 59 || second.count() > 59) {
        return std::nullopt;
    }
    const milliseconds since_epoch = sys_days(date).time_since_epoch() + hour + minute + second +
                                     milliseconds(time_field(fraction, 0, 3)) - *offset;
    return WallTime{since_epoch.count()};
}

}  // namespace millrace
