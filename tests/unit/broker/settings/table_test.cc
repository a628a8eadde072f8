// The declarations against a Java broker, and the structs that come out of them.
#include <fstream>
#include <set>
#include <sstream>

#include "broker/settings/protocol_version.h"
#include "broker/settings/table.h"
#include "lib/base/check.h"
#include "tests/support/source_directory.h"

namespace millrace::broker::settings::table_test {
namespace {

// A line of tests/golden/kafka/settings.tsv.
struct Golden {
    std::string subject;  // broker or topic
    std::string name;
    std::string type;
    std::string fallback;  // "-": unset
    std::string change;
    std::string secrecy;
    std::string broker_name;  // whose default stands behind that of a topic; "-": none
};

std::vector<Golden> read_golden() {
    std::ifstream in(std::string(testing::kSourceDirectory) + "/tests/golden/kafka/settings.tsv");
    std::vector<Golden> all;
    for (std::string line; std::getline(in, line);) {
        std::istringstream fields(line);
        Golden golden;
        for (std::string* field : {&golden.subject, &golden.name, &golden.type, &golden.fallback,
                                   &golden.change, &golden.secrecy, &golden.broker_name}) {
            std::getline(fields, *field, '\t');
        }
        all.push_back(std::move(golden));
    }
    return all;
}

std::string_view kafka_name_of(KeyType type) {
    switch (type) {
        case KeyType::text:
            return "string";
        case KeyType::boolean:
            return "boolean";
        case KeyType::int16:
            return "short";
        case KeyType::int32:
            return "int";
        case KeyType::int64:
            return "long";
        case KeyType::real:
            return "double";
        case KeyType::list:
            return "list";
        case KeyType::class_name:
            return "class";
        case KeyType::password:
            return "password";
    }
    UNREACHABLE();
}

BrokerSettings filled(std::vector<Property> file) {
    const ConfigSource source{.name = "s", .entries = std::move(file), .origin = ""};
    return fill(Config::build(schema(), std::span(&source, 1)).value());
}

// Declared as Kafka 4 declares them.
bool is_of_kafka_4(std::string_view name) {
    return name.starts_with("group.consumer.") || name.starts_with("group.share.") ||
           name.starts_with("share.coordinator.") || name.starts_with("add.partitions.to.txn.") ||
           name.starts_with("errors.deadletterqueue.") ||
           name == "remote.list.offsets.request.timeout.ms";
}

// Ours alone, or shown by Kafka only while they are set.
bool is_beyond_golden(std::string_view name) {
    return name.starts_with("millrace.") || name.ends_with(".throttled.rate") ||
           name == "replica.alter.log.dirs.io.max.bytes.per.second" ||
           name == "log.initial.task.delay.ms" || name == "super.users" ||
           name == "allow.everyone.if.no.acl.found" || name == "authorizer.zookeeper.url";
}

}  // namespace

TEST_CASE("the settings of brokers are those of Kafka 3.9, with its types and defaults") {
    std::set<std::string, std::less<>> known;
    for (const Golden& golden : read_golden()) {
        if (golden.subject != "broker") {
            continue;
        }
        INFO(golden.name);
        known.insert(golden.name);
        const ConfigKey* key = find_key(golden.name);
        REQUIRE(key != nullptr);
        if (golden.name == "group.consumer.assignors" || golden.name == "group.share.max.size" ||
            golden.name == "group.share.partition.max.record.locks") {
            continue;  // Kafka 4 changed the default or the type
        }
        CHECK(kafka_name_of(key->type) == golden.type);
        CHECK((change_of(golden.name) == Change::at_start ? "at start" : "at run time") ==
              golden.change);
        CHECK((key->type == KeyType::password ? "secret" : "shown") == golden.secrecy);
        if (golden.name != "socket.listen.backlog.size") {  // chosen: its declaration says why
            CHECK(key->default_value.value_or("-") == golden.fallback);
        }
    }
    REQUIRE(known.size() > 300);
    for (const ConfigKey& key : schema().keys) {
        INFO(key.name);
        CHECK((known.contains(key.name) || is_beyond_golden(key.name) || is_of_kafka_4(key.name)));
        CHECK_FALSE(key.doc.empty());
        CHECK((key.effect == KeyEffect::honoured) == key.note.empty());
        // A default must pass its own declaration, or nobody could write it into a file.
        if (key.default_value) {
            CHECK(read_value(key, *key.default_value).value_or("refused") == *key.default_value);
        }
    }
}

TEST_CASE("the settings of topics are those of Kafka 3.9") {
    std::size_t count = 0;
    for (const Golden& golden : read_golden()) {
        if (golden.subject != "topic") {
            continue;
        }
        INFO(golden.name);
        const TopicSetting* found = find_topic_setting(golden.name);
        REQUIRE(found != nullptr);
        ++count;
        CHECK(kafka_name_of(found->key.type) == golden.type);
        CHECK(found->fallback == golden.fallback);
        CHECK((golden.broker_name == "-" || found->setting->name == golden.broker_name));
    }
    REQUIRE(find_topic_setting("errors.deadletterqueue.group.enable") != nullptr);  // of Kafka 4.4
    REQUIRE(count + 1 == topic_settings().size());
}

TEST_CASE("what is declared as honoured goes into a field") {
    // Read by the listeners, which need them as text, by the link to the coordinators and by the cordon.
    const std::set<std::string_view> elsewhere{"listeners",
                                               "advertised.listeners",
                                               "listener.security.protocol.map",
                                               "inter.broker.listener.name",
                                               "security.inter.broker.protocol",
                                               "zookeeper.set.acl",
                                               "millrace.cordoned.brokers"};
    for (const Setting& setting : all_settings()) {
        INFO(setting.name << " " << setting.topic_name);
        const bool goes = setting.into.broker != nullptr || setting.into.topic != nullptr;
        const bool topic_only = setting.name.empty();
        if (setting.name.contains("ssl.") || setting.name.starts_with("password.encoder.")) {
            continue;  // read as text for each listener, and for each stored password
        }
        if (setting.name.contains(".bucket.")) {
            continue;  // lib/object_store reads them by name, and its tests set each
        }
        if (setting.name.starts_with("millrace.link.aws.") ||
            setting.name == "millrace.link.iam.hosts") {
            continue;  // read by name too; interop/link_services logs in with them
        }
        if (setting.name.starts_with("sasl.") || setting.name.starts_with("delegation.token.") ||
            setting.name == "connections.max.reauth.ms" ||
            setting.name == "connection.failed.authentication.delay.ms") {
            continue;  // read for each listener and mechanism; interop/broker_sasl sets them
        }
        if (setting.name.starts_with("group.consumer.") ||
            setting.name.starts_with("group.share.") ||
            setting.name.starts_with("errors.deadletterqueue.") ||
            setting.name.starts_with("millrace.share.")) {
            continue;  // group_values_test.cc sets each of them
        }
        CHECK((goes || topic_only || setting.effect != KeyEffect::honoured ||
               elsewhere.contains(setting.name)));
    }
}

TEST_CASE("the settings of a broker without a file") {
    const BrokerSettings settings = filled({});
    REQUIRE(settings.broker_id == -1);
    REQUIRE(settings.log_directories == std::vector<std::string>{"/tmp/kafka-logs"});
    REQUIRE(settings.topics.log.retention_ms == 604'800'000);
    REQUIRE(settings.topics.log.segment_ms == 604'800'000);
    REQUIRE(settings.topics.log.timestamp_after_max_ms == log::kNoLimit);
    REQUIRE(settings.groups.offsets_retention == std::chrono::minutes(10'080));
    REQUIRE_FALSE(settings.rack);
}

TEST_CASE("logs and groups begin with the same values for their own tests") {
    const BrokerSettings settings = filled({});
    REQUIRE(settings.topics.log == log::LogConfig{});
    const group::CoordinatorConfig groups;
    const auto shown = [](const group::CoordinatorConfig& each) {
        const group::MembershipConfig& members = each.membership;
        return std::tuple(each.offsets_topic_partitions, each.offset_metadata_max,
                          each.offsets_retention, each.retention_check_interval,
                          members.session_timeout_min, members.session_timeout_max,
                          members.initial_rebalance_delay, members.size_max);
    };
    REQUIRE(shown(settings.groups) == shown(groups));
}

TEST_CASE("an older name counts where the setting's own is not set") {
    REQUIRE(filled({{"log.retention.hours", "2", 1}}).topics.log.retention_ms == 7'200'000);
    REQUIRE(filled({{"log.retention.hours", "2", 1}, {"log.retention.minutes", "1", 2}})
                .topics.log.retention_ms == 60'000);
    REQUIRE(filled({{"log.retention.minutes", "1", 1}, {"log.retention.ms", "5", 2}})
                .topics.log.retention_ms == 5);
    REQUIRE(filled({{"log.retention.hours", "-1", 1}}).topics.log.retention_ms == -1);
    REQUIRE(filled({{"log.dir", "/a", 1}}).log_directories == std::vector<std::string>{"/a"});
    REQUIRE(filled({{"log.dir", "/a", 1}, {"log.dirs", " /b , /c", 2}}).log_directories ==
            std::vector<std::string>{"/b", "/c"});
    REQUIRE(filled({{"node.id", "7", 1}}).broker_id == 7);
}

TEST_CASE("the greatest values of all times can be added to a clock") {
    const Duration ever = std::chrono::hours(90L * 365 * 24);
    const Instant now{std::chrono::hours(24)};
    std::vector<Property> file;
    for (const ConfigKey& key : schema().keys) {
        const bool is_number = key.type == KeyType::int32 || key.type == KeyType::int64;
        if (is_number && key.effect == KeyEffect::honoured && key.max > 2e9) {
            const std::string widest =
                key.max < 9e18 ? fmt::format("{:.0f}", key.max) : "9223372036854775807";
            file.push_back(
                {std::string(key.name), key.type == KeyType::int32 ? "2147483647" : widest, 1});
        }
    }
    REQUIRE(file.size() > 30);
    const BrokerSettings settings = filled(std::move(file));
    REQUIRE(settings.groups.offsets_retention > ever);
    REQUIRE(settings.groups.retention_check_interval > ever);
    REQUIRE(settings.idle_max > ever);
    for (const Duration each :
         {settings.groups.offsets_retention, settings.groups.retention_check_interval,
          settings.idle_max, settings.session_timeout, settings.journal.idle,
          settings.journal.activation,
          Duration(std::chrono::milliseconds(settings.retention_check_ms)),
          Duration(std::chrono::milliseconds(settings.high_watermark_checkpoint_ms)),
          Duration(std::chrono::milliseconds(settings.topics.log.file_delete_delay_ms))}) {
        REQUIRE(now + each > now);
    }
    const BrokerSettings almost =
        filled({{"log.message.timestamp.after.max.ms", "9223372036854775806", 1}});
    REQUIRE(almost.topics.log.timestamp_after_max_ms == log::kNoLimit);
    REQUIRE(filled({{"connections.max.idle.ms", "-1", 1}}).idle_max > ever);
}

TEST_CASE("versions of the protocol are taken in each spelling of Kafka 3.9") {
    for (const std::string_view text :
         {"3.9", "3.9-IV0", "3.8", "3.7-IV4", "2.8", "2.8-IV1", "2.8.1", "1.0", "0.11.0", "0.10.2",
          "0.10.2-IV0", "0.10.2.1", "0.9.0", "0.9.0.1", "0.8.2"}) {
        INFO(text);
        CHECK(is_protocol_version(text));
    }
    for (const std::string_view text :
         {"", "3", "4.0", "3.8-IV1", "2.8-IV", "2.8-IV12", "0.10", "0.9.0-IV0", "3.9-SNAPSHOT"}) {
        INFO(text);
        CHECK_FALSE(is_protocol_version(text));
    }
}

TEST_CASE(
    "a protocol that brokers cannot speak with this one is refused, and the answer names one") {
    const auto built = [](std::string_view version) {
        const ConfigSource source{
            .name = "server.properties",
            .entries = {{"inter.broker.protocol.version", std::string(version), 7}},
            .origin = ""};
        return Config::build(schema(), std::span(&source, 1));
    };
    for (const std::string_view version : {"0.10.2", "2.7", "2.7-IV2", "2.8-IV0"}) {
        const auto refused = built(version);
        REQUIRE_FALSE(refused);
        INFO(refused.error().message);
        CHECK(refused.error().message.starts_with(
            "server.properties:7: inter.broker.protocol.version"));
        CHECK(refused.error().message.find("older cluster to 2.8 first") != std::string::npos);
    }
    for (const std::string_view version : {"2.8", "2.8.1", "3.0", "3.9-IV0"}) {
        CHECK(built(version));
    }
}

TEST_CASE("the version of the protocol dictates the requests among brokers") {
    // As MetadataVersion and ControllerChannelManager of Kafka 3.9.2 have them.
    const std::vector<std::pair<std::string_view, kafka::BrokerProtocol>> wanted{
        {"2.8", {5, 7, 3, 12, 6, 1}},     {"3.0", {5, 7, 3, 12, 7, 1}},
        {"3.1", {5, 7, 3, 13, 7, 1}},     {"3.2", {6, 7, 3, 13, 7, 1}},
        {"3.3.2", {6, 7, 3, 13, 7, 2}},   {"3.4", {7, 8, 4, 13, 7, 2}},
        {"3.5-IV0", {7, 8, 4, 14, 8, 2}}, {"3.6", {7, 8, 4, 15, 8, 2}},
        {"3.7-IV3", {7, 8, 4, 15, 8, 2}}, {"3.7", {7, 8, 4, 16, 8, 2}},
        {"3.8", {7, 8, 4, 16, 8, 2}},     {"3.9-IV0", {7, 8, 4, 17, 9, 2}}};
    for (const auto& [version, protocol] : wanted) {
        INFO(version);
        CHECK(broker_protocol(version) == protocol);
    }
    REQUIRE(broker_protocol("3.9") == kafka::BrokerProtocol{});
}

TEST_CASE("a file of ten years starts, and what it cannot have is said") {
    const std::vector<Property> file{
        {"inter.broker.protocol.version", "2.8", 1},
        {"log.message.format.version", "0.10.2", 2},
        {"metric.reporters", "org.apache.kafka.common.metrics.JmxReporter", 3},
        {"confluent.support.metrics.enable", "true", 4},
        {"zookeeper.sync.time.ms", "2000", 5},
        {"port", "9092", 6},
        {"ssl.client.auth", "required", 7},
        {"listener.name.internal.ssl.keystore.location", "/k", 8},
        {"group.initial.rebalance.delay.ms", "0", 9}};
    const ConfigSource source{.name = "server.properties", .entries = file, .origin = ""};
    const auto config = Config::build(schema(), std::span(&source, 1));
    REQUIRE(config.has_value());
    REQUIRE(config->warnings().size() == file.size() - 4);
}

}  // namespace millrace::broker::settings::table_test
