#include "lib/base/clock_verdict.h"

namespace millrace::clock_verdict_test {

using Witness = ClockVerdict::Witness;
constexpr Duration kYear = std::chrono::days(365);

struct Machine {
    Machine() { verdict.await_coordinators(); }

    WallTime time(Duration off = {}) const {
        return {1'800'000'000'000 + to_millis(now.since_start + off)};
    }
    void hear(Witness witness, Duration off = {}) { verdict.hear(witness, time(off), now); }
    void pass(Duration span) {
        for (const Instant end = now + span; now < end; now = now + 10s) {
            verdict.review(time(error), now);
        }
    }
    std::optional<WallTime> expiry() const { return verdict.expiry_time(time(error), now); }

    ClockVerdict verdict;
    Instant now;
    Duration error{};
};

TEST_CASE("Nothing expires before the coordinators are heard, and a small difference is no doubt") {
    Machine machine;
    machine.hear(Witness::store);
    REQUIRE_FALSE(machine.expiry());
    machine.hear(Witness::coordinators, -299s);
    REQUIRE(machine.expiry() == machine.time());
}

TEST_CASE("One witness holds expiry for an hour, and then the earliest clock counts") {
    const Duration off = GENERATE(as<Duration>(), kYear, -kYear, 301s);
    const Witness witness = GENERATE(Witness::coordinators, Witness::store);
    Machine machine;
    machine.hear(Witness::coordinators);
    machine.hear(witness, off);
    machine.pass(3590s);
    REQUIRE_FALSE(machine.expiry());
    machine.pass(30s);
    REQUIRE(machine.expiry() == std::min(machine.time(), machine.time(off)));
    machine.hear(witness);
    REQUIRE(machine.expiry() == machine.time());
}

TEST_CASE("A clock that was wrong from the start is trusted as soon as it is corrected") {
    Machine machine;
    machine.error = kYear;
    machine.hear(Witness::coordinators);
    machine.pass(60s);
    REQUIRE_FALSE(machine.expiry());
    machine.error = {};
    REQUIRE(machine.expiry() == machine.time());
}

TEST_CASE("A jump of all clocks holds expiry until it is undone or has lasted an hour") {
    Machine machine;
    const bool is_during_stop = GENERATE(false, true);
    if (is_during_stop) {
        machine.verdict.recall(machine.time(), machine.now);
    } else {
        machine.hear(Witness::coordinators);
        machine.pass(10s);
    }
    machine.error = GENERATE(as<Duration>(), kYear, -kYear);
    machine.hear(Witness::coordinators, machine.error);
    REQUIRE_FALSE(machine.expiry());
    REQUIRE(machine.verdict.stamp_time(machine.time(machine.error), machine.now) >= machine.time());
    machine.pass(3590s);
    REQUIRE_FALSE(machine.expiry());
    SECTION("it is undone") {
        machine.error = {};
        machine.hear(Witness::coordinators);
        REQUIRE(machine.expiry() == machine.time());
    }
    SECTION("it lasts") {
        machine.pass(30s);
        REQUIRE(machine.verdict.doubt(machine.time(machine.error), machine.now).empty());
    }
    SECTION("another one follows") {
        machine.error *= 2;
        machine.hear(Witness::coordinators, machine.error);
        machine.pass(3000s);
        REQUIRE_FALSE(machine.expiry());
    }
}

TEST_CASE("Nothing ages in a jump or a stop, and what is written after it expires on time") {
    constexpr Duration kLifetime = std::chrono::hours(5);
    Machine machine;
    const auto expired_until = [&] {
        const auto time = machine.verdict.expiry_time(machine.time(machine.error), machine.now,
                                                      to_millis(kLifetime));
        return time.value().millis - to_millis(kLifetime);
    };
    machine.verdict.recall(machine.time(), machine.now);
    const Duration jump = GENERATE(as<Duration>(), kYear, std::chrono::hours(20));
    for (int jumps = 0; jumps < 2; ++jumps) {
        machine.error += jump;
        machine.hear(Witness::coordinators, machine.error);
        machine.pass(3700s);
        REQUIRE(expired_until() == machine.time(-kLifetime).millis);
    }
    SECTION("the clock stays") {
        machine.pass(kLifetime);
        REQUIRE(expired_until() == machine.time(machine.error - kLifetime).millis);
    }
    SECTION("it is corrected") {
        machine.error = {};
        machine.hear(Witness::coordinators);
        machine.pass(3700s);
        REQUIRE(machine.verdict.gaps().empty());
    }
}

}  // namespace millrace::clock_verdict_test
