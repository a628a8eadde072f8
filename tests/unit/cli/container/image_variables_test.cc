// The defaults, variables and commands of each image that the container replaces.
#include <catch2/catch.hpp>

#include "cli/container/container_plan.h"

namespace millrace::cli::image_variables_test {
namespace {

constexpr const char* kReplicas = "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR";

// Every file is mounted, and a line of shell prints itself.
Result<ContainerPlan> plan_with(const Variables& variables, const Variables& files = {},
                                const std::vector<std::string>& words = {}) {
    Container container{.environment = variables, .words = words, .host_name = "box"};
    for (const auto& file : files) {
        container.mounts.insert(file.first);
    }
    container.read_file = [&files](const std::string& path) {
        return files.contains(path) ? Result<std::string>(files.at(path))
                                    : fail(Errc::not_found, path);
    };
    container.run_line = [](const std::string& line) { return line + "\n"; };
    return plan_container(container);
}

Variables settings_of(const Variables& variables, const Variables& files = {}) {
    return plan_with(variables, files).value().environment;
}

std::string command_of(const Result<ContainerPlan>& plan) {
    return plan ? fmt::format("{}", fmt::join(plan->command, " ")) : plan.error().message;
}

TEST_CASE("images that start from Kafka's sample file have its defaults, and cp-kafka has not") {
    REQUIRE(settings_of({{"KAFKA_CFG_ZOOKEEPER_CONNECT", "z"}})[kReplicas] == "1");
    REQUIRE(settings_of({{"ZOOKEEPER_CONNECT", "z"}})["KAFKA_TRANSACTION_STATE_LOG_MIN_ISR"] ==
            "1");
    Variables given{{"KAFKA_ZOOKEEPER_CONNECT", "z"}, {"KAFKA_ADVERTISED_LISTENERS", "A://a:1"}};
    REQUIRE_FALSE(settings_of(given).contains(kReplicas));
    given["KAFKA_LISTENERS"] = "A://:1";
    REQUIRE(settings_of(given)[kReplicas] == "1");
    given["KAFKA_ZOOKEEPER_CONNECT"] = "x,y,z";
    REQUIRE_FALSE(settings_of(given).contains(kReplicas));
    REQUIRE(fmt::to_string(fmt::join(plan_with(given)->notices, "")).contains(kReplicas));
    given["KAFKA_ZOOKEEPER_CONNECT"] = "z";
    given["KAFKA_DEFAULT_REPLICATION_FACTOR"] = "3";
    REQUIRE(settings_of(given)[kReplicas] == "3");
    REQUIRE(settings_of(given)["KAFKA_TRANSACTION_STATE_LOG_MIN_ISR"] == "2");
    given["MILLRACE_REPLACES"] = "confluentinc/cp-kafka";
    REQUIRE_FALSE(settings_of(given).contains(kReplicas));
    given["MILLRACE_REPLACES"] = "other";
    REQUIRE(command_of(plan_with(given)).starts_with("MILLRACE_REPLACES: "));
}

TEST_CASE("lines of shell give the host name and the id") {
    Variables settings = settings_of({{"KAFKA_ZOOKEEPER_CONNECT", "z"},
                                      {"HOSTNAME_COMMAND", "outside"},
                                      {"KAFKA_BROKER_ID_COMMAND", "7"}});
    REQUIRE(settings["KAFKA_ADVERTISED_LISTENERS"] == "PLAINTEXT://outside:9092");
    REQUIRE(settings["KAFKA_BROKER_ID"] == "7");
    REQUIRE(command_of(plan_container({.environment = {{"PORT_COMMAND", "docker port"}}}))
                .starts_with("PORT_COMMAND: "));
}

TEST_CASE("bitnami: NAME_FILE gives NAME, unless it names a store") {
    const Variables given{{"ZOO_SERVER_PASSWORDS_FILE", "/secret"},
                          {"ZOO_TLS_CLIENT_KEYSTORE_FILE", "/store"}};
    Variables settings = settings_of(given, {{"/secret", "word\n"}});
    REQUIRE(settings["ZOO_SERVER_PASSWORDS"] == "word");
    REQUIRE(settings["ZOO_TLS_CLIENT_KEYSTORE_FILE"] == "/store");
    REQUIRE(command_of(plan_with(given)).starts_with("ZOO_SERVER_PASSWORDS_FILE: "));
}

TEST_CASE("debezium/kafka: variables without a prefix, links and KRaft") {
    Variables settings = settings_of({{"ZOOKEEPER_CONNECT", "z"},
                                      {"BROKER_ID", "2"},
                                      {"ADVERTISED_HOST_NAME", "outside"},
                                      {"LOG_LEVEL", "trace"}});
    REQUIRE(settings["KAFKA_BROKER_ID"] == "2");
    REQUIRE(settings["KAFKA_ADVERTISED_LISTENERS"] == "PLAINTEXT://outside:9092");
    REQUIRE(settings["MILLRACE_LOG_LEVEL"] == "DEBUG");
    settings = settings_of({{"ZOOKEEPER_PORT_2181_TCP", "tcp://172.17.0.2:2181"},
                            {"ZOOKEEPER_NAME", "/kafka/zookeeper"}});
    REQUIRE(settings["KAFKA_ZOOKEEPER_CONNECT"] == "172.17.0.2:2181");
    REQUIRE(settings["KAFKA_BROKER_ID"] == "1");
    REQUIRE(command_of(plan_with({{"NODE_ID", "5"},
                                  {"KAFKA_LISTENERS", "PLAINTEXT://:9092,CONTROLLER://:9093"}},
                                 {}, {"start"}))
                .ends_with("advertised.listeners=PLAINTEXT://box:9092 --override broker.id=5"));
}

TEST_CASE("debezium/kafka: commands") {
    const auto tool = [](const std::vector<std::string>& words) {
        return command_of(plan_with({{"KAFKA_BROKER", "k:1"}}, {}, words));
    };
    REQUIRE(tool({"list-topics"}) == "kafka-topics.sh --list --bootstrap-server k:1");
    REQUIRE(
        tool({"create-topic", "-p3", "-c", "compact", "t"})
            .ends_with("t --partitions 3 --replication-factor 1 --config cleanup.policy=compact"));
    REQUIRE(
        tool({"watch-topic", "-ak", "t", "--max-messages", "1"})
            .ends_with("--topic t --from-beginning --property print.key=true --max-messages 1"));
    REQUIRE(tool({"watch-topic", "-m"}).starts_with("Usage: watch-topic "));
    REQUIRE(tool({"create-topic", "-x", "t"}).starts_with("Usage: create-topic "));
}

TEST_CASE("a mounted server.properties decides what runs, and variables win as in the image") {
    const std::string text = "zookeeper.connect=z\nlog.dirs=/logs\nnum.partitions=2\n";
    const std::string own = "/opt/kafka/config/server.properties";
    const auto plan = plan_with({{"KAFKA_NUM_PARTITIONS", "3"}}, {{own, text}});
    REQUIRE(command_of(plan) == "millrace-broker " + own + " --override num.partitions=3");
    REQUIRE(plan->data.at(0) == "/logs");
    const auto bitnami = plan_with({{"KAFKA_CFG_NUM_PARTITIONS", "3"}},
                                   {{"/bitnami/kafka/config/server.properties", text}});
    REQUIRE_FALSE(command_of(bitnami).contains("--override"));
    REQUIRE(bitnami->notices.at(0).starts_with("KAFKA_NUM_PARTITIONS: no effect"));
    REQUIRE(settings_of({}, {{"/mnt/shared/config/server.properties",
                              "process.roles=broker,controller\nnum.partitions=2\n"}})
                .at("KAFKA_NUM_PARTITIONS") == "2");
}

TEST_CASE("a mounted server.properties keeps what an earlier Millrace image has stored with it") {
    const std::string path = "/opt/kafka/config/server.properties";
    Container container{.mounts = {path, "/var/lib/millrace"}};
    container.read_file = [&path](const std::string& name) {
        return name == path ? Result<std::string>(
                                  "zookeeper.connect=z\nbroker.id=0\n"
                                  "log.retention.hours=48\nlog.cleanup.policy=compact")
                            : fail(Errc::not_found, name);
    };
    std::string stored = "/var/lib/millrace/kafka";
    container.look_at = [&stored](const std::string& name) {
        return name == stored ? StoredData{.has_broker_data = true, .broker_id = "0"}
                              : StoredData();
    };
    const auto command = [&container](const Variables& variables) {
        container.environment = variables;
        return command_of(plan_container(container));
    };
    REQUIRE(command({{"KAFKA_BROKER_ID", "1"}}).ends_with("broker.id=0"));
    REQUIRE(command({{"KAFKA_LOG_RETENTION_HOURS", "24"}}).ends_with(path));
    REQUIRE(command({{"KAFKA_LOG_RETENTION_HOURS", "-1"}}).ends_with("log.retention.hours=-1"));
    REQUIRE(command({{"KAFKA_LOG_CLEANUP_POLICY", "delete"}}).contains("contradicts"));
    stored = "/var/lib/millrace/kafka-data";
    REQUIRE(command({}).starts_with("millrace dev "));
}

TEST_CASE("the images of ZooKeeper have their own defaults") {
    const std::string words = "ZOO_4LW_COMMANDS_WHITELIST";
    REQUIRE(settings_of({{"ZOO_TICK_TIME", "1"}})[words].contains("stat"));
    REQUIRE(settings_of({{"ZOO_MY_ID", "1"}})[words] == "srvr,ruok");
    REQUIRE(settings_of({{"ALLOW_ANONYMOUS_LOGIN", "yes"}})[words] == "srvr,ruok,mntr");
    REQUIRE(settings_of({{"ALLOW_ANONYMOUS_LOGIN", "yes"}})["ZOO_INIT_LIMIT"] == "10");
    REQUIRE_FALSE(settings_of({{"ZOOKEEPER_CLIENT_PORT", "1"},
                               {"KAFKA_OPTS", "-Dzookeeper.4lw.commands.whitelist=*"}})
                      .contains(words));
    REQUIRE(plan_with({{"ZOO_SERVERS", "server.1=a:1:2"}})->server_id == "1");
    REQUIRE(settings_of({{"ZOO_PEER_TYPE", "observer"}})["ZOO_CFG_peerType"] == "observer");
    REQUIRE(settings_of({{"ZOOKEEPER_GROUPS", "1:2;3"}})["ZOO_CFG_group_2"] == "3");
}

TEST_CASE("what is not offered is named") {
    REQUIRE(plan_with({{"KAFKA_JMX_PORT", "1"}})->notices.at(0).starts_with("KAFKA_JMX_PORT: "));
    REQUIRE(command_of(plan_with({{"KAFKA_PROCESS_ROLES", "broker"},
                                  {"KAFKA_CONTROLLER_QUORUM_VOTERS", "1@a:1,2@b:1,3@c:1"}}))
                .contains("supports one KRaft controller"));
}

}  // namespace
}  // namespace millrace::cli::image_variables_test
