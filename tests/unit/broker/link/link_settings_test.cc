#include <catch2/catch.hpp>

#include "broker/link/model/link_record.h"
#include "broker/link/model/mirror_settings.h"

namespace millrace::broker::link::link_settings_test {
namespace {

SettingMap link_with(const std::string& name, const std::string& value) {
    SettingMap settings{{"bootstrap.servers", "SSL://a:9093, b:9093"}, {"topics", "orders,pay.*"}};
    settings[name] = value;
    return settings;
}

Status accepted(const SettingMap& settings) {
    TRY(read_link_settings(settings));
    return check_reaches_no_file(settings, "/keytabs");
}

std::string kerberos(std::string_view options) {
    return "com.sun.security.auth.module.Krb5LoginModule required " + std::string(options) + ";";
}

TEST_CASE("A link takes the topics of its pattern, and never an internal one") {
    const LinkSettings settings = read_link_settings(link_with("groups", "")).value();
    REQUIRE(settings.source.size() == 2);
    REQUIRE((settings.takes_topic("payments") && !settings.takes_topic("orders-2")));
    REQUIRE_FALSE(settings.takes_group("any"));
    const LinkSettings all = read_link_settings(link_with("topics", ".*")).value();
    REQUIRE((!all.takes_topic("__consumer_offsets") && !all.takes_topic("../x")));
}

TEST_CASE("A bad setting of a link is refused by name") {
    const auto [name, value] = GENERATE(table<std::string, std::string>(
        {{"topics", " "},
         {"topics", "*"},
         {"bootstrap.servers", ""},
         {"rate.bytes", "10M"},
         {"connections", "0"},
         {"acls", "yes"},
         {"group.id", "g"},
         {"ssl.truststore.location", "/etc/broker.jks"},
         {"sasl.oauthbearer.token.endpoint.url", "file:///etc/token"},
         {"sasl.jaas.config", "a.OAuthBearerLoginModule required ssl.truststore.location=\"/x\";"},
         {"sasl.jaas.config", kerberos("useTicketCache=true")},
         {"sasl.jaas.config", kerberos("useKeyTab=true")},
         {"sasl.jaas.config", kerberos("useKeyTab=true keyTab=\"/keytabs/../broker.keytab\"")},
         {"sasl.jaas.config", kerberos("useKeyTab=true keyTab=\"/keytabs2\"")}}));
    const Status status = accepted(link_with(name, value));
    REQUIRE_FALSE(status);
    REQUIRE_THAT(status.error().message, Catch::StartsWith(name));
    REQUIRE(
        accepted(link_with("sasl.jaas.config", kerberos("useKeyTab=true keyTab=\"/keytabs/a\""))));
}

TEST_CASE("The links survive being stored, and a later version is refused") {
    const LinkRecords links{
        {"old", {link_with("acls", "true"), {"a", "b"}, true, LinkPhase::promoting}}};
    REQUIRE(decode_links(encode(links)).value() == links);
    REQUIRE(decode_made(encode(Made{"x", "y"})).value() == Made{"x", "y"});
    REQUIRE(decode_links(as_bytes(R"({"version":2})")).error().code == Errc::unsupported);
}

TEST_CASE("A mirror gets the values in force at the source") {
    const std::vector<api::ConfigEntry> defaults{{.name = "segment.ms", .value = "604800000"},
                                                 {.name = "max.message.bytes", .value = "1048588"},
                                                 {.name = "min.insync.replicas", .value = "1"},
                                                 {.name = "retention.ms", .value = "604800000"}};
    std::vector<kafka::DescribeConfigsResponse::Resource::Config> source;
    for (const auto& [name, value] :
         std::map<std::string, std::string>{{"segment.ms", "604800000"},
                                            {"max.message.bytes", "9000"},
                                            {"min.insync.replicas", "2"},
                                            {"confluent.tier", "true"},
                                            {"cleanup.policy", "compact"},
                                            {"retention.bytes", "-1"},
                                            {"retention.ms", "604800000"}}) {
        source.push_back({.name = name, .value = value, .config_source = 4});
    }
    const MirrorSettings copied = mirror_settings(source, defaults);
    REQUIRE(copied.values == api::ConfigChanges{{"segment.ms", std::nullopt},
                                                {"max.message.bytes", "9000"},
                                                {"cleanup.policy", "compact"},
                                                {"retention.bytes", "-1"},
                                                {"retention.ms", "604800000"}});
    REQUIRE(copied.left_out ==
            std::vector<std::string>{"confluent.tier=true", "min.insync.replicas=2"});
    REQUIRE(mirror_settings({}, defaults).values.at("retention.ms") == "-1");
}

TEST_CASE("A topic waits for its settings only while a failure may pass") {
    SettingsWait wait;
    const Status passing = fail(Errc::busy, "the broker does not know the topic");
    REQUIRE(wait.goes_on(passing, Instant{0s}));
    SECTION("they arrive, or are refused") {
        const Status settled = GENERATE(Status(), Status(fail(Errc::conflict, "not authorized")));
        REQUIRE_FALSE(wait.goes_on(settled, Instant{1s}));
        REQUIRE(wait.goes_on(passing, Instant{90s}));
    }
    SECTION("many attempts fail quickly") {
        for (Duration at = 1s; at < 30s; at += 1s) {
            REQUIRE(wait.goes_on(passing, Instant{at}));
        }
        REQUIRE_FALSE(wait.goes_on(passing, Instant{30s}));
    }
    SECTION("each attempt takes long") {
        REQUIRE(wait.goes_on(passing, Instant{90s}));
        REQUIRE_FALSE(wait.goes_on(passing, Instant{180s}));
    }
}

}  // namespace
}  // namespace millrace::broker::link::link_settings_test
