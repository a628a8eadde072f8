// What groups report, and that group.version changes nothing for a classic group.
#include <catch2/catch.hpp>

#include "tests/unit/broker/group/consumer_world.h"
#include "tests/unit/broker/group/world.h"

namespace group_events_test {

using namespace millrace;
using namespace millrace::broker::group;
using namespace millrace::broker::group::testing;

namespace {

// The kinds of the events since the last call.
std::string kinds(auto& world) {
    std::string text;
    for (const auto& event : std::exchange(world.reported, {})) {
        text += fmt::format("{}{}", text.empty() ? "" : " ", event.kind.name);
    }
    return text;
}

ErrorCode commit(ConsumerWorld& world, std::int64_t offset,
                 CommitRequest request = {.by = {"User:ann"}}) {
    request.group_id = "g";
    request.offsets = {{.at = {"t", kafka::PartitionId(0)}, .offset = offset}};
    return world.answer<CommitResponse>(world.core->commit(world.token(), request, world.at))
        .offsets.at(0);
}

}  // namespace

TEST_CASE("A classic rebalance is reported and counted with its cause") {
    World world;
    const Pair pair = stable_pair(world);
    REQUIRE(world.reported.back().detail == "generation 2 with 2 members");
    REQUIRE(kinds(world) == "group_rebalance group_rebalance group_rebalance_end");
    const std::string& id = pair.follower.member_id;
    Cause cause = Cause::left;
    SECTION("a member leaves") {
        world.take(world.coordinator.leave(Token(99), {"g", {{id, {}, "too slow"}}}, world.at));
        REQUIRE(world.reported.at(0).why.ends_with("has left (client reason: too slow)"));
    }
    SECTION("a member subscribes anew") {
        cause = Cause::subscription;
        world.join(member(id, "other"));
    }
    SECTION("a member is silent") {
        cause = Cause::session_timeout;
        world.pass(6s);
        world.heartbeat(pair.leader);
        world.pass(6s);
    }
    REQUIRE(world.reported.at(0).why.contains(id + " (client id app, host 10.0.0.1)"));
    REQUIRE(kinds(world) == "group_rebalance");
    world.pass(10s);
    REQUIRE(world.reported.at(0).why.contains(pair.leader.member_id));
    REQUIRE(kinds(world).starts_with("group_member_removed"));
    REQUIRE(world.coordinator.rebalances().begun[0].at(std::to_underlying(cause)) == 1);
}

TEST_CASE("The rebalance of a consumer group ends when all members have their partitions") {
    ConsumerWorld world;
    world.join("a");
    REQUIRE(kinds(world) == "group_rebalance group_rebalance_end");
    world.join("b");
    world.beat("a", 2);
    REQUIRE(world.reported.at(0).why == "member b (client id c, host h) has joined");
    REQUIRE(kinds(world) == "group_rebalance");
    SECTION("the first member revokes") {
        world.beat("a", 2, Numbers{0, 1});
        REQUIRE(kinds(world).empty());
        world.beat("b", 3);
        world.beat("b", 3);
        REQUIRE(kinds(world) == "group_rebalance_end");
    }
    SECTION("it is too slow") {
        world.pass(21s);
        REQUIRE(world.reported.at(0).why.starts_with("member a "));
        REQUIRE(world.reported.at(0).why.contains("max.poll.interval.ms"));
    }
}

TEST_CASE("Resets and deletions of offsets are reported, and progress is not") {
    ConsumerWorld world;
    commit(world, 5);
    commit(world, 7);
    REQUIRE(kinds(world).empty());
    commit(world, 2);
    commit(world, 9, {.by = {"User:bob"}, .is_from_tool = true});
    REQUIRE(world.reported.at(0).detail == "from 7 to 2");
    REQUIRE(world.reported.at(1).by.principal == "User:bob");
    REQUIRE(kinds(world) == "offset_reset offset_reset");
    SECTION("on request") {
        world.take(world.core->delete_group(world.token(), "g", world.at, {"User:eve"}));
        REQUIRE(world.reported.at(1).by.principal == "User:eve");
    }
    SECTION("by age") {
        world.pass(world.config.offsets_retention);
        REQUIRE(world.reported.at(0).why.contains("offsets.retention.minutes"));
    }
    REQUIRE(kinds(world) == "offset_deleted group_deleted");
}

TEST_CASE("The offset of a classic group has value version 3, and keeps its topic id") {
    ConsumerWorld world;
    commit(world, 5);
    REQUIRE(kafka::peek_version(*world.log.back().value).value() == 3);
    world.load();
    REQUIRE(world.core->fetch({.group_id = "g"}).offsets.at(0).topic_id == world.topic_id);
}

TEST_CASE("A classic member whose group is gone gets the same error at every level") {
    World before;
    const std::string id = stable_pair(before).leader.member_id;
    ConsumerWorld world;
    world.cluster.is_raised = GENERATE(false, true);
    REQUIRE(commit(world, 5, {.generation = 2, .member_id = id, .knows_member_epochs = true}) ==
            ErrorCode::illegal_generation);
}

}  // namespace group_events_test
