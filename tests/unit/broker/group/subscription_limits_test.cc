// The limits on the subscriptions of one group, and of all groups of a broker.
#include "tests/unit/broker/group/consumer_world.h"

namespace subscription_limits_test {

using namespace millrace;
using namespace millrace::broker::group;
using namespace millrace::broker::group::testing;

TEST_CASE("The subscriptions of a group name a limited number of topics") {
    ConsumerWorld world;
    world.is_checked = false;
    const auto join = [&](const std::string& id, int first, int count) {
        HeartbeatFields request = ConsumerWorld::joining(id);
        request.subscribed_topic_names->clear();
        for (int i = first; i < first + count; ++i) {
            request.subscribed_topic_names->push_back(fmt::format("{:05x}", i));
        }
        return world.ask(std::move(request)) != "GROUP_MAX_SIZE_REACHED";
    };
    REQUIRE((join("a", 0, 100'000) && join("b", 100'000, 99'999)));
    REQUIRE_FALSE(join("c", 199'998, 3));
    REQUIRE(join("c", 199'998, 2));
}

TEST_CASE("The subscriptions of all groups share a limit, which spares small groups") {
    ConsumerWorld world;
    world.config.subscription_bytes_max = 250'000;  // for one list of 1,000 names
    world.load();
    const auto join = [&](const std::string& group, const std::string& id, int count) {
        HeartbeatFields request = ConsumerWorld::joining(id);
        request.group_id = group;
        for (int i = 1; i < count; ++i) {
            request.subscribed_topic_names->push_back(std::to_string(i));
        }
        auto outcome = world.core->consumer_heartbeat(world.token(), {request}, world.at);
        return world.answer<ConsumerHeartbeatResponse>(std::move(outcome.effects)).error;
    };
    REQUIRE(join("g", "a", 1000) == ErrorCode::none);
    REQUIRE(join("h", "a", 1000) == ErrorCode::group_max_size_reached);
    SECTION("a member that leaves makes room") {
        REQUIRE(world.beat("a", -1) == "-1");
        REQUIRE(join("h", "a", 1000) == ErrorCode::none);
    }
    SECTION("a partition that moves away makes room") {
        world.take(world.core->unload(0, 2, world.at));
        REQUIRE(world.core->begin_load(0, 3));
        world.take(world.core->finish_load(0, world.at));
        REQUIRE(join("h", "a", 1000) == ErrorCode::none);
    }
    SECTION("a load may exceed the limit") {
        world.config.subscription_bytes_max = 1;
        world.load();
        REQUIRE(join("g", "b", 1000) == ErrorCode::none);
        REQUIRE(join("g", "c", 999) == ErrorCode::group_max_size_reached);
        REQUIRE(join("h", "a", 300) == ErrorCode::none);
        REQUIRE(join("h", "a", 299) == ErrorCode::none);
        REQUIRE(join("h", "b", 298) == ErrorCode::none);
        REQUIRE(join("h", "c", 297) == ErrorCode::group_max_size_reached);
    }
}

}  // namespace subscription_limits_test
