#include "cli/kafka/admin/group_reset.h"

#include <catch2/catch.hpp>
#include "lib/java/java_duration.h"

namespace millrace::cli::group_reset_test {
namespace {

TEST_CASE("a time is one of UTC unless it says otherwise") {
    REQUIRE(*parse_datetime("1970-01-02T00:00:01.500") == 86'401'500);
    REQUIRE(*parse_datetime("2024-02-29T12:00:00.000Z") == 1'709'208'000'000);
    REQUIRE(*parse_datetime("2024-02-29T12:00:00.000+02:00") == 1'709'200'800'000);
    REQUIRE(*parse_datetime("2024-02-29T12:00:00.000-0230") == 1'709'217'000'000);
    const auto text = GENERATE("", "2024-02-29", "2023-02-29T12:00:00.000", "2024-02-29T12:00:00",
                               "2024-02-29T25:00:00.000", "2024-02-29T12:00:00.000X", "x");
    REQUIRE_FALSE(parse_datetime(text));
}

TEST_CASE("a duration is that of java.time") {
    REQUIRE(*kafka::parse_duration("P1D") == 86'400'000);
    REQUIRE(*kafka::parse_duration("PT1H30M") == 5'400'000);
    REQUIRE(*kafka::parse_duration("P1DT0.5S") == 86'400'500);
    REQUIRE(*kafka::parse_duration("-PT1S") == -1000);
    const auto text = GENERATE("", "P", "PT", "1D", "P1H", "PT1D", "PT1M1H", "P1DT", "PTxS");
    REQUIRE_FALSE(kafka::parse_duration(text));
}

TEST_CASE("offsets are written and read with or without their group") {
    const GroupOffsets groups{{"g", {{{"a", kafka::PartitionId(0)}, 5}}}};
    REQUIRE(offsets_csv(groups, false) == "a,0,5\n");
    REQUIRE(offsets_csv(groups, true) == "g,a,0,5\n");
    REQUIRE(parse_offsets_csv("a,0,5\n\n", "g")->groups == groups);
    REQUIRE(parse_offsets_csv("g,\"a\",0,5", "")->groups == groups);
    REQUIRE_FALSE(parse_offsets_csv("a,0,5", ""));
    REQUIRE_FALSE(parse_offsets_csv("a,x,5", "g"));
}

TEST_CASE("offsets are read as spreadsheets save them, and any group name survives an export") {
    const CommittedOffsets offsets{{{"t", kafka::PartitionId(0)}, 3},
                                   {{"t", kafka::PartitionId(1)}, 4}};
    for (const std::string_view text : {"\ufefft,0,3\r\nt,1,4\r\n", "t,0,3,\rt,1,4,\r,,,\r"}) {
        REQUIRE(parse_offsets_csv(text, "g").value().groups == GroupOffsets{{"g", offsets}});
    }
    const GroupOffsets odd{{" a,\"b\"", offsets}};
    REQUIRE(parse_offsets_csv(offsets_csv(odd, true), "").value().groups == odd);
}

TEST_CASE("a file of offsets that cannot be read is refused with line and cause") {
    const auto refusal = [](std::string_view text) {
        const auto file = parse_offsets_csv(text, "g");
        return file ? "" : file.error().message;
    };
    REQUIRE(refusal("\r\n") == "the file has no offsets");
    REQUIRE(refusal("t,0,3\nt,1,1,234") ==
            "line 2: the row has 4 field(s), but the first row has 3");
    REQUIRE_THAT(refusal("t;0;3"), Catch::Contains("separated by commas"));
    REQUIRE_THAT(refusal("topic,partition,offset\nt,0,3"), Catch::Contains("header"));
    REQUIRE_THAT(
        refusal("t,0,3\nTotal,,3"),
        Catch::StartsWith("line 2: ") && Catch::EndsWith("the partition is not an integer"));
    REQUIRE_THAT(refusal("t\u200bx,0,3"), Catch::Contains("t<U+200B>x"));
}

}  // namespace
}  // namespace millrace::cli::group_reset_test
