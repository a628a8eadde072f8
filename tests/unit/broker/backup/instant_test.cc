#include "broker/backup/take/instant.h"

#include <catch2/catch.hpp>

namespace instant_test {

TEST_CASE("a cut leaves out a topic with the mark of a restore only until that restore opens it") {
    using millrace::broker::backup::is_being_restored;
    millrace::kafka::RestoreOrder order;
    order.epoch_floor = 10'000;
    order.state = "copying";
    REQUIRE(is_being_restored("10000", &order));
    order.state = GENERATE("opening", "unconfirmed", "done");
    REQUIRE_FALSE(is_being_restored("10000", &order));
    REQUIRE(is_being_restored("20000", &order));
    REQUIRE(is_being_restored("10000", nullptr));
}

}  // namespace instant_test
