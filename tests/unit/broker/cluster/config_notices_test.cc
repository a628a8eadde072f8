// How a broker follows the notices of changed settings, also when reads fail or notices are lost.
#include <catch2/catch.hpp>

#include "tests/unit/broker/cluster/dynamic_configs_rig.h"

namespace millrace::broker::server::config_notices_test {

using dynamic_configs_test::kAll;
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
    REQUIRE(rig.loaded == 0);
    rig.loop.advance(1s);
    rig.serve();
    REQUIRE(rig.loaded == 1);
}

TEST_CASE("a shorter default waits for an earlier change of a topic that has to be read again") {
    const std::string path =
        GENERATE("/config/changes", "/config/changes/config_change_1", "/config/topics/t");
    const auto error = GENERATE(zk::ErrorCode::connection_loss, zk::ErrorCode::throttled_op);
    Rig rig;
    rig.put("/config/topics/t", "");
    rig.attach();
    rig.serve();
    rig.changed.clear();
    rig.put("/config/topics/t", R"("retention.ms":"-1")");
    rig.notify("config_change_1", "topics/t", rig.loop.wall_now().millis);
    rig.put(std::string(kAll), R"("log.retention.ms":"1")");
    rig.notify("config_change_2", "brokers/<default>", rig.loop.wall_now().millis);
    rig.fail_once[path] = error;
    rig.fire();
    std::size_t applied = 0;
    rig.configs.refresh("brokers/<default>", [&] { applied += rig.changed.size(); });
    rig.configs.catch_up([&] { applied += rig.changed.size(); });
    rig.serve();
    REQUIRE(rig.changed.empty());

    rig.fail_once[path] = error;
    rig.loop.advance(1s);
    rig.serve();
    REQUIRE(rig.changed.empty());

    rig.loop.advance(1s);
    while (rig.configs.of("topics/t").empty()) {
        REQUIRE(rig.changed.empty());
        rig.serve_one_round();
    }
    rig.serve();
    REQUIRE(rig.changed == std::vector<std::string>{"brokers/<default>", "topics/t"});
    REQUIRE(applied == 4);
}

TEST_CASE("neither the end of the session nor a forbidden read releases a held default") {
    Rig rig;
    rig.put("/config/topics/a", "");
    rig.put("/config/topics/t", "");
    rig.attach();
    rig.serve();
    rig.changed.clear();
    rig.notify("config_change_1", "topics/t", rig.loop.wall_now().millis);
    rig.notify("config_change_2", "brokers/<default>", rig.loop.wall_now().millis);
    rig.notify("config_change_3", "topics/a", rig.loop.wall_now().millis);
    rig.hidden = GENERATE("", "/config/topics/a");
    rig.fail_once["/config/topics/t"] = zk::ErrorCode::throttled_op;
    rig.fire();
    bool is_refreshed = false;
    rig.configs.refresh("brokers/<default>", [&] { is_refreshed = true; });
    rig.serve();
    rig.fail_once["/config/topics/t"] = zk::ErrorCode::session_expired;
    rig.loop.advance(1s);
    rig.serve();
    rig.configs.detach();
    rig.loop.advance(1s);
    REQUIRE(rig.changed.empty());
    REQUIRE(is_refreshed);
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
    SECTION("with its folder, whose numbers start again") {
        ++rig.folder_czxid;
    }
    rig.fire();
    rig.notify("config_change_3", "brokers/<default>", rig.loop.wall_now().millis);
    rig.fire();
    REQUIRE(rig.changed.empty());
    rig.loop.advance(1s);
    rig.serve();
    REQUIRE(rig.configs.of("topics/t").size() == 1);
    REQUIRE(rig.configs.of("clients/c").size() == 1);
    REQUIRE(std::ranges::count(rig.changed, "topics/t") == 1);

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
    while (rig.changed.empty()) {
        REQUIRE(millrace::testing::split_requests(rig.peer->received).size() < 1'100);
        rig.serve_one_round();
    }
    REQUIRE(rig.changed.size() == 1'502);
}

TEST_CASE("a read that is lost and then forbidden holds up no other change") {
    const std::string path = GENERATE("/config/changes/config_change_1", "/config/topics/a");
    Rig rig;
    rig.put("/config/topics/a", "");
    rig.put("/config/topics/t", "");
    rig.attach();
    rig.serve();
    rig.changed.clear();
    rig.notify("config_change_1", "topics/a", rig.loop.wall_now().millis);
    rig.notify("config_change_2", "topics/t", rig.loop.wall_now().millis);
    rig.fail_once[path] = zk::ErrorCode::connection_loss;
    rig.hidden = path;
    rig.fire();
    rig.loop.advance(1s);
    rig.serve();
    REQUIRE(rig.changed == std::vector<std::string>{"topics/t"});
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
