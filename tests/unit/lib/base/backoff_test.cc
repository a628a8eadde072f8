#include "lib/base/backoff.h"

namespace millrace::backoff_test {

TEST_CASE("Pauses double from the first to the longest, and start again after a success") {
    Backoff backoff(100ms, 500ms);
    std::size_t failures = 0;
    REQUIRE(backoff.pause_after(0) == 0ms);
    for (const Duration pause : {100ms, 200ms, 400ms, 500ms, 500ms}) {
        REQUIRE(backoff.failed() == pause);
        REQUIRE(backoff.pause_after(++failures) == pause);
    }
    backoff.succeeded();
    REQUIRE_FALSE(backoff.is_failing());
    REQUIRE(backoff.failed() == 100ms);
}

TEST_CASE("Pauses without a limit do not overflow") {
    REQUIRE(Backoff(Duration(1), Duration::max()).pause_after(SIZE_MAX) == Duration::max());
}

TEST_CASE("Only a reset ends a pause that has begun") {
    Backoff backoff(1s, 60s);
    backoff.failed(Instant{10s});
    backoff.failed(Instant{20s}, 1500ms);
    backoff.succeeded();
    REQUIRE(backoff.until() == Instant{21500ms});
    backoff.reset();
    REQUIRE(backoff.until() == Instant{});
}

TEST_CASE("Jitter keeps at least half of a pause") {
    Random random(1);
    std::set<Duration::rep> drawn;
    for (int count = 0; count < 100; ++count) {
        drawn.insert(with_jitter(Duration(4), random).count());
    }
    REQUIRE(drawn == std::set<Duration::rep>{2, 3, 4});
    REQUIRE(with_jitter(0s, random) == 0s);
}

}  // namespace millrace::backoff_test
