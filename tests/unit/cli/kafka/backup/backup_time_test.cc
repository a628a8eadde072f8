#include "cli/kafka/backup/backup_time.h"

#include <catch2/catch.hpp>

namespace millrace::cli::backup_time_test {
namespace {

constexpr std::int64_t kInstant = 1'772'375'400'000;  // 2026-03-01T14:30:00Z

TEST_CASE("An instant is read as people and programs write it") {
    const std::string text =
        GENERATE("2026-03-01T14:30:00Z", "2026-03-01t14:30:00z", "2026-03-01 14:30Z",
                 "2026-03-01 14:30:00 UTC", "2026-3-1 14:30 gmt", "2026/03/01 14:30:00 +0000",
                 "2026-03-01T15:30:00+01:00", "2026-03-01 15:30+01", "2026-03-01 9:30 -5",
                 "2026-03-01T20:00:00+0530", "2026-03-02T03:30:00+13:00", "20260301T143000Z",
                 "20260301T1530+0100", "2026-03-01 15:30:00 +0100 CET",
                 "2026-03-01T15:30+01:00[Europe/Berlin]", "2026-03-01T14:30Z[UTC]",
                 "[2026-03-01 14:30:00,000Z]", " \"2026-03-01T14:30:00Z\"\r\n", "1772375400000",
                 "2026-03-01\u00a009:30\u221205:00", "2026\u201303\u201301 14\uff1a30 Z");
    CAPTURE(text);
    REQUIRE(parse_instant(text).value_or(-1) == kInstant);
}

TEST_CASE("A fraction of a second is cut off, so that no later cut is taken") {
    REQUIRE(parse_instant("2026-03-01T14:30:00.5Z").value() == kInstant + 500);
    REQUIRE(parse_instant("2026-03-01T14:30:00,025Z").value() == kInstant + 25);
    REQUIRE(parse_instant("2026-03-01T14:30:00.999999999Z").value() == kInstant + 999);
}

TEST_CASE("A time that could mean several instants, or none, is refused with the reason") {
    const auto [text, reason] = GENERATE(table<std::string, std::string>({
        {" ", "is empty"},
        {"2026-03-01T14:30:00", "has no time zone"},
        {"2026-03-01 14:30:00,123", "has no time zone"},
        {"2026-03-01", "has no time of day"},
        {"14:30Z", "does not begin with the year"},
        {"03/01/2026 14:30Z", "does not begin with the year"},
        {"01.03.2026 14:30Z", "does not begin with the year"},
        {"yesterday", "does not begin with the year"},
        {"2026-02-29T14:30Z", "does not exist"},
        {"2026-03-01T24:30Z", "no valid time of day"},
        {"2026-03-01T14Z", "no valid time of day"},
        {"2026-03-01T14:30:001Z", "no valid time of day"},
        {"2026-03-01 2:30 pm +01:00", "AM and PM"},
        {"2026-03-01 2:30 +01:00 PM", "no valid offset"},
        {"2026-03-01 14:30 CST", "names of zones are ambiguous"},
        {"2026-03-01 14:30 UTC+1", "not an offset"},
        {"2026-03-01 14:30 01:00", "not an offset"},
        {"2026-03-01T14:30+25:00", "no valid offset"},
        {"2026-03-01T14:30+530", "no valid offset"},
        {"2026-03-01T14:30+01:00Z", "no valid offset"},
        {"1969-12-31T23:59:59.999Z", "before 1970"},
        {"1772375400", "13 digits"},
        {"20260301", "13 digits"},
        {"-1", "does not begin with the year"},
    }));
    CAPTURE(text);
    const auto read = parse_instant(text);
    REQUIRE_FALSE(read.has_value());
    REQUIRE_THAT(read.error().message, Catch::Contains(reason));
}

TEST_CASE("The printed time of a cut chooses that cut") {
    REQUIRE(instant_text(kInstant + 7) == "2026-03-01T14:30:00.007Z");
    REQUIRE(parse_instant(instant_text(kInstant + 7)).value() == kInstant + 7);
    REQUIRE(instant_text(-1) == "unknown");
}

}  // namespace
}  // namespace millrace::cli::backup_time_test
