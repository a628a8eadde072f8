// The settings in the coordinators, against a tree that answers at once.
#include "broker/cluster/dynamic_configs.h"

#include <catch2/catch.hpp>

#include "broker/settings/broker_config.h"
#include "broker/settings/keep_records.h"
#include "lib/base/check.h"
#include "lib/zk/zookeeper.h"
#include "tests/support/manual_loop.h"
#include "tests/support/scripted_network.h"
#include "tests/support/zk_frames.h"

namespace millrace::broker::server::dynamic_configs_test {
namespace {

using millrace::testing::answer_to;

constexpr std::string_view kAll = "/config/brokers/<default>";

struct Node {
    std::string data;
    std::int64_t ctime = 0;
};

struct SteppedLoop : millrace::testing::ManualLoop {
    std::int64_t step_ms = 0;
    WallTime wall_now() const override { return {ManualLoop::wall_now().millis + step_ms}; }
};

struct Rig {
    SteppedLoop loop;
    millrace::testing::ScriptedNetwork network{loop};
    std::map<std::string, Node, std::less<>> tree{{"/config/topics", {}}, {"/config/changes", {}}};
    std::vector<std::string> changed;
    std::size_t loaded = 0;
    std::string hidden;  // by its ACL
    std::map<std::string, zk::ErrorCode> fail_once;
    std::int64_t folder_czxid = 1;  // of /config/changes
    std::int32_t notices_made = 0;
    std::unique_ptr<zk::Client> client;
    std::shared_ptr<millrace::testing::ScriptedPeer> peer;
    DynamicConfigs configs{loop, [this](const std::string& entity) { changed.push_back(entity); }};

    Rig() {
        client = std::make_unique<zk::Client>(
            loop, network, zk::ClientOptions{.servers = zk::ConnectString::parse("a:1").value()},
            [](zk::SessionEvent) {});
        client->start();
        connect();
    }

    void connect() {
        loop.run_until_idle();
        peer = network.accept();
        peer->received.clear();
        peer->send(millrace::testing::greeting_answer(5, 18'000));
        loop.run_until_idle();
    }
    void attach() {
        configs.attach(*client, 1, [this] { ++loaded; });
        loop.run_until_idle();
    }
    void put(const std::string& path, const std::string& settings) {
        tree[path] = {R"({"version":1,"config":{)" + settings + "}}", 0};
    }
    void notify(const std::string& name, const std::string& entity, std::int64_t ctime) {
        ++notices_made;
        tree["/config/changes/" + name] = {R"({"version":2,"entity_path":")" + entity + "\"}",
                                           ctime};
    }
    // Somebody has written below the folder.
    void fire(const std::string& folder = "/config/changes") {
        peer->send(millrace::testing::notification(4, folder, 9));
        serve();
    }
    // Answers until nothing is asked any more.
    void serve() {
        loop.run_until_idle();
        while (!peer->received.empty()) {
            serve_one_round();
        }
    }
    void serve_one_round() {
        REQUIRE_FALSE(peer->received.empty());
        for (const auto& request :
             millrace::testing::split_requests(std::exchange(peer->received, {}))) {
            peer->send(answer(request));
        }
        loop.run_until_idle();
    }
    Bytes answer(const millrace::testing::ZkRequest& request) {
        wire::Reader in(request.body);
        const auto size = static_cast<std::size_t>(in.int32());
        const std::string path = to_text(in.bytes(size));
        const auto found = tree.find(path);
        if (found == tree.end()) {
            return answer_to(request.xid, 9, zk::ErrorCode::no_node);
        }
        if (const auto failure = fail_once.extract(path)) {
            return answer_to(request.xid, 9, failure.mapped());
        }
        if (path == hidden) {
            return answer_to(request.xid, 9, zk::ErrorCode::no_auth);
        }
        if (request.op == zk::OpCode::remove) {
            tree.erase(found);
            return answer_to(request.xid, 9);
        }
        if (request.op == zk::OpCode::get_data) {
            zk::Stat stat;
            stat.ctime = found->second.ctime;
            return answer_to(request.xid, 9, zk::ErrorCode::ok,
                             zk::GetDataResponse{to_bytes(found->second.data), stat});
        }
        // ZooKeeper promises no order of the children, so they are listed backwards.
        std::vector<std::string> names;
        for (const auto& [name, node] : tree) {
            if (name.starts_with(path + "/")) {
                names.insert(names.begin(), name.substr(path.size() + 1));
            }
        }
        zk::Stat stat;
        stat.czxid = folder_czxid;
        stat.num_children = static_cast<std::int32_t>(names.size());
        stat.cversion = 2 * notices_made - stat.num_children;
        return answer_to(request.xid, 9, zk::ErrorCode::ok, zk::GetChildren2Response{names, stat});
    }
};

// A value that differs from the setting's default.
std::string sample_of(const settings::TopicSetting& each) {
    const ConfigKey& key = each.key;
    if (!key.allowed.empty()) {
        return std::string(key.allowed.front() == each.fallback ? key.allowed.back()
                                                                : key.allowed.front());
    }
    if (key.type == KeyType::boolean) {
        return each.fallback == "true" ? "false" : "true";
    }
    if (key.type == KeyType::text || key.type == KeyType::list) {
        return key.type == KeyType::text ? "2.8" : "0:1";
    }
    return key.type == KeyType::real
               ? "0.25"
               : std::to_string(static_cast<int>(std::clamp(15.0, key.min, key.max)));
}

// The same value as a person may have typed it.
std::string typed(const ConfigKey& key, std::string value) {
    if (key.type == KeyType::boolean) {
        value.front() = static_cast<char>(value.front() - 32);
    } else if (key.type != KeyType::text && key.type != KeyType::list) {
        value = "+" + value;
    }
    return "  " + value + " ";
}

}  // namespace

TEST_CASE("a topic whose settings cannot be read at the start deletes no records") {
    Rig rig;
    rig.put("/config/topics/t",
            R"("retention.ms":)" + std::string(200, '[') + std::string(200, ']'));
    rig.attach();
    rig.serve();
    REQUIRE(rig.loaded == 1);
    REQUIRE(rig.configs.of("topics/t") == controller::ConfigMap{{"cleanup.policy", "delete"},
                                                                {"retention.bytes", "-1"},
                                                                {"retention.ms", "-1"}});

    rig.put("/config/topics/t", R"("retention.ms":"5")");
    rig.notify("config_change_0000000001", "topics/t", rig.loop.wall_now().millis);
    rig.fire();
    REQUIRE(rig.configs.of("topics/t") == controller::ConfigMap{{"retention.ms", "5"}});
}

TEST_CASE("a log uses what anybody wrote for its topic as Kafka reads it, nonsense never") {
    const settings::BrokerConfig broker(*Config::build(settings::schema(), {}));
    const auto log_with = [&](const settings::ConfigMap& topic) {
        return settings::with_own(broker.values().topics, topic).log;
    };
    for (const settings::TopicSetting& each : settings::topic_settings()) {
        const std::string name(each.key.name);
        INFO(name);
        const std::string value = sample_of(each);
        Rig rig;
        rig.put("/config/topics/typed", "\"" + name + "\":\"" + typed(each.key, value) + "\"");
        rig.put("/config/topics/nonsense", "\"" + name + "\":\"7 days\"");
        rig.attach();
        rig.serve();
        REQUIRE(rig.configs.of("topics/typed") == settings::ConfigMap{{name, value}});
        // The level of a codec counts with that codec alone.
        const bool shows = each.setting->into.topic != nullptr && !name.ends_with(".level") &&
                           !name.ends_with(".throttled.replicas") &&
                           name != "unclean.leader.election.enable" &&
                           name != settings::kDeadLetterSetting;
        REQUIRE((log_with(rig.configs.of("topics/typed")) == log_with({})) != shows);
        const bool decides_deletion =
            std::ranges::count(settings::kDeletionSettings, name,
                               &settings::DeletionSetting::topic_name) > 0;
        const settings::ConfigMap keeps_all{
            {"cleanup.policy", "delete"}, {"retention.bytes", "-1"}, {"retention.ms", "-1"}};
        REQUIRE(rig.configs.of("topics/nonsense") ==
                (decides_deletion ? keeps_all : settings::ConfigMap{}));
    }
}

TEST_CASE("a topic with an unreadable cleanup policy keeps its records and its other settings") {
    Rig rig;
    rig.put("/config/topics/t",
            R"("cleanup.policy":"compacted","retention.ms":"5","segment.ms":"7")");
    rig.attach();
    rig.serve();
    REQUIRE(rig.configs.of("topics/t") == controller::ConfigMap{{"cleanup.policy", "delete"},
                                                                {"retention.bytes", "-1"},
                                                                {"retention.ms", "-1"},
                                                                {"segment.ms", "7"}});
}

TEST_CASE("a setting of a topic that becomes unreadable keeps its value") {
    Rig rig;
    rig.put("/config/topics/t", R"("min.insync.replicas":"2","segment.ms":"7")");
    rig.attach();
    rig.serve();
    rig.put("/config/topics/t", R"("min.insync.replicas":"3.0")");
    rig.notify("config_change_0000000001", "topics/t", rig.loop.wall_now().millis);
    rig.fire();
    REQUIRE(rig.configs.of("topics/t") == controller::ConfigMap{{"min.insync.replicas", "2"}});
}

TEST_CASE("defaults of brokers that cannot be read delete no records") {
    Rig rig;
    const std::string path = GENERATE(true, false) ? std::string(kAll) : "/config/brokers/1";
    SECTION("the values") {
        rig.put(path, R"("log.retention.ms":"30 days","log.retention.bytes":"1T",)"
                      R"("log.cleanup.policy":"compacted","log.cleaner.delete.retention.ms":"1w",)"
                      R"("log.cleaner.min.compaction.lag.ms":"1d")");
    }
    SECTION("the znode") {
        rig.tree[path] = {R"({"version":1,"config":{"log.ret)", 0};
    }
    rig.attach();
    rig.serve();
    settings::BrokerConfig broker(*Config::build(settings::schema(), {}));
    broker.set_dynamic(rig.configs.of("brokers/<default>"), rig.configs.of("brokers/1"));
    const log::LogConfig config = settings::with_own(broker.values().topics, {}).log;
    REQUIRE(config.retention_ms == -1);
    REQUIRE(config.retention_bytes == -1);
    REQUIRE_FALSE(config.cleanup_delete);
    REQUIRE_FALSE(config.cleanup_compact);
    REQUIRE(config.delete_retention_ms == INT64_MAX);
    REQUIRE(config.min_compaction_lag_ms == INT64_MAX);

    // A topic's own values are still orders.
    const settings::ConfigMap own{{"cleanup.policy", "delete"}, {"retention.ms", "5"}};
    REQUIRE(settings::with_own(broker.values().topics, own).log.cleanup_delete);
    REQUIRE(settings::with_own(broker.values().topics, own).log.retention_ms == 5);
}

TEST_CASE("settings of topics and brokers are read before anything else begins") {
    Rig rig;
    rig.put("/config/topics/t", R"("retention.ms":"-1")");
    rig.put(std::string(kAll), R"("max.connections":"5")");
    rig.attach();
    REQUIRE(rig.loaded == 0);
    rig.serve();
    REQUIRE(rig.loaded == 1);
    REQUIRE(rig.configs.of("topics/t") == controller::ConfigMap{{"retention.ms", "-1"}});
    REQUIRE(rig.configs.of("brokers/<default>") == controller::ConfigMap{{"max.connections", "5"}});
    REQUIRE(rig.configs.of("brokers/1").empty());
}

TEST_CASE("the list of topics says which settings are read and which are forgotten") {
    Rig rig;
    rig.put("/config/topics/stays", R"("retention.ms":"1")");
    rig.put("/config/topics/goes", R"("retention.ms":"2")");
    rig.attach();
    rig.serve();
    rig.changed.clear();
    rig.tree.erase("/config/topics/goes");
    rig.put("/config/topics/comes", R"("retention.ms":"3")");
    rig.fire("/config/topics");
    REQUIRE(rig.changed == std::vector<std::string>{"topics/comes"});
    REQUIRE(rig.configs.of("topics/goes").empty());
    REQUIRE(rig.configs.of("topics/stays").size() == 1);

    rig.put("/config/topics/goes", R"("retention.ms":"4")");
    rig.fire("/config/topics");
    REQUIRE(rig.configs.of("topics/goes") == controller::ConfigMap{{"retention.ms", "4"}});
}

TEST_CASE("a topic whose read was lost with the session is read in the next") {
    Rig rig;
    rig.put("/config/topics/t", R"("retention.ms":"1")");
    rig.attach();
    for (const auto& request :
         millrace::testing::split_requests(std::exchange(rig.peer->received, {}))) {
        rig.peer->send(rig.answer(request));
    }
    rig.loop.run_until_idle();
    rig.configs.detach();
    rig.attach();
    rig.serve();
    REQUIRE(rig.configs.of("topics/t").size() == 1);
}

TEST_CASE("reads that were lost with the connection are made again") {
    Rig rig;
    rig.put("/config/topics/t", R"("retention.ms":"-1")");
    rig.attach();
    rig.peer->hang_up();
    rig.loop.run_until_idle();
    rig.loop.advance(2s);
    rig.connect();
    for (int i = 0; i < 4; ++i) {
        rig.serve();
        rig.loop.advance(1s);
    }
    REQUIRE(rig.loaded == 1);
    REQUIRE(rig.configs.of("topics/t").size() == 1);
}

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

TEST_CASE("a new session reads again what may have changed without it") {
    Rig rig;
    rig.put("/config/topics/t", R"("retention.ms":"1")");
    rig.attach();
    rig.serve();
    rig.configs.detach();
    rig.put("/config/topics/t", R"("retention.ms":"2")");
    rig.attach();
    rig.serve();
    REQUIRE(rig.loaded == 2);
    REQUIRE(rig.configs.of("topics/t") == controller::ConfigMap{{"retention.ms", "2"}});
}

TEST_CASE("a new session applies a default only together with the settings of topics") {
    Rig rig;
    if (GENERATE(true, false)) {
        rig.put("/config/topics/t", "");
    }
    rig.attach();
    rig.serve();
    rig.configs.detach();
    rig.changed.clear();
    rig.put("/config/topics/t", R"("retention.ms":"-1")");
    rig.put(std::string(kAll), R"("log.retention.ms":"1")");
    rig.attach();
    for (const auto& request :
         millrace::testing::split_requests(std::exchange(rig.peer->received, {}))) {
        REQUIRE((rig.changed.empty() || !rig.configs.of("topics/t").empty()));
        rig.peer->send(rig.answer(request));
        rig.loop.run_until_idle();
    }
    rig.serve();
    REQUIRE(std::ranges::count(rig.changed, "brokers/<default>") == 1);
    REQUIRE(std::ranges::count(rig.changed, "topics/t") == 1);
}

TEST_CASE("a znode that a new session may not read holds up no other change") {
    Rig rig;
    rig.put("/config/topics/a", "");
    rig.put("/config/topics/t", "");
    rig.attach();
    rig.serve();
    rig.configs.detach();
    rig.changed.clear();
    rig.hidden = "/config/topics/a";
    rig.attach();
    rig.serve();
    REQUIRE(std::ranges::count(rig.changed, "topics/t") == 1);
}

}  // namespace millrace::broker::server::dynamic_configs_test
