// Where a container keeps its data, and that it never starts empty beside other data.
#include <unistd.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>

#include "cli/container/container_plan.h"
#include "cli/container/volume_search.h"
#include "lib/runtime/posix/posix_file_system.h"

namespace millrace::cli::container_data_test {
namespace {

const Variables kBroker{{"KAFKA_ZOOKEEPER_CONNECT", "zoo:2181"}};
const Variables kCoordinator{{"ZOO_TICK_TIME", "2000"}};

StoredData records(const std::string& path, const std::string& id = "1") {
    return {.path = path, .has_broker_data = true, .broker_id = id};
}

StoredData znodes(const std::string& path) {
    return {.path = path, .has_snapshots = true, .has_transactions = true};
}

Variables with(Variables variables, const std::string& name, const std::string& value) {
    variables[name] = value;
    return variables;
}

Result<ContainerPlan> plan_on(const Variables& variables, const std::set<std::string>& mounts,
                              const std::vector<StoredData>& stored) {
    Container container{.environment = variables, .host_name = "box", .mounts = mounts};
    container.look_at = [&stored](const std::string& path) {
        const auto found = std::ranges::find(stored, path, &StoredData::path);
        return found == stored.end() ? StoredData{.path = path} : *found;
    };
    container.search_volumes = [&stored] { return stored; };
    return plan_container(container);
}

// The directories that are used, or "stops: " and the one that the error names.
std::string outcome(const Variables& variables, const std::set<std::string>& mounts,
                    const std::vector<StoredData>& stored = {}) {
    const auto plan = plan_on(variables, mounts, stored);
    return plan ? fmt::format("{}", fmt::join(plan->data, ","))
                : "stops: " + plan.error().message.substr(0, plan.error().message.find(' '));
}

TEST_CASE("a broker uses the directory that the replaced image would use") {
    REQUIRE(outcome(kBroker, {"/kafka"}) == "/kafka/kafka-logs-box");
    REQUIRE(outcome(kBroker, {"/bitnami/kafka/data"}) == "/bitnami/kafka/data");
    REQUIRE(outcome(kBroker, {"/tmp"}) == "/var/lib/millrace/kafka");
    REQUIRE(outcome(kBroker, {"/tmp"}, {records("/tmp/kafka-logs")}) == "/tmp/kafka-logs");
    const Variables debezium{{"ZOOKEEPER_CONNECT", "zoo:2181"}, {"NODE_ID", "2"}};
    REQUIRE(outcome(debezium, {"/kafka/data"}) == "/kafka/data/2");
    REQUIRE(outcome(with(debezium, "KAFKA_LOG_DIRS", "/x"), {"/kafka/data"}) == "/kafka/data/2");
}

TEST_CASE("a coordinator uses the directory that the replaced image would use") {
    for (const char* const path : {"/opt/zookeeper-3.4.13/data", "/opt/zookeeper-3.4.6/data",
                                   "/bitnami/zookeeper/data", "/data"}) {
        REQUIRE(outcome(kCoordinator, {path}) == path);
    }
    REQUIRE(outcome(kCoordinator, {"/data", "/datalog"}) == "/data,/datalog");
    const Variables controller{{"KAFKA_PROCESS_ROLES", "controller"}};
    REQUIRE(outcome(controller, {"/var/lib/kafka/data"}) == "/var/lib/kafka/data/zookeeper-data");
}

TEST_CASE("the data of an earlier Millrace image stays in use") {
    REQUIRE(outcome(kBroker, {"/kafka"},
                    {records("/kafka/kafka-logs"), records("/kafka/kafka-logs-box")}) ==
            "/kafka/kafka-logs");
    REQUIRE(outcome({}, {"/kafka"}, {records("/kafka/kafka-logs/kafka-data")}) ==
            "/kafka/kafka-logs");
    REQUIRE(outcome(kCoordinator, {"/opt/zookeeper-3.4.13/data", "/var/lib/millrace"},
                    {znodes("/var/lib/millrace/zookeeper"),
                     znodes("/opt/zookeeper-3.4.13/data")}) == "/var/lib/millrace/zookeeper");
    REQUIRE(outcome(kCoordinator, {"/data", "/datalog"}, {znodes("/data")}) == "/data");
    const auto debezium =
        plan_on({{"ZOOKEEPER_CONNECT", "zoo:2181"}}, {"/kafka/data", "/var/lib/millrace"},
                {records("/var/lib/millrace/kafka", "1001")});
    REQUIRE(debezium->data.at(0) == "/var/lib/millrace/kafka");
    REQUIRE(debezium->environment.at("KAFKA_BROKER_ID") == "1001");
}

TEST_CASE("the directory of another host name is used only if no other can be the broker's") {
    const StoredData first = records("/kafka/kafka-logs-a", "1");
    const StoredData second = records("/kafka/kafka-logs-b", "2");
    REQUIRE(outcome(kBroker, {"/kafka"}, {first}) == first.path);
    REQUIRE(outcome(kBroker, {"/kafka"}, {first, second}) == "stops: " + first.path);
    REQUIRE(outcome(with(kBroker, "KAFKA_BROKER_ID", "2"), {"/kafka"}, {first, second}) ==
            second.path);
    REQUIRE(outcome(with(kBroker, "KAFKA_BROKER_ID", "3"), {"/kafka"}, {first}) ==
            "stops: " + first.path);
}

TEST_CASE("no server starts empty beside data of its kind") {
    REQUIRE(outcome(kBroker, {"/v"}, {records("/v/old")}) == "stops: /v/old");
    REQUIRE(outcome(with(kBroker, "KAFKA_LOG_DIRS", "/v"), {"/v"}, {records("/v/old")}) ==
            "stops: /v/old");
    REQUIRE(outcome(kCoordinator, {"/v"}, {znodes("/v")}) == "stops: /v");
    REQUIRE(outcome({}, {"/v"}, {znodes("/v")}) == "stops: /v");
    REQUIRE(outcome(kCoordinator, {"/data", "/v"},
                    {{.path = "/data", .has_snapshots = true},
                     {.path = "/v", .has_transactions = true}}) == "stops: /v");
    const StoredData kraft{
        .path = "/var/lib/kafka/data", .has_broker_data = true, .is_kraft = true};
    for (const char* const roles : {"broker,controller", "controller"}) {
        REQUIRE(outcome({{"KAFKA_PROCESS_ROLES", roles}}, {kraft.path}, {kraft}) ==
                "stops: " + kraft.path);
    }
}

TEST_CASE("data that is somebody else's, or is named as unused, does not stop a server") {
    REQUIRE(outcome(kBroker, {"/bitnami"}, {znodes("/bitnami/zookeeper/data")}) ==
            "/bitnami/kafka/data");
    REQUIRE(outcome(kCoordinator, {"/bitnami"}, {records("/bitnami/kafka/data")}) ==
            "/bitnami/zookeeper/data");
    StoredData running = records("/kafka/kafka-logs-a", "1");
    REQUIRE(outcome(with(kBroker, "MILLRACE_IGNORE_DATA", "/x,/kafka/"), {"/kafka"}, {running}) ==
            "/kafka/kafka-logs-box");
    REQUIRE(outcome(with(kBroker, "MILLRACE_IGNORE_DATA", "/v/o"), {"/v"}, {records("/v/old")}) ==
            "stops: /v/old");
    running.is_in_use = true;
    REQUIRE(outcome(with(kBroker, "KAFKA_BROKER_ID", "2"), {"/kafka"}, {running}) ==
            "/kafka/kafka-logs-box");
    REQUIRE(outcome(with(kBroker, "KAFKA_BROKER_ID", "1"), {"/kafka"}, {running}) ==
            "stops: " + running.path);
}

TEST_CASE("the search finds data on a volume, down to its limit") {
    namespace fs = std::filesystem;
    const fs::path volume = fs::temp_directory_path() / fmt::format("volume-{}", ::getpid());
    const auto write = [&volume](const std::string& path, const std::string& text) {
        fs::create_directories((volume / path).parent_path());
        std::ofstream(volume / path) << text;
    };
    write("1/2/3/4/5/6/meta.properties", "version=1\nnode.id=4\n");
    write("a/2/3/4/5/6/7/meta.properties", "");
    write("kafka/meta.properties", "version=0\nbroker.id=3\n");
    write("log/version-2/log.1", "");
    fs::create_directories(volume / "new/version-2");
    fs::create_directory_symlink(volume, volume / "loop");
    const auto files = runtime::make_posix_file_system();
    const auto lock = files->lock((volume / "kafka/.lock").string());
    const std::vector<StoredData> found = search_for_data({"/", "/proc", volume.string()}).found;
    fs::remove_all(volume);
    REQUIRE(found.size() == 3);
    REQUIRE((found[0].is_kraft && !found[0].is_in_use));
    REQUIRE((found[1].broker_id == "3" && found[1].is_in_use));
    REQUIRE((found[2].has_transactions && !found[2].has_snapshots));
}

}  // namespace
}  // namespace millrace::cli::container_data_test
