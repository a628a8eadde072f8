#include "lib/base/iso8601.h"

namespace iso8601_test {

using namespace millrace;

TEST_CASE("a time has a zone, and may have a fraction") {
    REQUIRE(parse_iso8601("2023-11-14T22:13:20Z") == WallTime{1'700'000'000'000});
    REQUIRE(parse_iso8601("2023-11-14T22:13:20.5Z") == WallTime{1'700'000'000'500});
    REQUIRE(parse_iso8601("2023-11-14T22:13:20.123987Z") == WallTime{1'700'000'000'123});
    REQUIRE(parse_iso8601("2023-11-15T03:43:20.001+05:30") == WallTime{1'700'000'000'001});
    REQUIRE(parse_iso8601("2023-11-14T21:13:20-01:00") == WallTime{1'700'000'000'000});
}

TEST_CASE("other forms of a time give nothing") {
    for (const char* text :
         {"", "yesterday", "2023-11-14", "2023-11-14T22:13:20", "2023-11-14T22:13:20.5",
          "2023-11-14T22:13:20.Z", "2023-11-14 22:13:20Z", "2023-02-29T00:00:00Z",
          "2023-11-14T24:00:00Z", "2023-11-14T22:60:00Z", "2023-11-14T22:13:20+1",
          "2023-11-14T22:13:20+24:00", "2023-11-14T22:13:20Z ", "2023-11-14T-2:13:20Z"}) {
        INFO(text);
        REQUIRE_FALSE(parse_iso8601(text).has_value());
    }
}

}  // namespace iso8601_test
