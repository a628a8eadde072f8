// The layers of a broker's settings.
#include <catch2/catch.hpp>

#include "broker/settings/broker_config.h"
#include "broker/settings/password_encoder.h"

namespace broker_config_test {

using namespace millrace;
using namespace millrace::broker::settings;

namespace {

using Strings = std::vector<std::string>;

BrokerConfig configured(std::vector<Property> file) {
    const ConfigSource source{.name = "s", .entries = std::move(file)};
    return BrokerConfig(*Config::build(schema(), std::span(&source, 1)));
}

std::string shown(const BrokerConfig& config, std::string_view key) {
    std::string text;
    for (const LayeredValue& value : config.layers_of(key)) {
        text += std::to_string(static_cast<int>(value.layer)) + ":" + value.name + "=" +
                value.value + " ";
    }
    return text;
}

}  // namespace

TEST_CASE("a broker's own setting wins over that of all, which wins over the file") {
    BrokerConfig config = configured({{"max.connections", "10", 1}});
    const BrokerSettings& in_force = config.values();
    REQUIRE(config.set_dynamic({{"max.connections", "20"}}, {{"max.connections", "30"}}).empty());
    REQUIRE(in_force.connections_max == 30);
    REQUIRE(shown(config, "max.connections") ==
            "2:max.connections=30 3:max.connections=20 4:max.connections=10 "
            "5:max.connections=2147483647 ");
    REQUIRE(config.set_dynamic({{"max.connections", "20"}}, {}).empty());
    REQUIRE(in_force.connections_max == 20);
    REQUIRE(config.set_dynamic({}, {}).empty());
    REQUIRE(in_force.connections_max == 10);
}

TEST_CASE("older spellings stand behind the key, and alone they are not its value") {
    BrokerConfig config = configured({{"log.retention.hours", "2", 1}});
    REQUIRE(shown(config, "log.retention.ms").empty());
    REQUIRE(shown(config, "log.retention.hours") ==
            "4:log.retention.hours=2 5:log.retention.hours=168 ");
    REQUIRE(config.set_dynamic({{"log.retention.ms", "7"}}, {}).empty());
    REQUIRE(shown(config, "log.retention.ms") ==
            "3:log.retention.ms=7 4:log.retention.hours=2 5:log.retention.hours=168 ");
}

TEST_CASE("what does not pass is left out and named, and the rest counts") {
    BrokerConfig config = configured({});
    const Strings remarks =
        config.set_dynamic({{"broker.id", "7"}, {"listeners", "X://:1"}, {"log.roll.ms", "many"}},
                           {{"log.dirs", "/x"}, {"max.connections", "5"}, {"num.io.threads", "9"}});
    REQUIRE(config.values().connections_max == 5);
    REQUIRE(config.values().broker_id == -1);
    REQUIRE_FALSE(config.in_force().has("log.roll.ms"));
    REQUIRE(config.in_force().text("listeners") == "PLAINTEXT://:9092");
    REQUIRE(remarks.size() == 5);
    REQUIRE(remarks[0].find("broker.id is left out: Cannot update these configs dynamically") !=
            std::string::npos);
    REQUIRE(remarks[4].find("num.io.threads has no effect: ") != std::string::npos);
}

TEST_CASE("the hold on retention reaches logs and cleaner, also if its value cannot be read") {
    BrokerConfig config = configured({});
    for (const std::string value : {"true", "false", "yes"}) {
        config.set_dynamic({{"millrace.retention.hold", value}}, {});
        REQUIRE(config.values().cleaner.is_held == (value != "false"));
        REQUIRE(config.values().topics.log.is_retention_held == (value != "false"));
    }
}

TEST_CASE("a retention of nothing is refused under each name, as long as it would count") {
    const auto passes = [](std::vector<Property> file) {
        return check_retention(configured(std::move(file)).in_force()).has_value();
    };
    REQUIRE_FALSE(passes({{"log.retention.ms", "0", 1}}));
    REQUIRE_FALSE(passes({{"log.retention.minutes", "0", 1}}));
    REQUIRE_FALSE(passes({{"log.retention.hours", " 0", 1}}));
    REQUIRE(passes({{"log.retention.hours", "0", 1}, {"log.retention.ms", "1", 2}}));
    REQUIRE(passes({{"log.retention.hours", "-1", 1}}));
    REQUIRE(passes({}));
    REQUIRE_FALSE(check_dynamic({{"log.retention.ms", "0"}}, true));
    BrokerConfig config = configured({});
    REQUIRE(config.set_dynamic({{"log.retention.ms", "0"}}, {}).size() == 1);
    REQUIRE(config.values().topics.log.retention_ms == -1);
}

TEST_CASE("a listener's password lies encrypted in the coordinators") {
    const std::string key = "listener.name.ssl.ssl.key.password";
    BrokerConfig config = configured({{"password.encoder.secret", "one", 1}});
    const std::string stored = *encode_password(config.in_force(), "pässword");
    REQUIRE(stored.contains("passwordLength:8"));
    REQUIRE(config.set_dynamic({}, {{key, stored}}).empty());
    REQUIRE(config.in_force().text(key) == "pässword");

    BrokerConfig other = configured({{"password.encoder.secret", "two", 1}});
    REQUIRE(other.set_dynamic({}, {{key, "in the clear"}}).size() == 1);
    REQUIRE_FALSE(other.in_force().has(key));
    REQUIRE_FALSE(encode_password(configured({}).in_force(), "x"));
    REQUIRE(check_dynamic({{"ssl.key.password", "x"}}, false)
                .error()
                .message.contains("listener prefix"));
}

TEST_CASE("clients are told in Kafka's words what cannot change at run time") {
    const auto told = [](const ConfigMap& settings, bool all_brokers) {
        const Status status = check_dynamic(settings, all_brokers);
        return status ? std::string("ok") : status.error().message;
    };
    REQUIRE(told({{"broker.id", "1"}, {"log.retention.hours", "1"}}, false) ==
            "Cannot update these configs dynamically: Set(broker.id, log.retention.hours)");
    REQUIRE(told({{"listeners", "X://:1"}}, true) ==
            "Cannot update these configs at default cluster level, broker id must be specified: "
            "Set(listeners)");
    REQUIRE(told({{"listeners", "X://:1"}}, false) == "ok");
    REQUIRE(told({{"listener.name.x.num.network.threads", "1"}}, false).contains("start it again"));
    REQUIRE(told({{"max.connections", "-1"}}, false).find("max.connections") != std::string::npos);
    REQUIRE(told({{"max.connections", "1"}, {"log.retention.ms", "-1"}}, true) == "ok");
    // For plug-ins: every broker takes keys that it does not know.
    REQUIRE(told({{"my.plugin", "x"}}, true) == "ok");
}

TEST_CASE(
    "logins change at run time for one broker, but not the addresses that it reads (CVE-2025-27817)") {
    for (const char* key : {"sasl.enabled.mechanisms", "listener.name.sasl.sasl.enabled.mechanisms",
                            "listener.name.a.scram-sha-256.sasl.jaas.config",
                            "listener.name.a.plain.connections.max.reauth.ms"}) {
        REQUIRE(check_dynamic({{key, "1"}}, false));
        REQUIRE_FALSE(check_dynamic({{key, "1"}}, true));
    }
    for (const char* key : {"sasl.oauthbearer.token.endpoint.url",
                            "listener.name.a.sasl.oauthbearer.jwks.endpoint.url",
                            "listener.name.a.oauthbearer.sasl.oauthbearer.token.endpoint.url"}) {
        REQUIRE_FALSE(check_dynamic({{key, "file:/etc/passwd"}}, false));
    }
}

}  // namespace broker_config_test
