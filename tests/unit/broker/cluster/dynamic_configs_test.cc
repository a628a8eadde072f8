// How a broker reads the settings in the coordinators, at its start and in a new session.
#include "broker/cluster/dynamic_configs.h"

#include <catch2/catch.hpp>

#include "broker/settings/broker_config.h"
#include "broker/settings/keep_records.h"
#include "lib/base/check.h"
#include "tests/unit/broker/cluster/dynamic_configs_rig.h"

namespace millrace::broker::server::dynamic_configs_test {
namespace {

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
    REQUIRE(rig.changed == std::vector<std::string>(2, "topics/comes"));  // read, and checked
    REQUIRE(rig.configs.of("topics/goes") == unknown_topic_config());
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

TEST_CASE("a broker neither starts nor opens a log while it may not read the settings") {
    Rig rig;
    rig.put("/config/topics/t", R"("min.insync.replicas":"2")");
    rig.hidden = GENERATE("/config/topics/t", "/config/brokers/1");
    rig.attach();
    bool is_opened = false;
    rig.configs.load_all({rig.hidden.substr(8)}, [&] { is_opened = true; });
    rig.serve_for(2);
    REQUIRE(rig.loaded == 0);
    REQUIRE_FALSE(is_opened);
    rig.hidden.clear();
    rig.serve_for(2);
    REQUIRE(rig.loaded == 1);
    REQUIRE(is_opened);
    REQUIRE(rig.configs.of("topics/t") == controller::ConfigMap{{"min.insync.replicas", "2"}});
}

TEST_CASE("a znode that a new session may not read holds up neither the session nor a change") {
    Rig rig;
    rig.put("/config/topics/a", "");
    rig.put("/config/topics/t", "");
    rig.attach();
    rig.serve();
    rig.configs.detach();
    rig.changed.clear();
    rig.hidden = GENERATE(as<std::string>(), "/config/topics/a", kAll);
    rig.attach();
    rig.serve();
    REQUIRE(rig.loaded == 2);
    REQUIRE(rig.configs.is_in_doubt("topics/a"));
    REQUIRE(std::ranges::count(rig.changed, "topics/t") == 1);
}

}  // namespace millrace::broker::server::dynamic_configs_test
