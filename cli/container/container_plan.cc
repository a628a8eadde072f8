#include "cli/container/container_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <span>

#include "cli/container/bitnami_logins.h"
#include "cli/container/container_tls.h"
#include "cli/frame/event_runner.h"
#include "lib/base/ip_address.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/runtime/network.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kHome = "/var/lib/millrace";
constexpr std::string_view kBrokerPort = "9092";
constexpr std::uint16_t kCoordinatorPort = 2181;

// A folder that an image keeps its data in, and the one that must be mounted for it to be meant.
struct DataFolder {
    std::string_view mounted;
    std::string_view data;
    std::string_view
        log;  // of a coordinator, when that is mounted too; otherwise it lies with the data
};
constexpr std::array kBrokerFolders{
    DataFolder{"/var/lib/kafka/data", "/var/lib/kafka/data", ""},
    DataFolder{"/var/lib/kafka", "/var/lib/kafka/data", ""},
    DataFolder{"/bitnami/kafka", "/bitnami/kafka/data", ""},
    DataFolder{"/bitnami", "/bitnami/kafka/data", ""},
    DataFolder{"/kafka", "/kafka/kafka-logs", ""},
    DataFolder{"/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs", ""},
    DataFolder{"/tmp/kafka-logs", "/tmp/kafka-logs", ""},
};
constexpr std::array kCoordinatorFolders{
    DataFolder{"/data", "/data", "/datalog"},
    DataFolder{"/datalog", "/data", "/datalog"},
    DataFolder{"/var/lib/zookeeper/data", "/var/lib/zookeeper/data", "/var/lib/zookeeper/log"},
    DataFolder{"/var/lib/zookeeper/log", "/var/lib/zookeeper/data", "/var/lib/zookeeper/log"},
    DataFolder{"/var/lib/zookeeper", "/var/lib/zookeeper/data", "/var/lib/zookeeper/log"},
    DataFolder{"/bitnami/zookeeper", "/bitnami/zookeeper/data", ""},
    DataFolder{"/bitnami", "/bitnami/zookeeper/data", ""},
};

// Files of settings that somebody mounts over those of an image.
constexpr std::array<std::string_view, 4> kBrokerFiles{
    "/mnt/shared/config/server.properties", "/opt/kafka/config/server.properties",
    "/bitnami/kafka/config/server.properties", "/opt/bitnami/kafka/config/server.properties"};

// "NAME://host:port"
struct ListenerText {
    std::string name;
    runtime::Endpoint at;

    std::string to_string() const { return fmt::format("{}://{}", name, at.to_string()); }
};

std::string joined(const std::vector<ListenerText>& listeners) {
    std::vector<std::string> texts;
    for (const ListenerText& listener : listeners) {
        texts.push_back(listener.to_string());
    }
    return fmt::format("{}", fmt::join(texts, ","));
}

bool holds(std::string_view list, std::string_view word) {
    const std::vector<std::string_view> words = java::parse_list(list);
    return std::ranges::find(words, word) != words.end();
}

// What Kubernetes and Docker's links tell of services that happen to be named kafka or zookeeper: KAFKA_PORT=tcp://10.0.0.1:9092,
// KAFKA_SERVICE_HOST, ZOOKEEPER_PORT_2181_TCP_ADDR. They are no settings.
bool tells_of_service(std::string_view name, std::string_view value) {
    const bool is_port =
        name.contains("_PORT_") && (name.contains("_TCP") || name.contains("_UDP"));
    return is_port || name.ends_with("_SERVICE_HOST") || name.contains("_SERVICE_PORT") ||
           value.starts_with("tcp://") || value.starts_with("udp://");
}

class Planner {
 public:
    explicit Planner(const Container& container) : x_container(container) {
        for (const auto& [name, value] : container.environment) {
            if (tells_of_service(name, value)) {
                continue;
            }
            // bitnami's spelling of KAFKA_…
            constexpr std::string_view kBitnami = "KAFKA_CFG_";
            const bool is_bitnami = name.starts_with(kBitnami);
            x_variables[is_bitnami ? "KAFKA_" + name.substr(kBitnami.size()) : name] = value;
        }
        // debezium/kafka's spelling.
        if (std::string coordinators = take("ZOOKEEPER_CONNECT"); !coordinators.empty()) {
            x_variables.try_emplace("KAFKA_ZOOKEEPER_CONNECT", std::move(coordinators));
        }
    }

    Result<ContainerPlan> run() {
        const std::vector<std::string>& words = x_container.words;
        const bool starts_coordinator = words.size() >= 2 && words[0].ends_with("zkServer.sh") &&
                                        words[1] == "start-foreground";
        if (!words.empty() && !starts_coordinator) {
            return ContainerPlan{.command = words, .environment = x_container.environment};
        }
        TRY(translate_tls_variables(x_variables, x_container.read_file));
        if (!starts_coordinator && has("KAFKA_PROCESS_ROLES")) {
            TRY(plan_roles());
        } else if (!starts_coordinator && has("KAFKA_ZOOKEEPER_CONNECT")) {
            TRY(plan_broker());
        } else if (starts_coordinator || asks_for_coordinator()) {
            plan_coordinator();
        } else {
            TRY(plan_dev({.host = "0.0.0.0", .port = kCoordinatorPort}));
        }
        x_plan.environment = std::move(x_variables);
        return std::move(x_plan);
    }

 private:
    std::string_view get(const std::string& name) const { return value_of(x_variables, name); }
    bool has(const std::string& name) const { return !get(name).empty(); }
    std::string take(const std::string& name) { return take_variable(x_variables, name); }

    // By a variable, or by the name that compose files give such a host.
    bool asks_for_coordinator() const {
        const std::string& host = x_container.host_name;
        if (host.find("zoo") != std::string::npos || host.starts_with("zk")) {
            return true;
        }
        return std::ranges::any_of(x_variables, [](const auto& variable) {
            return variable.first.starts_with("ZOO_") || variable.first.starts_with("ZOOKEEPER_") ||
                   variable.first == "ALLOW_ANONYMOUS_LOGIN";
        });
    }

    DataFolder mounted(std::span<const DataFolder> folders) const {
        const auto found = std::ranges::find_if(folders, [this](const DataFolder& folder) {
            return x_container.mounts.contains(std::string(folder.mounted));
        });
        return found == folders.end() ? DataFolder{"", "", ""} : *found;
    }

    Result<std::vector<ListenerText>> listeners_of(const std::string& variable) const {
        std::vector<ListenerText> listeners;
        for (const std::string_view text : java::parse_list(get(variable))) {
            const std::size_t mark = text.find("://");
            auto at = runtime::Endpoint::parse(
                with_brackets(text.substr(mark == std::string_view::npos ? 0 : mark + 3)));
            if (mark == std::string_view::npos || !at) {
                return fail(
                    Errc::invalid_argument,
                    fmt::format("{}: '{}' is not of the form NAME://host:port", variable, text));
            }
            listeners.push_back({std::string(text.substr(0, mark)), std::move(*at)});
        }
        return listeners;
    }

    // Sets both lists of listeners from whichever the variables hold. Clients are told host where no other name is given.
    Status complete_listeners(const std::string& host) {
        // Kafka before 3.0, and wurstmeister/kafka still.
        const std::string old_host = take("KAFKA_ADVERTISED_HOST_NAME");
        const std::string old_port = take("KAFKA_ADVERTISED_PORT");
        const std::string own_host = take("KAFKA_HOST_NAME");
        const std::string given_port = take("KAFKA_PORT");
        const std::string port = given_port.empty() ? std::string(kBrokerPort) : given_port;
        const std::string inner = take("KAFKA_CONTROLLER_LISTENER_NAMES");
        const auto is_inner = [&inner](const ListenerText& listener) {
            return holds(inner, listener.name);
        };
        std::vector<ListenerText> bound = TRY(listeners_of("KAFKA_LISTENERS"));
        std::vector<ListenerText> told = TRY(listeners_of("KAFKA_ADVERTISED_LISTENERS"));
        std::erase_if(bound, is_inner);
        std::erase_if(told, is_inner);
        if (bound.empty() && told.empty()) {
            const runtime::Endpoint at =
                TRY(runtime::Endpoint::parse(with_brackets(own_host + ":" + port)));
            bound.push_back({"PLAINTEXT", at});
        } else if (bound.empty()) {
            bound = told;
            for (ListenerText& listener : bound) {
                listener.at.host = "0.0.0.0";
            }
        }
        if (told.empty()) {
            told = bound;
            if (!old_host.empty() || !old_port.empty()) {
                told.front().at = TRY(runtime::Endpoint::parse(
                    with_brackets(old_host + ":" + (old_port.empty() ? port : old_port))));
            }
        }
        for (ListenerText& listener : told) {
            listener.at.host = is_wildcard_host(listener.at.host) ? host : listener.at.host;
        }
        x_variables["KAFKA_LISTENERS"] = joined(bound);
        x_variables["KAFKA_ADVERTISED_LISTENERS"] = joined(told);
        x_first_listener = bound.front().at;
        return {};
    }

    // "name:partitions:replicas[:cleanup.policy]", of wurstmeister/kafka.
    Status plan_topics() {
        const std::string wished = take("KAFKA_CREATE_TOPICS");
        std::string separator = take("KAFKA_CREATE_TOPICS_SEPARATOR");
        separator = separator.empty() ? "," : separator;
        std::string_view rest = wished;
        while (!rest.empty()) {
            const std::string_view part = rest.substr(0, rest.find(separator));
            rest.remove_prefix(std::min(rest.size(), part.size() + separator.size()));
            if (const std::string_view entry = java::trim(part); !entry.empty()) {
                x_plan.afterwards.push_back(TRY(topic_command(entry)));
            }
        }
        return {};
    }

    Result<std::vector<std::string>> topic_command(std::string_view entry) const {
        std::vector<std::string> parts;
        for (const std::string_view part : split_text(entry, ':', 4)) {
            parts.emplace_back(java::trim(part));
        }
        if (parts.size() < 3) {
            return fail(Errc::invalid_argument,
                        fmt::format("KAFKA_CREATE_TOPICS: '{}' is not of the form "
                                    "name:partitions:replicas",
                                    entry));
        }
        std::vector<std::string> command{"kafka-topics.sh",
                                         "--create",
                                         "--if-not-exists",
                                         "--topic",
                                         parts[0],
                                         "--partitions",
                                         parts[1],
                                         "--replication-factor",
                                         parts[2],
                                         "--bootstrap-server",
                                         seen_from_here(x_first_listener).to_string()};
        if (parts.size() > 3 && !parts[3].empty()) {
            command.insert(command.end(), {"--config", "cleanup.policy=" + parts[3]});
        }
        return command;
    }

    std::string broker_data() const {
        if (has("KAFKA_LOG_DIRS")) {
            return std::string(get("KAFKA_LOG_DIRS"));
        }
        const DataFolder folder = mounted(kBrokerFolders);
        return folder.data.empty() ? fmt::format("{}/kafka", kHome) : std::string(folder.data);
    }

    Status plan_logins(const std::string& coordinators) {
        std::vector<std::string> names;
        for (const ListenerText& listener : TRY(listeners_of("KAFKA_LISTENERS"))) {
            names.push_back(listener.name);
        }
        x_plan.afterwards =
            TRY(translate_bitnami_logins(x_variables, names, coordinators, x_container.read_file));
        return {};
    }

    Status plan_broker() {
        TRY(complete_listeners(x_container.host_name));
        TRY(plan_logins(x_variables["KAFKA_ZOOKEEPER_CONNECT"]));
        TRY(plan_topics());
        const std::string data = broker_data();
        x_variables["KAFKA_LOG_DIRS"] = data;
        for (const std::string_view folder : java::parse_list(data)) {
            x_plan.data.emplace_back(folder);
        }
        x_plan.command = {"millrace-broker"};
        for (const std::string_view file : kBrokerFiles) {
            if (x_container.mounts.contains(std::string(file))) {
                x_plan.command.emplace_back(file);
                break;
            }
        }
        return {};
    }

    // The servers of an ensemble as the official image names them: cp-zookeeper has "a:2888:3888;b:2888:3888", bitnami has
    // "a:2888:3888::1,b:2888:3888::2".
    void name_servers() {
        const std::string confluent = take("ZOOKEEPER_SERVERS");
        const std::string given = confluent.empty() ? take("ZOO_SERVERS") : confluent;
        if (given.empty() || given.find('=') != std::string::npos) {
            x_variables["ZOO_SERVERS"] = given;
            return;
        }
        std::string named;
        int number = 0;
        for (std::string_view rest = given; !rest.empty();) {
            const std::string_view entry = rest.substr(0, rest.find_first_of(",; "));
            rest.remove_prefix(std::min(rest.size(), entry.size() + 1));
            if (!entry.empty()) {
                const std::size_t mark =
                    entry.find("::", entry.starts_with('[') ? entry.find(']') : 0);
                const std::string id = mark == std::string_view::npos
                                           ? std::to_string(++number)
                                           : std::string(entry.substr(mark + 2));
                named += fmt::format("{}server.{}={}", named.empty() ? "" : " ", id,
                                     entry.substr(0, mark));
            }
        }
        x_variables["ZOO_SERVERS"] = named;
    }

    // The coordinator reads all variables by itself, and keeps them in a zoo.cfg where there is none.
    void plan_coordinator() {
        name_servers();
        x_plan.command = {"millrace-coordinator", "--write-config", x_container.zoo_config};
        for (const char* const name : {"ZOO_MY_ID", "ZOO_SERVER_ID", "ZOOKEEPER_SERVER_ID"}) {
            x_plan.server_id = has(name) ? x_variables[name] : x_plan.server_id;
        }
        x_plan.data = x_container.zoo_folders;
        if (x_plan.data.empty()) {
            plan_coordinator_data();
        }
    }

    void plan_coordinator_data() {
        const DataFolder folder = mounted(kCoordinatorFolders);
        const auto place = [&](const char* variable, std::string_view otherwise) {
            if (!has(variable) && !otherwise.empty()) {
                x_variables[variable] = otherwise;
            }
            if (has(variable) &&
                std::ranges::find(x_plan.data, x_variables[variable]) == x_plan.data.end()) {
                x_plan.data.push_back(x_variables[variable]);
            }
        };
        place("ZOO_DATA_DIR",
              folder.data.empty() ? fmt::format("{}/zookeeper", kHome) : std::string(folder.data));
        const bool keeps_log = x_container.mounts.contains(std::string(folder.log)) ||
                               folder.log.starts_with(fmt::format("{}/", folder.mounted));
        // Always told: for variables of cp-zookeeper the coordinator takes the folder of that image, which may be in no volume.
        const std::string data = x_variables["ZOO_DATA_DIR"];
        place("ZOO_DATA_LOG_DIR", keeps_log ? folder.log : std::string_view(data));
    }

    // Both servers in one container. The data of both lies where the broker's is expected, so that one volume keeps them
    // together.
    Status plan_dev(const runtime::Endpoint& coordinator) {
        const std::string coordinator_port = std::to_string(coordinator.port);
        TRY(complete_listeners("localhost"));
        TRY(plan_logins("localhost:" + coordinator_port));
        TRY(plan_topics());
        std::string data = std::string(java::parse_list(broker_data()).front());
        data = data.starts_with(kHome) ? std::string(kHome) : data;
        x_plan.data = {data};
        x_plan.command = {
            "millrace",       "dev",   "--listen", coordinator.host, "--zookeeper-port",
            coordinator_port, "--dir", data};
        take("KAFKA_LOG_DIRS");
        // Keys that `millrace dev` sets itself.
        constexpr std::array<std::pair<const char*, const char*>, 7> kOwnKeys{{
            {"KAFKA_LISTENERS", "listeners"},
            {"KAFKA_ADVERTISED_LISTENERS", "advertised.listeners"},
            {"KAFKA_BROKER_ID", "broker.id"},
            {"KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", "offsets.topic.replication.factor"},
            {"KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR",
             "transaction.state.log.replication.factor"},
            {"KAFKA_TRANSACTION_STATE_LOG_MIN_ISR", "transaction.state.log.min.isr"},
            {"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS", "group.initial.rebalance.delay.ms"},
        }};
        for (const auto& [variable, key] : kOwnKeys) {
            if (has(variable)) {
                x_plan.command.insert(x_plan.command.end(),
                                      {"--override", fmt::format("{}={}", key, take(variable))});
            }
        }
        return {};
    }

    // "NAME:PROTOCOL" of a controller's listener with TLS or SASL; empty if there is none.
    std::string secured_controller_listener() const {
        const auto list = [this](const std::string& name) { return java::parse_list(get(name)); };
        for (const std::string_view name : list("KAFKA_CONTROLLER_LISTENER_NAMES")) {
            std::string_view protocol = name;
            for (const std::string_view entry : list("KAFKA_LISTENER_SECURITY_PROTOCOL_MAP")) {
                if (java::equals_ignoring_case(java::trim(entry.substr(0, entry.find(':'))),
                                               name)) {
                    protocol = java::trim(entry.substr(entry.find(':') + 1));
                }
            }
            if (java::equals_ignoring_case(protocol, "SSL") ||
                java::equals_ignoring_case(protocol.substr(0, 5), "SASL_")) {
                return fmt::format("{}:{}", name, protocol);
            }
        }
        return "";
    }

    // The host of the controller's listener if that is on loopback; else empty.
    Result<std::string> local_controller_host() const {
        for (const auto& [name, at] : TRY(listeners_of("KAFKA_LISTENERS"))) {
            if (holds(get("KAFKA_CONTROLLER_LISTENER_NAMES"), name)) {
                return is_loopback_host(at.host) ? at.host : "";
            }
        }
        return "";
    }

    // Kafka without ZooKeeper: our coordinator takes the place, and the address, of its one controller.
    Status plan_roles() {
        const std::string roles = take("KAFKA_PROCESS_ROLES");
        const std::string node = take("KAFKA_NODE_ID");
        const std::string voters = take("KAFKA_CONTROLLER_QUORUM_VOTERS");
        const std::string servers = take("KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS");
        const std::string& quorum = voters.empty() ? servers : voters;
        const std::vector<std::string_view> controllers = java::parse_list(quorum);
        if (controllers.size() > 1) {
            return fail(Errc::unsupported,
                        fmt::format("KAFKA_CONTROLLER_QUORUM_VOTERS: '{}': ensembles are not "
                                    "offered by this version; allowed: one controller",
                                    quorum));
        }
        // Kafka without ZooKeeper passes over a section Client that is left in the JAAS file.
        x_variables["KAFKA_OPTS"].insert(0, "-Dzookeeper.sasl.client=false ");
        if (!node.empty()) {
            x_variables["KAFKA_BROKER_ID"] = node;
        }
        if (java::trim(get("KAFKA_AUTHORIZER_CLASS_NAME")) ==
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer") {
            x_variables["KAFKA_AUTHORIZER_CLASS_NAME"] = "kafka.security.authorizer.AclAuthorizer";
        }
        std::uint16_t port = kCoordinatorPort;
        std::string address;
        if (!controllers.empty()) {
            const std::string_view voter = controllers.front();
            address = voter.substr(voter.find('@') + 1);
            port = TRY(runtime::Endpoint::parse(with_brackets(address))).port;
        }
        const bool is_controller = holds(roles, "controller");
        const bool is_broker = holds(roles, "broker");
        // The coordinator has neither the stores nor the logins of that listener, and who reaches it can write ACLs and credentials.
        const std::string secured = secured_controller_listener();
        const std::string local_host = TRY(local_controller_host());
        if (is_controller && is_broker) {
            const bool is_open = secured.empty() && local_host.empty();
            return plan_dev({.host = is_open ? "0.0.0.0" : "localhost", .port = port});
        }
        if (!secured.empty()) {
            return fail(
                Errc::unsupported,
                fmt::format("KAFKA_CONTROLLER_LISTENER_NAMES: {}: the coordinator that takes "
                            "the controller's place would be open to all; use "
                            "KAFKA_PROCESS_ROLES=broker,controller, or a secured ZooKeeper "
                            "and KAFKA_ZOOKEEPER_CONNECT",
                            secured));
        }
        if (is_controller) {
            x_variables.try_emplace("ZOO_PORT_NUMBER", std::to_string(port));
            if (!local_host.empty()) {
                x_variables["ZOO_CFG_EXTRA"] += " clientPortAddress=" + local_host;
            }
            plan_coordinator();
            return {};
        }
        if (!is_broker || address.empty()) {
            return fail(Errc::invalid_argument,
                        fmt::format("KAFKA_PROCESS_ROLES: '{}': allowed: broker,controller, or one "
                                    "of them with KAFKA_CONTROLLER_QUORUM_VOTERS",
                                    roles));
        }
        x_variables["KAFKA_ZOOKEEPER_CONNECT"] = address;
        // A new cluster has the features, as it has with both roles in one container.
        x_variables.try_emplace("KAFKA_MILLRACE_NEW_CLUSTER_FEATURES", "true");
        return plan_broker();
    }

    const Container& x_container;
    std::map<std::string, std::string> x_variables;
    runtime::Endpoint x_first_listener;
    ContainerPlan x_plan;
};

}  // namespace

Result<ContainerPlan> plan_container(const Container& container) {
    return Planner(container).run();
}

}  // namespace millrace::cli
