// What a container runs for the variables that people's compose files hold.
#include "cli/container/container_plan.h"

#include <catch2/catch.hpp>

namespace millrace::cli::container_plan_test {
namespace {

using Variables = std::map<std::string, std::string>;

ContainerPlan plan_of(const Variables& environment, const std::set<std::string>& mounts = {},
                      const std::vector<std::string>& words = {}) {
    const auto plan = plan_container({.environment = environment,
                                      .words = words,
                                      .host_name = "box",
                                      .mounts = mounts,
                                      .zoo_config = "/conf/zoo.cfg"});
    INFO((plan ? "" : plan.error().message));
    REQUIRE(plan);
    return *plan;
}

const std::string kCoordinator = "millrace-coordinator --write-config /conf/zoo.cfg";

std::string joined(const std::vector<std::string>& words) {
    return fmt::format("{}", fmt::join(words, " "));
}

TEST_CASE("key stores are found where the other images look for them") {
    const Variables files{{"/etc/kafka/secrets/word", "secret\n"}};
    Container container{.environment = {{"KAFKA_SSL_KEYSTORE_FILENAME", "k.jks"},
                                        {"KAFKA_SSL_KEY_CREDENTIALS", "word"}}};
    container.read_file = [&](const std::string& path) -> Result<std::string> {
        return files.contains(path) ? Result<std::string>(files.at(path))
                                    : fail(Errc::not_found, path);
    };
    Variables settings = plan_container(container)->environment;
    REQUIRE(settings == Variables{{"KAFKA_MILLRACE_BACKUP_ENABLE", "false"},
                                  {"KAFKA_SSL_KEYSTORE_LOCATION", "/etc/kafka/secrets/k.jks"},
                                  {"KAFKA_SSL_KEY_PASSWORD", "secret"}});
    container.environment["KAFKA_SSL_KEY_CREDENTIALS"] = "absent";
    REQUIRE(plan_container(container).error().message.starts_with("KAFKA_SSL_KEY_CREDENTIALS: "));

    container.environment = {{"KAFKA_CERTIFICATE_PASSWORD", "p"},
                             {"KAFKA_TLS_MY_APP_CLIENT_AUTH", "none"}};
    container.read_file = [](const std::string&) { return std::string(); };
    settings = plan_container(container)->environment;
    REQUIRE(settings["KAFKA_SSL_KEYSTORE_LOCATION"] ==
            "/bitnami/kafka/config/certs/kafka.keystore.jks");
    REQUIRE(settings["KAFKA_SSL_TRUSTSTORE_PASSWORD"] == "p");
    REQUIRE(settings["KAFKA_SSL_CLIENT_AUTH"] == "required");
    REQUIRE(settings["KAFKA_LISTENER_NAME_MY__APP_SSL_CLIENT_AUTH"] == "none");
}

TEST_CASE("without variables both servers run") {
    const ContainerPlan plan = plan_of({{"PATH", "/usr/bin"}});
    REQUIRE(joined(plan.command) ==
            "millrace dev --listen 0.0.0.0 --zookeeper-port 2181 --dir /var/lib/millrace "
            "--override listeners=PLAINTEXT://:9092 "
            "--override advertised.listeners=PLAINTEXT://localhost:9092");
    REQUIRE(plan.data == std::vector<std::string>{"/var/lib/millrace"});
}

TEST_CASE("a container with both servers takes a backup only on request") {
    const std::string name = "KAFKA_MILLRACE_BACKUP_ENABLE";
    REQUIRE(plan_of({{"PATH", "/usr/bin"}}).environment.at(name) == "false");
    REQUIRE(plan_of({{name, "true"}}).environment.at(name) == "true");
}

TEST_CASE("a pod's IPv6 address may be advertised without brackets, as in Kafka") {
    const ContainerPlan plan =
        plan_of({{"KAFKA_ZOOKEEPER_CONNECT", "zoo:2181"},
                 {"KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://fd00::5:9092"}});
    REQUIRE(plan.environment.at("KAFKA_ADVERTISED_LISTENERS") == "PLAINTEXT://[fd00::5]:9092");
}

TEST_CASE("a command of the user's runs as it is") {
    const ContainerPlan plan =
        plan_of({{"KAFKA_ZOOKEEPER_CONNECT", "zoo:2181"}}, {}, {"bash", "-c", "exit 0"});
    REQUIRE(joined(plan.command) == "bash -c exit 0");
    REQUIRE(plan.data.empty());
}

TEST_CASE("bitnami: users become JAAS entries and SCRAM credentials") {
    const ContainerPlan plan = plan_of(
        {{"KAFKA_CFG_ZOOKEEPER_CONNECT", "zoo:2181"},
         {"KAFKA_CFG_LISTENERS", "IN://:9093,MY_APPS://:9092"},
         {"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP", "IN:PLAINTEXT,MY_APPS:SASL_PLAINTEXT"},
         {"KAFKA_CLIENT_USERS", "ann,bob"},
         {"KAFKA_CLIENT_PASSWORDS", "a,b\"c"}});
    REQUIRE(plan.environment.at("KAFKA_LISTENER_NAME_MY__APPS_PLAIN_SASL_JAAS_CONFIG") ==
            "org.apache.kafka.common.security.plain.PlainLoginModule required "
            R"("user_ann"="a" "user_bob"="b\\"c";)");
    REQUIRE_FALSE(plan.environment.contains("KAFKA_LISTENER_NAME_IN_PLAIN_SASL_JAAS_CONFIG"));
    REQUIRE_FALSE(plan.environment.contains("KAFKA_CLIENT_PASSWORDS"));
    REQUIRE(plan.afterwards.size() == 4);
    REQUIRE(joined(plan.afterwards.front()) ==
            "kafka-configs.sh --zookeeper zoo:2181 --alter --user ann --add-config "
            "SCRAM-SHA-256=[password=a]");
}

TEST_CASE("bitnami: who logs in where") {
    Container container{.environment = {{"KAFKA_CFG_PROCESS_ROLES", "controller,broker"},
                                        {"KAFKA_CFG_CONTROLLER_QUORUM_VOTERS", "0@kafka:9093"},
                                        {"KAFKA_CFG_LISTENERS", "IN://:9091,SASL_SSL://:9092"},
                                        {"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP",
                                         "IN:SASL_SSL,SASL_SSL:SASL_SSL"},
                                        {"KAFKA_CFG_INTER_BROKER_LISTENER_NAME", "IN"},
                                        {"KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL", "PLAIN"},
                                        {"KAFKA_CLIENT_PASSWORDS", "a"}}};
    Variables& given = container.environment;
    const auto plan = [&] { return plan_container(container).value(); };
    const std::string inner = "KAFKA_LISTENER_NAME_IN_PLAIN_SASL_JAAS_CONFIG";
    const std::string outer = "KAFKA_LISTENER_NAME_SASL__SSL_PLAIN_SASL_JAAS_CONFIG";
    SECTION("in one container with the coordinator, brokers as the first client") {
        REQUIRE(plan().environment.at(inner).contains(R"(username="user" password="a")"));
        REQUIRE(plan().afterwards.at(0).at(2) == "localhost:9093");
    }
    SECTION("the brokers' user only on their listener") {
        given["KAFKA_INTER_BROKER_USER"] = "root";
        REQUIRE_FALSE(plan_container(container));
        given["KAFKA_INTER_BROKER_PASSWORD"] = "r";
        REQUIRE(plan().environment.at(inner).contains(R"("user_root"="r")"));
        REQUIRE_FALSE(plan().environment.at(outer).contains("root"));
        REQUIRE(plan().afterwards.size() == 2);
        given["KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL"] = "SCRAM-SHA-512";
        REQUIRE(plan().afterwards.size() == 4);
    }
    SECTION("settings that are given stay") {
        given["KAFKA_CFG_LISTENER_NAME_SASL_SSL_PLAIN_SASL_JAAS_CONFIG"] = "mine";
        given["KAFKA_CFG_SASL_KERBEROS_SERVICE_NAME"] = "kafka";
        REQUIRE(plan().environment.at(outer) == "mine");
        REQUIRE(plan().environment.contains("KAFKA_SASL_KERBEROS_SERVICE_NAME"));
    }
    SECTION("the JAAS file that the image would write need not be there") {
        given["KAFKA_OPTS"] =
            "-Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf -Da=b";
        REQUIRE(plan().environment.at("KAFKA_OPTS") == "-Dzookeeper.sasl.client=false  -Da=b");
        REQUIRE(plan().environment.contains(outer));
    }
    SECTION("a mounted JAAS file takes the place of the entries") {
        const std::string file = "/opt/bitnami/kafka/config/kafka_jaas.conf";
        container.read_file = [&](const std::string& path) {
            return path == file ? Result<std::string>("") : fail(Errc::not_found, path);
        };
        REQUIRE(plan().environment.at("KAFKA_OPTS").contains("login.config=" + file));
        REQUIRE_FALSE(plan().environment.contains(outer));
    }
}

TEST_CASE("cp-kafka: listeners follow what is advertised") {
    const ContainerPlan plan = plan_of(
        {{"KAFKA_BROKER_ID", "1"},
         {"KAFKA_ZOOKEEPER_CONNECT", "zookeeper:2181"},
         {"KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:9092"}},
        {"/", "/var/lib/kafka/data"});
    REQUIRE(joined(plan.command) == "millrace-broker");
    REQUIRE(plan.environment.at("KAFKA_LISTENERS") ==
            "PLAINTEXT://0.0.0.0:29092,PLAINTEXT_HOST://0.0.0.0:9092");
    REQUIRE(plan.environment.at("KAFKA_LOG_DIRS") == "/var/lib/kafka/data");
    REQUIRE(plan.data == std::vector<std::string>{"/var/lib/kafka/data"});
}

TEST_CASE("Kafka without ZooKeeper does not log in at the coordinator that stands in for it") {
    const ContainerPlan plan =
        plan_of({{"KAFKA_PROCESS_ROLES", "broker,controller"}, {"KAFKA_OPTS", "-Dx=y"}});
    REQUIRE(plan.environment.at("KAFKA_OPTS") == "-Dzookeeper.sasl.client=false -Dx=y");
}

TEST_CASE("debezium/kafka: its name of the coordinators") {
    const ContainerPlan plan = plan_of({{"ZOOKEEPER_CONNECT", "zookeeper:2181"}});
    REQUIRE(joined(plan.command) == "millrace-broker");
    REQUIRE(plan.environment.at("KAFKA_ZOOKEEPER_CONNECT") == "zookeeper:2181");
}

TEST_CASE("cp-zookeeper: without a volume for the log, it lies with the data") {
    const ContainerPlan plan =
        plan_of({{"ZOOKEEPER_SERVER_ID", "1"}, {"ZOOKEEPER_CLIENT_PORT", "2181"}},
                {"/var/lib/zookeeper/data"});
    REQUIRE(plan.environment.at("ZOO_DATA_DIR") == "/var/lib/zookeeper/data");
    REQUIRE(plan.environment.at("ZOO_DATA_LOG_DIR") == "/var/lib/zookeeper/data");
    REQUIRE(plan.data == std::vector<std::string>{"/var/lib/zookeeper/data"});
}

TEST_CASE("bitnami/kafka: its prefix, and the host name where none is advertised") {
    const ContainerPlan plan = plan_of({{"KAFKA_CFG_ZOOKEEPER_CONNECT", "zookeeper:2181"},
                                        {"ALLOW_PLAINTEXT_LISTENER", "yes"},
                                        {"KAFKA_CFG_NUM_PARTITIONS", "6"}},
                                       {"/bitnami/kafka"});
    REQUIRE(plan.environment.at("KAFKA_ZOOKEEPER_CONNECT") == "zookeeper:2181");
    REQUIRE(plan.environment.at("KAFKA_NUM_PARTITIONS") == "6");
    REQUIRE(plan.environment.at("KAFKA_ADVERTISED_LISTENERS") == "PLAINTEXT://box:9092");
    REQUIRE(plan.environment.at("KAFKA_LOG_DIRS") == "/bitnami/kafka/data");
}

TEST_CASE("wurstmeister/kafka: the old keys, and topics") {
    const ContainerPlan plan = plan_of({{"KAFKA_ADVERTISED_HOST_NAME", "192.168.99.100"},
                                        {"KAFKA_ZOOKEEPER_CONNECT", "zookeeper:2181"},
                                        {"KAFKA_CREATE_TOPICS", "a:1:1, b:3:1:compact"}});
    REQUIRE(plan.environment.at("KAFKA_LISTENERS") == "PLAINTEXT://:9092");
    REQUIRE(plan.environment.at("KAFKA_ADVERTISED_LISTENERS") == "PLAINTEXT://192.168.99.100:9092");
    CHECK_FALSE(plan.environment.contains("KAFKA_ADVERTISED_HOST_NAME"));
    REQUIRE(plan.afterwards.size() == 2);
    REQUIRE(joined(plan.afterwards[0]) ==
            "kafka-topics.sh --create --if-not-exists --topic a --partitions 1 "
            "--replication-factor 1 --bootstrap-server localhost:9092");
    REQUIRE(joined(plan.afterwards[1]).ends_with("--config cleanup.policy=compact"));
    CHECK_FALSE(plan_container({.environment = {{"KAFKA_CREATE_TOPICS", "a"}}}).has_value());
}

TEST_CASE("apache/kafka: a broker that is its own controller is both servers") {
    const ContainerPlan plan = plan_of({{"KAFKA_NODE_ID", "1"},
                                        {"KAFKA_PROCESS_ROLES", "broker,controller"},
                                        {"KAFKA_LISTENERS", "PLAINTEXT://:9092,CONTROLLER://:9093"},
                                        {"KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://kafka:9092"},
                                        {"KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"},
                                        {"KAFKA_CONTROLLER_QUORUM_VOTERS", "1@kafka:9093"},
                                        {"KAFKA_LOG_DIRS", "/var/lib/kafka/data"},
                                        {"KAFKA_NUM_PARTITIONS", "3"}});
    REQUIRE(joined(plan.command) ==
            "millrace dev --listen 0.0.0.0 --zookeeper-port 9093 --dir /var/lib/kafka/data "
            "--override listeners=PLAINTEXT://:9092 "
            "--override advertised.listeners=PLAINTEXT://kafka:9092 --override broker.id=1");
    REQUIRE(plan.environment.at("KAFKA_NUM_PARTITIONS") == "3");
    CHECK_FALSE(plan.environment.contains("KAFKA_PROCESS_ROLES"));
}

TEST_CASE("apache/kafka: a controller of its own is a coordinator at its address") {
    const Variables quorum{{"KAFKA_CONTROLLER_QUORUM_VOTERS", "1@controller:9093"}};
    Variables controller = quorum;
    controller["KAFKA_PROCESS_ROLES"] = "controller";
    REQUIRE(joined(plan_of(controller).command) == kCoordinator);
    REQUIRE(plan_of(controller).environment.at("ZOO_PORT_NUMBER") == "9093");
    Variables broker = quorum;
    broker["KAFKA_PROCESS_ROLES"] = "broker";
    REQUIRE(plan_of(broker).environment.at("KAFKA_ZOOKEEPER_CONNECT") == "controller:9093");
    REQUIRE(plan_of(broker).environment.at("KAFKA_MILLRACE_NEW_CLUSTER_FEATURES") == "true");
    broker["KAFKA_CONTROLLER_QUORUM_VOTERS"] = "1@a:9093,2@b:9093,3@c:9093";
    const auto refused = plan_container({.environment = broker});
    REQUIRE_FALSE(refused);
    REQUIRE(refused.error().code == Errc::unsupported);
}

TEST_CASE("apache/kafka: a secured controller does not become an open coordinator") {
    Variables given{
        {"KAFKA_PROCESS_ROLES", "broker,controller"},
        {"KAFKA_LISTENERS", "PLAINTEXT://:9092,QUORUM://:9093"},
        {"KAFKA_CONTROLLER_LISTENER_NAMES", "QUORUM"},
        {"KAFKA_CONTROLLER_QUORUM_VOTERS", "1@kafka:9093"},
        {"KAFKA_AUTHORIZER_CLASS_NAME", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}};
    given["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"] =
        GENERATE("PLAINTEXT:PLAINTEXT,QUORUM:SASL_PLAINTEXT", "quorum:ssl,PLAINTEXT:PLAINTEXT");
    const ContainerPlan plan = plan_of(given);
    REQUIRE(joined(plan.command).starts_with("millrace dev --listen localhost "));
    REQUIRE(joined(plan.command).contains("listeners=PLAINTEXT://:9092"));
    REQUIRE(plan.environment.at("KAFKA_AUTHORIZER_CLASS_NAME") ==
            "kafka.security.authorizer.AclAuthorizer");
    for (const char* role : {"broker", "controller"}) {
        given["KAFKA_PROCESS_ROLES"] = role;
        REQUIRE(plan_container({.environment = given}).error().message.contains("open to all"));
    }
}

TEST_CASE("apache/kafka: a controller on loopback keeps the coordinator there") {
    const std::string host = GENERATE("localhost", "127.0.0.1", "[::1]");
    Variables given{{"KAFKA_PROCESS_ROLES", "broker,controller"},
                    {"KAFKA_LISTENERS", "SASL_PLAINTEXT://:9092,CONTROLLER://" + host + ":9093"},
                    {"KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"},
                    {"KAFKA_CONTROLLER_QUORUM_VOTERS", "1@" + host + ":9093"}};
    const std::string command = joined(plan_of(given).command);
    REQUIRE(command.starts_with("millrace dev --listen localhost "));
    REQUIRE(command.contains("listeners=SASL_PLAINTEXT://:9092"));
    given["KAFKA_PROCESS_ROLES"] = "controller";
    REQUIRE(plan_of(given).environment.at("ZOO_CFG_EXTRA") ==
            " clientPortAddress=" + (host == "[::1]" ? "::1" : host));
}

TEST_CASE("images of ZooKeeper") {
    const ContainerPlan confluent =
        plan_of({{"ZOOKEEPER_CLIENT_PORT", "32181"}, {"ZOOKEEPER_TICK_TIME", "2000"}},
                {"/var/lib/zookeeper/data", "/var/lib/zookeeper/log"});
    REQUIRE(joined(confluent.command) == kCoordinator);
    REQUIRE(confluent.environment.at("ZOOKEEPER_CLIENT_PORT") == "32181");
    REQUIRE(confluent.data ==
            std::vector<std::string>{"/var/lib/zookeeper/data", "/var/lib/zookeeper/log"});

    const ContainerPlan official = plan_of({{"ZOO_MY_ID", "1"}, {"ZOO_TICK_TIME", "3000"}},
                                           {"/data"}, {"zkServer.sh", "start-foreground"});
    REQUIRE(joined(official.command) == kCoordinator);
    REQUIRE(official.environment.at("ZOO_DATA_DIR") == "/data");
    REQUIRE(official.server_id == "1");

    REQUIRE(joined(plan_of({{"ALLOW_ANONYMOUS_LOGIN", "yes"}}).command) == kCoordinator);
    const auto by_name = plan_container(
        {.environment = {}, .words = {}, .host_name = "zookeeper", .zoo_config = "/conf/zoo.cfg"});
    REQUIRE(by_name);
    REQUIRE(joined(by_name->command) == kCoordinator);
}

TEST_CASE("a zoo.cfg that is there says where the data lies") {
    const auto plan = plan_container({.environment = {{"ZOO_MY_ID", "2"}},
                                      .words = {"zkServer.sh", "start-foreground"},
                                      .mounts = {"/datalog"},
                                      .zoo_config = "/conf/zoo.cfg",
                                      .zoo_folders = {"/data/own", "/log"}});
    REQUIRE(plan);
    REQUIRE(plan->data == std::vector<std::string>{"/data/own", "/log"});
    REQUIRE(plan->server_id == "2");
    CHECK_FALSE(plan->environment.contains("ZOO_DATA_DIR"));
}

TEST_CASE("servers of an ensemble are named as the official image names them") {
    const auto servers = [](const char* variable, const char* value) {
        return plan_of({{variable, value}}).environment.at("ZOO_SERVERS");
    };
    const std::string named = "server.1=a:2888:3888 server.2=b:2888:3888";
    REQUIRE(servers("ZOOKEEPER_SERVERS", "a:2888:3888;b:2888:3888") == named);
    REQUIRE(servers("ZOO_SERVERS", "a:2888:3888,b:2888:3888") == named);
    REQUIRE(servers("ZOO_SERVERS", "a:2888:3888::1 b:2888:3888::2") == named);
    REQUIRE(servers("ZOO_SERVERS", "[fd00::a]:2888:3888 [fd00::b]:2888:3888::7") ==
            "server.1=[fd00::a]:2888:3888 server.7=[fd00::b]:2888:3888");
    REQUIRE(servers("ZOO_SERVERS", "server.1=a:2888:3888;2181") == "server.1=a:2888:3888;2181");
}

TEST_CASE("what Kubernetes tells of services named kafka and zookeeper is no setting") {
    const ContainerPlan plan = plan_of({{"KAFKA_PORT", "tcp://10.0.0.1:9092"},
                                        {"KAFKA_SERVICE_HOST", "10.0.0.1"},
                                        {"ZOOKEEPER_PORT_2181_TCP_ADDR", "10.0.0.2"},
                                        {"ZOOKEEPER_SERVICE_PORT", "2181"}});
    REQUIRE(plan.command.front() == "millrace");
    REQUIRE(plan.environment == Variables{{"KAFKA_MILLRACE_BACKUP_ENABLE", "false"}});
}

}  // namespace
}  // namespace millrace::cli::container_plan_test
