#include "lib/base/condemnation.h"

#include "lib/base/random.h"

namespace millrace::condemnation_test {

TEST_CASE("What is condemned is due after the delay, unless it is withdrawn") {
    Condemnation condemned;
    REQUIRE_FALSE(condemned.renew(10, {0s}, 60s));
    REQUIRE_FALSE(condemned.renew(900, {59s}, 60s));
    REQUIRE(condemned.renew(900, {60s}, 60s) == 10);
    REQUIRE(condemned.renew(20, {118s}, 60s) == 10);
    REQUIRE(condemned.renew(900, {119s}, 60s) == 20);
    REQUIRE(condemned.renew(5, {500s}, 60s) == 5);
    REQUIRE_FALSE(condemned.renew(std::nullopt, {501s}, 60s));
    REQUIRE_FALSE(condemned.renew(5, {502s}, 60s));
    REQUIRE(condemned.renew(7, {502s}, 0s) == 7);
}

TEST_CASE("The due bound is never above a bound within the delay, and lags little more") {
    Random random(1);
    Condemnation condemned;
    std::vector<std::int64_t> bounds;
    for (std::int64_t second = 0; second < 2000; ++second) {
        bounds.push_back(second + random.between(0, 200));
        const auto due = condemned.renew(bounds.back(), {1s * second}, 64s);
        if (second >= 70) {
            REQUIRE(due.value() <= *std::min_element(bounds.end() - 65, bounds.end()));
            REQUIRE(due.value() >= second - 70);
        }
    }
}

}  // namespace millrace::condemnation_test
