// Settings that are checked against each other, at the start and when they change.
#include "broker/settings/consistency.h"

#include <catch2/catch.hpp>

#include "broker/settings/table.h"
#include "lib/base/properties.h"

namespace consistency_test {

using namespace millrace;
using namespace millrace::broker::settings;

namespace {

Config file_of(std::string_view text) {
    return read_config({{.name = "s", .entries = parse_properties(text).value()}}).value();
}

// Empty if the configuration is accepted.
std::string refusal(const Status& status) {
    return status ? "" : status.error().message;
}

const ConfigMap kLock{{"max.connections.per.ip", "0"}};
const ConfigMap kOverrides{{"max.connections.per.ip.overrides", "127.0.0.1:5"}};

}  // namespace

TEST_CASE("a file with settings that contradict each other is refused by the name of one") {
    const auto [text, key] = GENERATE(table<std::string, std::string>({
        {"broker.id=1001", "broker.id"},
        {"node.id=1001", "broker.id"},
        {"broker.id=1\nnode.id=2", "node.id"},
        {"broker.id.generation.enable=false", "broker.id"},
        {"replica.lag.time.max.ms=499", "replica.fetch.wait.max.ms"},
        {"replica.socket.timeout.ms=499", "replica.fetch.wait.max.ms"},
        {"log.cleaner.threads=0", "log.cleaner.threads"},
        {"log.cleaner.threads=128", "log.cleaner.dedupe.buffer.size"},
        {"queued.max.request.bytes=1000", "socket.request.max.bytes"},
        {"max.connections.per.ip=0", "max.connections.per.ip"},
        {"connections.max.idle.ms=100", "connection.failed.authentication.delay.ms"},
        {"inter.broker.listener.name=PLAINTEXT\nsecurity.inter.broker.protocol=PLAINTEXT",
         "security.inter.broker.protocol"},
        {"control.plane.listener.name=CONTROL", "control.plane.listener.name"},
        {"control.plane.listener.name=plaintext", "control.plane.listener.name"},
        {"listeners=A://:9092,B://:9092", "listeners"},
        {"listeners=A://10.0.0.1:9092,B://10.0.0.2:9092", "listeners"},
        {"listeners=A://localhost:9092,B://[::1]:9092", "listeners"},
        {"log.cleaner.min.compaction.lag.ms=2\nlog.cleaner.max.compaction.lag.ms=1",
         "log.cleaner.min.compaction.lag.ms"},
    }));
    INFO(text);
    REQUIRE_THAT(refusal(check_consistency(file_of(text))), Catch::Contains(": " + key + ": "));
}

TEST_CASE("a file that Kafka takes is taken") {
    const std::string text =
        GENERATE("", "broker.id=1000", "broker.id=1001\nbroker.id.generation.enable=false",
                 "broker.id=1001\nreserved.broker.max.id=2000", "broker.id=3\nnode.id=3",
                 "replica.lag.time.max.ms=500", "connections.max.idle.ms=-1",
                 "max.connections.per.ip=0\nmax.connections.per.ip.overrides=localhost:1",
                 "listeners=PLAINTEXT://:9092,C://:9093\ncontrol.plane.listener.name=c",
                 "listeners=A://127.0.0.1:9092,B://[::1]:9092", "listeners=A://:0,B://:0",
                 "controller.listener.names=", "log.flush.interval.ms=-1", "log.retention.ms=-5");
    INFO(text);
    REQUIRE(refusal(check_consistency(file_of(text))).empty());
}

TEST_CASE("a negative flush interval does not flush after every write") {
    REQUIRE(fill(file_of("log.flush.interval.ms=-1")).topics.log.flush_ms ==
            fill(file_of("")).topics.log.flush_ms);
}

TEST_CASE("a change is judged by the configuration that would result") {
    BrokerConfig config(file_of(""));
    REQUIRE_FALSE(check_change(config, kLock, {}));
    REQUIRE_FALSE(check_change(config, {}, kLock));
    REQUIRE(check_change(config, kLock, kOverrides));
    config.set_dynamic(kLock, kOverrides);
    REQUIRE(config.in_force().int32("max.connections.per.ip") == 0);
    REQUIRE_FALSE(check_change(config, kLock, {}));

    config.set_dynamic({}, {});
    REQUIRE_FALSE(check_change(config, {{"log.cleaner.dedupe.buffer.size", "1000"}}, {}));
    REQUIRE_FALSE(check_change(config, {}, {{"listeners", "PLAINTEXT://:1,SSL://:1"}}));
    REQUIRE_FALSE(check_change(config, {{"listener.name.x.max.connections", "0"}}, {}));
    REQUIRE_FALSE(check_change(config, {{"log.local.retention.ms", "-1"}}, {}));
    REQUIRE_FALSE(check_change(
        config, {{"log.local.retention.bytes", "9"}, {"log.retention.bytes", "8"}}, {}));
    REQUIRE(check_change(config, {{"log.local.retention.ms", "1000"}}, {}));
    REQUIRE_FALSE(check_dynamic({{"max.connections", "0"}}, true));
    REQUIRE_FALSE(check_dynamic({{"max.connection.creation.rate", "0"}}, true));
}

TEST_CASE("a thread count is at most halved or doubled, and its override can always be removed") {
    BrokerConfig config(file_of(""));
    for (const char* const count : {"4", "16"}) {
        REQUIRE(check_change(config, {}, {{"num.io.threads", count}}));
    }
    for (const char* const count : {"0", "3", "17"}) {
        REQUIRE_FALSE(check_change(config, {}, {{"num.io.threads", count}}));
    }
    config.set_dynamic({{"num.replica.fetchers", "8"}}, {});
    REQUIRE(check_change(config, {}, {}));
}

TEST_CASE("a stored setting that locks everybody out is left out, and can be removed") {
    BrokerConfig config(file_of("max.connections.per.ip=7"));
    const std::vector<std::string> remarks = config.set_dynamic(kLock, kLock);
    REQUIRE(config.in_force().int32("max.connections.per.ip") == 7);
    REQUIRE_THAT(remarks.at(0), Catch::Contains("max.connections.per.ip=0"));
    REQUIRE(check_change(config, kLock, {}));
    REQUIRE(check_change(config, {}, kLock));
    config.set_dynamic({{"max.connections", "0"}}, {});
    REQUIRE(config.values().connections_max > 0);

    BrokerConfig listed(file_of("max.connections.per.ip=0\nmax.connections.per.ip.overrides=a:1"));
    listed.set_dynamic({{"max.connections.per.ip.overrides", ""}}, {});
    REQUIRE(listed.in_force().text("max.connections.per.ip.overrides") == "a:1");
}

}  // namespace consistency_test
