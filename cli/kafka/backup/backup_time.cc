#include "cli/kafka/backup/backup_time.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>

#include "broker/backup/format/names.h"
#include "cli/frame/options.h"
#include "lib/base/text.h"
#include "lib/base/time.h"
#include "lib/base/unicode.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kDigits = "0123456789";
constexpr std::size_t kTimestampDigits = 13;
constexpr std::int64_t kMinuteMillis = 60'000;

std::unexpected<Error> refuse_time(std::string_view why) {
    return fail(Errc::invalid_argument,
                fmt::format("{}. Write it as 2026-03-01T14:30:00Z for UTC, or with the offset of "
                            "your zone, as 2026-03-01T14:30:00+01:00",
                            why));
}

// In upper case, and without what editors, input methods and log files add.
std::string plain_time(std::string_view given) {
    const std::string narrow = half_width(unicode::trim_spaces(given));
    std::string plain;
    for (std::string_view rest = narrow; !rest.empty();) {
        if (strip_dashes(rest) > 0) {
            plain += '-';
        } else if (const auto after = unicode::trim_leading_spaces(rest); after != rest) {
            plain += ' ';
            rest = after;
        } else {
            plain += rest.front();
            rest.remove_prefix(1);
        }
    }
    return upper_case(trim_text(plain, " \"'[]\r\n"));
}

class InstantReader {
 public:
    explicit InstantReader(std::string_view text) : x_rest(text) {}

    Result<std::int64_t> read() {
        const std::int64_t day = TRY(read_date());
        if (!skip("T") && !skip(" ") && !skip("_")) {
            return refuse_time("has no time of day");
        }
        const std::int64_t clock = TRY(read_clock());
        const std::int64_t instant = day + clock - TRY(read_zone());
        // To the brokers, a negative time means the latest cut.
        return instant < 0 ? refuse_time("is before 1970") : Result<std::int64_t>(instant);
    }

 private:
    bool skip(std::string_view word) {
        const bool is_there = x_rest.starts_with(word);
        x_rest.remove_prefix(is_there ? word.size() : 0);
        return is_there;
    }
    std::size_t digits_ahead() const {
        return std::min(x_rest.find_first_not_of(kDigits), x_rest.size());
    }
    std::optional<int> number(std::size_t least, std::size_t most) {
        const std::size_t count = std::min(digits_ahead(), most);
        const auto value = parse_integer<int>(x_rest.substr(0, count));
        x_rest.remove_prefix(count);
        return count < least ? std::nullopt : value;
    }

    Result<std::int64_t> read_date() {
        const auto year = number(4, 4);
        const bool is_separated = skip("-") || skip("/") || skip(".");
        const std::size_t least = is_separated ? 1 : 2;
        const auto month = number(least, 2);
        const bool goes_on = !is_separated || skip("-") || skip("/") || skip(".");
        const auto day = number(least, 2);
        if (!year || !month || !day || !goes_on || digits_ahead() > 0) {
            return refuse_time("does not begin with the year, the month and the day");
        }
        const std::chrono::year_month_day date{std::chrono::year(*year),
                                               std::chrono::month(static_cast<unsigned>(*month)),
                                               std::chrono::day(static_cast<unsigned>(*day))};
        if (!date.ok()) {
            return refuse_time("has a date that does not exist");
        }
        return std::chrono::milliseconds(std::chrono::sys_days(date).time_since_epoch()).count();
    }

    Result<std::int64_t> read_clock() {
        const auto hour = number(1, 2);
        const bool has_colons = skip(":");
        const auto minute = number(2, 2);
        const bool has_seconds = has_colons ? skip(":") : digits_ahead() > 0;
        const auto second = has_seconds ? number(2, 2) : 0;
        if (!hour || !minute || !second || *hour > 23 || *minute > 59 || *second > 59 ||
            digits_ahead() > 0) {
            return refuse_time("has no valid time of day");
        }
        std::int64_t millis = (std::int64_t{*hour} * 60 + *minute) * kMinuteMillis;
        millis += std::int64_t{*second} * 1000;
        if (has_seconds && (skip(".") || skip(","))) {
            std::string fraction(x_rest.substr(0, digits_ahead()));
            x_rest.remove_prefix(fraction.size());
            fraction.resize(3, '0');
            millis += parse_integer<int>(fraction).value_or(0);
        }
        return millis;
    }

    // How far the zone is ahead of UTC.
    Result<std::int64_t> read_zone() {
        skip(" ");
        if (x_rest.empty()) {
            return refuse_time("has no time zone, so it could mean several instants");
        }
        if (x_rest.starts_with("AM") || x_rest.starts_with("PM")) {
            return refuse_time("needs the hours 0 to 23 in place of AM and PM");
        }
        const bool is_utc = skip("UTC") || skip("GMT") || skip("Z");
        if (is_utc && (x_rest.empty() || x_rest == "[UTC")) {
            return 0;
        }
        // People and the variable TZ give the sign of "UTC+1" opposite meanings.
        const int sign = skip("-") ? -1 : static_cast<int>(skip("+"));
        if (is_utc || sign == 0) {
            return refuse_time(
                "has a zone that is not an offset, and names of zones are ambiguous");
        }
        const auto hours = number(1, 2);
        const auto minutes = skip(":") || digits_ahead() > 0 ? number(2, 2) : 0;
        if (!hours || !minutes || *hours > 14 || *minutes > 59 || !is_zone_name(x_rest)) {
            return refuse_time("has no valid offset from UTC");
        }
        return sign * (std::int64_t{*hours} * 60 + *minutes) * kMinuteMillis;
    }

    // Go and Java print the name of the zone behind its offset.
    static bool is_zone_name(std::string_view rest) {
        const bool is_word = rest.starts_with(' ') && rest != " AM" && rest != " PM" &&
                             std::ranges::all_of(rest.substr(1), [](char letter) {
                                 return letter >= 'A' && letter <= 'Z';
                             });
        return rest.empty() || rest.starts_with('[') || is_word;
    }

    std::string_view x_rest;
};

}  // namespace

Result<std::int64_t> parse_instant(std::string_view text) {
    const std::string plain = plain_time(text);
    if (plain.empty()) {
        return refuse_time("is empty");
    }
    if (plain.find_first_not_of(kDigits) != std::string::npos) {
        return InstantReader(plain).read();
    }
    if (plain.size() != kTimestampDigits) {
        return refuse_time("is a number, but not a timestamp of 13 digits in milliseconds");
    }
    return parse_integer<std::int64_t>(plain).value_or(0);
}

std::string instant_text(std::int64_t millis) {
    return millis < 0 ? "unknown" : broker::archive::exact_time(millis);
}

}  // namespace millrace::cli
