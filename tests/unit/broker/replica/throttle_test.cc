// How fast replicas out of sync may be copied.
#include <catch2/catch.hpp>

#include "broker/replica/throttle.h"

namespace throttle_test {

using namespace millrace;
using namespace millrace::broker::replica;

namespace {

constexpr std::int32_t kBroker = 2;
const kafka::TopicPartition kThrottled{"t", kafka::PartitionId(3)};
const kafka::TopicPartition kOther{"t", kafka::PartitionId(4)};

struct World {
    World() {
        throttle.set_rate(1'000);
        throttle.set_replicas("t", "3:2,4:1", kBroker);
    }
    void pass(Duration time) { now = now + time; }

    Throttle throttle{{.samples = 11, .sample = 1s}};
    Instant now{.since_start = 100s};
};

}  // namespace

TEST_CASE("a throttled replica waits until the rate is below the limit again") {
    World world;
    REQUIRE_FALSE(world.throttle.holds(kThrottled, world.now));
    world.throttle.record(kThrottled, 5'000, world.now);
    REQUIRE(world.throttle.holds(kThrottled, world.now));
    world.pass(4s);
    REQUIRE(world.throttle.holds(kThrottled, world.now));
    world.pass(1s);
    REQUIRE_FALSE(world.throttle.holds(kThrottled, world.now));
}

TEST_CASE("over a long time as many bytes pass as the rate allows") {
    World world;
    std::uint64_t copied = 0;
    for (int i = 0; i < 6'000; ++i) {
        if (!world.throttle.holds(kThrottled, world.now)) {
            world.throttle.record(kThrottled, 300, world.now);
            copied += 300;
        }
        world.pass(10ms);
    }
    REQUIRE(copied > 50'000);
    REQUIRE(copied < 75'000);
}

TEST_CASE("only the replicas of this broker count, and only with a rate") {
    World world;
    world.throttle.record(kOther, 50'000, world.now);
    REQUIRE_FALSE(world.throttle.holds(kThrottled, world.now));
    world.throttle.record(kThrottled, 50'000, world.now);
    REQUIRE(world.throttle.holds(kThrottled, world.now));
    REQUIRE_FALSE(world.throttle.holds(kOther, world.now));
    world.throttle.set_replicas("t", "*", kBroker);
    REQUIRE(world.throttle.holds(kOther, world.now));
    world.throttle.set_rate(std::nullopt);
    REQUIRE_FALSE(world.throttle.holds(kThrottled, world.now));
    world.throttle.set_rate(1);
    world.throttle.set_replicas("t", "", kBroker);
    REQUIRE_FALSE(world.throttle.holds(kThrottled, world.now));
}

}  // namespace throttle_test
