// How a broker follows the notices of changed settings, also when reads fail or notices are lost.
#include <catch2/catch.hpp>

#include "tests/unit/broker/cluster/dynamic_configs_rig.h"

namespace millrace::broker::server::config_notices_test {

using dynamic_configs_test::Rig;

TEST_CASE("a notice is followed once, and removed when it is older than 15 minutes") {
    Rig rig;
    const std::int64_t now = rig.loop.wall_now().millis;
    rig.notify("config_change_1", "topics/t", now - 16LL * 60'000);
    rig.notify("config_change_2", "brokers/<default>", now);
    rig.attach();
    rig.serve();
    REQUIRE_FALSE(rig.tree.contains("/config/changes/config_change_1"));
    REQUIRE(rig.tree.contains("/config/changes/config_change_2"));
    rig.changed.clear();
    rig.put("/config/brokers/1", R"("max.connections":"6")");
    rig.notify("config_change_3", "brokers/1", now);
    rig.notify("config_change_4", "brokers/2", now);
    rig.fire();
    REQUIRE(rig.changed == std::vector<std::string>{"brokers/1"});
    REQUIRE(rig.configs.of("brokers/1").size() == 1);
}

TEST_CASE("new notices are followed in their order, also with the name of one that was removed") {
    Rig rig;
    rig.attach();
    rig.serve();
    rig.notify("config_change_1", "clients/a", rig.loop.wall_now().millis);
    rig.notify("config_change_2", "clients/b", rig.loop.wall_now().millis);
    rig.changed.clear();
    rig.fire();
    REQUIRE(rig.changed == std::vector<std::string>{"clients/a", "clients/b"});

    rig.tree.erase("/config/changes/config_change_1");
    rig.fire();
    rig.notify("config_change_1", "clients/c", rig.loop.wall_now().millis);
    rig.changed.clear();
    rig.fire();
    REQUIRE(rig.changed == std::vector<std::string>{"clients/c"});
}

TEST_CASE("a broker whose clock is ahead leaves a new notice for the others") {
    Rig rig;
    rig.attach();
    rig.serve();
    rig.notify("config_change_1", "topics/t", rig.loop.wall_now().millis - 16LL * 60'000);
    rig.fire();
    rig.fire();
    REQUIRE(rig.tree.contains("/config/changes/config_change_1"));
    REQUIRE(rig.changed.back() == "topics/t");
}

TEST_CASE("a broker whose clock jumps forward to the right time leaves a new notice") {
    Rig rig;
    rig.attach();
    rig.serve();
    rig.notify("config_change_1", "topics/t", rig.loop.wall_now().millis + 16LL * 60'000);
    rig.fire();
    rig.loop.step_ms += 16LL * 60'000;
    rig.fire();
    REQUIRE(rig.tree.contains("/config/changes/config_change_1"));
    rig.loop.step_ms += 16LL * 60'000;
    rig.fire();
    REQUIRE_FALSE(rig.tree.contains("/config/changes/config_change_1"));
}

TEST_CASE("a change is followed that was made before the first list of notices could be read") {
    Rig rig;
    rig.put("/config/topics/t", R"("retention.ms":"1")");
    rig.fail_once["/config/changes"] = zk::ErrorCode::connection_loss;
    rig.attach();
    rig.serve();
    REQUIRE(rig.configs.of("topics/t").size() == 1);
    rig.put("/config/topics/t", R"("retention.ms":"-1")");
    rig.notify("config_change_1", "topics/t", rig.loop.wall_now().millis);
    rig.loop.advance(1s);
    rig.serve();
    REQUIRE(rig.configs.of("topics/t") == controller::ConfigMap{{"retention.ms", "-1"}});
    REQUIRE(rig.loaded == 1);
}

TEST_CASE("all settings are read again if a notice was removed before it was read") {
    Rig rig;
    rig.put("/config/topics/t", "");
    rig.notify("config_change_1", "topics/t", rig.loop.wall_now().millis);
    rig.attach();
    rig.serve();
    rig.changed.clear();
    rig.put("/config/topics/t", R"("retention.ms":"-1")");
    rig.put("/config/clients/c", R"("producer_byte_rate":"5")");
    rig.tree["/config/clients"] = {};
    SECTION("before the listing") {
        ++rig.notices_made;
    }
    SECTION("after the listing") {
        rig.notify("config_change_2", "topics/t", rig.loop.wall_now().millis);
        rig.fail_once["/config/changes/config_change_2"] = zk::ErrorCode::no_node;
    }
    SECTION("or may not be read") {
        rig.notify("config_change_2", "topics/t", rig.loop.wall_now().millis);
        rig.hidden = "/config/changes/config_change_2";
    }
    SECTION("or cannot be decoded") {
        rig.notify("config_change_2", "topics/t\"", rig.loop.wall_now().millis);
    }
    SECTION("with its folder, whose numbers start again") {
        ++rig.folder_czxid;
    }
    rig.fire();
    rig.loop.advance(1s);
    rig.serve();
    REQUIRE(rig.configs.of("topics/t").size() == 1);
    REQUIRE(rig.configs.of("clients/c").size() == 1);
    REQUIRE(std::ranges::count(rig.changed, "topics/t") > 0);

    rig.changed.clear();
    rig.tree.erase("/config/changes/config_change_1");
    rig.fire();
    rig.loop.advance(1s);
    rig.serve();
    REQUIRE(rig.changed.empty());
}

TEST_CASE("reading all settings again leaves room for the requests of the controller") {
    Rig rig;
    for (int i = 0; i < 1'500; ++i) {
        rig.put(fmt::format("/config/topics/t{}", i), "");
    }
    rig.attach();
    rig.serve();
    rig.changed.clear();
    ++rig.notices_made;
    rig.fire();
    rig.loop.advance(1s);
    while (!rig.peer->received.empty()) {
        REQUIRE(millrace::testing::split_requests(rig.peer->received).size() < 1'100);
        rig.serve_one_round();
    }
    REQUIRE(rig.changed.size() == 1'500);
}

TEST_CASE("notices are followed again after their watch has ended without an event") {
    Rig rig;
    rig.attach();
    rig.serve();
    rig.put("/config/clients/c", R"("producer_byte_rate":"5")");
    rig.notify("config_change_1", "clients/c", rig.loop.wall_now().millis);
    rig.serve_for(31);
    REQUIRE(rig.configs.of("clients/c").size() == 1);

    rig.peer->send(millrace::testing::notification(4, "/config/changes", 9));
    rig.loop.run_until_idle();
    REQUIRE(std::ranges::count(millrace::testing::split_requests(rig.peer->received),
                               zk::OpCode::get_children2, &millrace::testing::ZkRequest::op) == 1);
}

TEST_CASE("catching up waits for a change whose watch event is still on its way") {
    Rig rig;
    rig.attach();
    rig.serve();
    rig.put("/config/clients/c", R"("producer_byte_rate":"5")");
    rig.notify("config_change_1", "clients/c", rig.loop.wall_now().millis);
    std::size_t seen = 0;
    rig.configs.catch_up([&] { seen = rig.configs.of("clients/c").size(); });
    rig.fire();
    REQUIRE(seen == 1);

    rig.configs.detach();
    rig.tree.erase("/config/clients/c");
    rig.attach();
    rig.serve();
    REQUIRE(rig.configs.of("clients/c").empty());
}

}  // namespace millrace::broker::server::config_notices_test
