// The limits of Keeper's recursive removal, and its effect on quotas.
#include "coordinator/tree/keeper_protocol.h"
#include "tests/support/hex.h"
#include "tests/unit/coordinator/tree/world.h"

namespace millrace::coordinator::tree::recursive_removal_test {
namespace {

zk::ErrorCode remove_all(World& world, std::initializer_list<std::string_view> paths) {
    wire::Writer out;
    for (const std::string_view path : paths) {
        out.int32(static_cast<std::int32_t>(kRemoveRecursive));
        out.boolean(false);
        out.int32(-1);
        out.bytes(World::path_version(path, -1));  // the highest limit
    }
    out.bytes(from_hex("ffffffff01ffffffff"));
    return world.hold(world.prepare.multi(world.asking(), out.take(), Dialect::keeper));
}

}  // namespace

TEST_CASE("one request removes at most kRemovedNodesMax nodes", "[keeper]") {
    World world;
    world.create("/a");
    world.create("/b");
    for (std::size_t i = 1; i < kRemovedNodesMax; ++i) {
        world.create(fmt::format("/a/{}", i));
        if (i == kRemovedNodesMax / 2) {
            world.commit();
        }
    }
    REQUIRE(remove_all(world, {"/b", "/a"}) == zk::ErrorCode::not_empty);
    REQUIRE(remove_all(world, {"/a"}) == zk::ErrorCode::ok);
    REQUIRE(world.commit().multi.size() == kRemovedNodesMax);
    REQUIRE(world.tree.find("/a") == nullptr);
    REQUIRE(world.tree.find("/b") != nullptr);
}

TEST_CASE("a recursive removal frees the quota of its nodes", "[keeper]") {
    World world({.enforce_quota = true});
    for (const char* path :
         {"/q", "/q/a", "/q/a/b", "/zookeeper/quota/q", "/zookeeper/quota/q/zookeeper_limits",
          "/zookeeper/quota/q/zookeeper_stats"}) {
        world.create(path);
    }
    world.set("/zookeeper/quota/q/zookeeper_limits", "count=-1,bytes=-1;countHardLimit=3");
    world.commit();
    REQUIRE(world.create("/q/c") == zk::ErrorCode::quota_exceeded);
    REQUIRE(remove_all(world, {"/q/a"}) == zk::ErrorCode::ok);
    world.commit();
    REQUIRE(world.create("/q/c") == zk::ErrorCode::ok);
}

}  // namespace millrace::coordinator::tree::recursive_removal_test
