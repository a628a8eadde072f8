#include "broker/quota/connection_limits.h"

#include <catch2/catch.hpp>
#include <set>

namespace millrace::broker::quota::connection_limits_test {

TEST_CASE("connections are counted by address, listener and broker; refused ones are not") {
    ConnectionLimits counts({});
    const auto admits = [&](const char* listener, const char* address) {
        return counts
            .admit(listener, address, {.broker = {3}, .listener = {2}, .of_address = 1}, {})
            .has_value();
    };
    REQUIRE(admits("A", "1"));
    REQUIRE_FALSE(admits("B", "1"));
    REQUIRE(admits("A", "2"));
    REQUIRE_FALSE(admits("A", "3"));
    REQUIRE(admits("B", "3"));
    REQUIRE_FALSE(admits("B", "4"));
    counts.release("A", "1");
    REQUIRE(admits("A", "1"));
}

TEST_CASE("above a creation rate connections wait their turn, but not for ever") {
    ConnectionLimits counts({});
    ConnectionLimits::Limits limits;
    const bool of_broker = GENERATE(true, false);
    (of_broker ? limits.broker : limits.listener).rate = 2;
    for (int i = 1; i <= 32; ++i) {
        REQUIRE(*counts.admit("A", "1", limits, {}) == std::max(i - 22, 0) * 500ms);
    }
    REQUIRE_FALSE(counts.admit("A", "1", limits, {}).has_value());
    REQUIRE(counts.admit("B", "1", limits, {}).has_value() != of_broker);
    REQUIRE(*counts.admit("A", "1", limits, Instant{6s}) == 0s);
}

TEST_CASE("clients that give up after 10 s and connect again are all served at the rate") {
    ConnectionLimits counts({});
    const ConnectionLimits::Limits limits{.broker = {.rate = 20}};
    std::multiset<Instant> attempts;
    for (int i = 0; i < 1000; ++i) {
        attempts.insert(Instant{});
    }
    while (!attempts.empty() && *attempts.begin() < Instant{50s}) {
        const Instant now = attempts.extract(attempts.begin()).value();
        if (const Result<Duration> delay = counts.admit("A", "1", limits, now); !delay) {
            attempts.insert(now + 1s);
        } else if (*delay >= 10s) {
            attempts.insert(now + 10s);
        }
    }
    REQUIRE(attempts.size() == 0);
}

}  // namespace millrace::broker::quota::connection_limits_test
