#include "operator/importer/bitnami/settings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "lib/base/properties.h"
#include "lib/base/text.h"
#include "operator/importer/bitnami/start_scripts.h"

namespace millrace::kube_operator::bitnami {
namespace {

using conversion::LossKind;
using Sourced = std::map<std::string, Content>;  // settings by key

// The image copies KAFKA_NAME over KAFKA_CFG_NAME for these names.
constexpr std::string_view kKafkaAliases =
    "ADVERTISED_LISTENERS AUTO_CREATE_TOPICS_ENABLE DEFAULT_REPLICATION_FACTOR DELETE_TOPIC_ENABLE "
    "INTER_BROKER_LISTENER_NAME LISTENERS LISTENER_SECURITY_PROTOCOL_MAP LOG_DIRS "
    "LOG_FLUSH_INTERVAL_MESSAGES LOG_FLUSH_INTERVAL_MS LOG_MESSAGE_FORMAT_VERSION "
    "LOG_RETENTION_BYTES LOG_RETENTION_HOURS LOG_SEGMENT_BYTES MESSAGE_MAX_BYTES NUM_IO_THREADS "
    "NUM_NETWORK_THREADS NUM_PARTITIONS NUM_RECOVERY_THREADS_PER_DATA_DIR "
    "OFFSETS_TOPIC_REPLICATION_FACTOR PROCESS_ROLES SOCKET_RECEIVE_BUFFER_BYTES "
    "SOCKET_REQUEST_MAX_BYTES SOCKET_SEND_BUFFER_BYTES TRANSACTION_STATE_LOG_MIN_ISR "
    "TRANSACTION_STATE_LOG_REPLICATION_FACTOR ZOOKEEPER_CONNECT ZOOKEEPER_CONNECTION_TIMEOUT_MS";

constexpr std::pair<const char*, const char*> kKafkaOldVariables[] = {
    {"KAFKA_LOGS_DIRS", "log.dirs"},
    {"KAFKA_SEGMENT_BYTES", "log.segment.bytes"},
    {"KAFKA_MAX_MESSAGE_BYTES", "message.max.bytes"},
    {"KAFKA_ZOOKEEPER_CONNECT_TIMEOUT_MS", "zookeeper.connection.timeout.ms"}};

// What the image sets before it applies the variables, where our defaults are different.
constexpr std::pair<const char*, const char*> kKafkaImageDefaults[] = {
    {"log.dirs", "/bitnami/kafka/data"},
    {"offsets.topic.replication.factor", "1"},
    {"transaction.state.log.replication.factor", "1"},
    {"transaction.state.log.min.isr", "1"}};

constexpr std::pair<const char*, const char*> kZooVariables[] = {
    {"ZOO_TICK_TIME", "tickTime"},
    {"ZOO_INIT_LIMIT", "initLimit"},
    {"ZOO_SYNC_LIMIT", "syncLimit"},
    {"ZOO_SNAPCOUNT", "snapCount"},
    {"ZOO_PRE_ALLOC_SIZE", "preAllocSize"},
    {"ZOO_MAX_CNXNS", "maxCnxns"},
    {"ZOO_MAX_CLIENT_CNXNS", "maxClientCnxns"},
    {"ZOO_MAX_SESSION_TIMEOUT", "maxSessionTimeout"},
    {"ZOO_4LW_COMMANDS_WHITELIST", "4lw.commands.whitelist"},
    {"ZOO_AUTOPURGE_INTERVAL", "autopurge.purgeInterval"},
    {"ZOO_AUTOPURGE_RETAIN_COUNT", "autopurge.snapRetainCount"},
    {"ZOO_DATA_DIR", "dataDir"},
    {"ZOO_DATA_LOG_DIR", "dataLogDir"},
    {"ZOO_PEER_TYPE", "peerType"},
    {"ZOO_PORT_NUMBER", "clientPort"}};

std::string dotted(std::string_view name) {
    return fmt::format("{}", fmt::join(words_of(name, "_"), "."));
}

void lose_source(const Workload& server, std::string_view what, std::string_view why) {
    server.lose(LossKind::settings, fmt::format("{} cannot be read: {}", what, why));
}

// Later files win. Returns why the file cannot be read, or nothing.
std::string add_properties(const Content& file, Sourced& settings) {
    if (!file.unread.empty()) {
        return file.unread;
    }
    const Result<std::vector<Property>> read = parse_properties(file.text);
    if (!read) {
        return read.error().message;
    }
    for (const Property& setting : *read) {
        settings[setting.key] = {.text = std::string(trim_text(setting.value)),
                                 .source = file.source,
                                 .is_secret = file.is_secret};
    }
    return "";
}

// Nothing useful can be made without the main file, so no option accepts its loss.
void add_main_file(const Workload& server, std::string_view name, const Content& file,
                   Sourced& settings) {
    if (const std::string why = add_properties(file, settings); !why.empty()) {
        server.refuse(fmt::format("{} cannot be read: {}", name, why));
    }
}

// Which variables have a counterpart with _FILE depends on the version of the image.
void check_variable_sources(const Workload& server, std::string_view prefix) {
    for (const std::string& why : server.environment().unread) {
        lose_source(server, "the settings in envFrom (extraEnvVarsCM, extraEnvVarsSecret)", why);
    }
    for (const auto& [name, value] : server.environment().variables) {
        if (name.starts_with(prefix) && name.ends_with("_FILE") && !name.contains("STORE_") &&
            !name.contains("PASSWORD") && !name.contains("USER")) {
            lose_source(server, name, "give the value in the variable without _FILE");
        }
    }
}

bool is_credential(const std::string& key) {
    const std::string lower = lower_case(key);
    return lower.ends_with(".key") ||
           std::ranges::any_of(std::array{"password", "secret", "jaas.config", "credential",
                                          "superdigest", "master.key", "access.key"},
                               [&lower](const char* word) { return lower.contains(word); });
}

// The operator sets these itself, so their former values do not matter.
bool is_replaced(const std::string& key) {
    return key.starts_with("advertised.") || key == "broker.id" || key == "node.id" ||
           (is_credential(key) && (key.starts_with("listener.") || key.starts_with("sasl.") ||
                                   key.starts_with("ssl.") || key.starts_with("zookeeper.ssl.")));
}

// Reports the settings that are unknown or must not be printed, and returns the others.
Settings usable_settings(const Workload& server, const Sourced& sourced) {
    Settings settings;
    std::map<std::string, std::vector<std::string>> keys_by_secret;
    for (const auto& [key, value] : sourced) {
        if (is_replaced(key)) {
            settings[key] = value.text;
        } else if (!value.unread.empty()) {
            lose_source(server, "the setting " + key, value.unread);
        } else if (value.is_secret && is_credential(key)) {
            server.lose(LossKind::settings,
                        fmt::format("the setting {} is left out, because its value is in a Secret; "
                                    "add it to the result yourself",
                                    key));
        } else {
            settings[key] = value.text;
            if (value.is_secret) {
                keys_by_secret[value.source.empty() ? "Secrets" : value.source].push_back(key);
            }
        }
    }
    for (const auto& [secret, keys] : keys_by_secret) {
        server.note(fmt::format("read from {}: {}", secret, fmt::join(keys, ", ")));
    }
    std::erase_if(settings, [](const auto& setting) { return setting.second.empty(); });
    return settings;
}

Sourced kafka_variables(const Workload& kafka) {
    const std::map<std::string, Content>& variables = kafka.environment().variables;
    Sourced settings;
    for (const auto& [key, value] : kKafkaImageDefaults) {
        settings[key].text = value;
    }
    for (const auto& [name, value] : variables) {
        if (name.starts_with("KAFKA_TLS_") && name.ends_with("_CLIENT_AUTH")) {
            const std::string listener = lower_case(name.substr(9, name.size() - 21));
            settings[listener.empty()
                         ? "ssl.client.auth"
                         : "listener.name." + listener.substr(1) + ".ssl.client.auth"] = value;
        }
    }
    for (const auto& [name, value] : variables) {
        if (name.starts_with("KAFKA_CFG_") && !name.ends_with("_FILE")) {
            const bool is_socket = name == "KAFKA_CFG_ZOOKEEPER_CLIENTCNXNSOCKET";
            settings[is_socket ? "zookeeper.clientCnxnSocket"
                               : lower_case(dotted(name.substr(10)))] = value;
        }
    }
    const auto add_alias = [&](const std::string& name, const std::string& key) {
        if (const auto found = variables.find(name); found != variables.end()) {
            settings[key] = found->second;
        }
    };
    for (const auto& [name, key] : kKafkaOldVariables) {
        add_alias(name, key);
    }
    for (const std::string& name : words_of(kKafkaAliases, " ")) {
        add_alias("KAFKA_" + name, lower_case(dotted(name)));
    }
    return settings;
}

// The image passes KAFKA_EXTRA_FLAGS to kafka-server-start.sh, whatever else it reads.
void add_kafka_flags(const Workload& kafka, Sourced& settings) {
    const Content flags = kafka.variable("KAFKA_EXTRA_FLAGS");
    std::string why = flags.unread;
    for (std::string word : words_of(flags.text, " \t\n")) {
        word.erase(0, word.starts_with("--override=") ? word.find('=') + 1 : 0);
        const std::size_t equals = word.find('=');
        if (equals != std::string::npos && !word.starts_with('-')) {
            Content& setting = settings[word.substr(0, equals)] = flags;
            setting.text = word.substr(equals + 1);
        } else if (word != "--override") {
            why = "it has more than --override KEY=VALUE; remove the rest from the input";
        }
    }
    if (!why.empty()) {
        lose_source(kafka, "KAFKA_EXTRA_FLAGS", why);
    }
}

// The init container of the chart copies the file of a ConfigMap, and appends that of a Secret.
void add_generated_file(const Workload& kafka, Sourced& settings) {
    add_main_file(kafka, "server.properties",
                  kafka.file_in("kafka-configmaps", "server.properties")
                      .value_or(Content{.unread = "no ConfigMap of the pods has it"}),
                  settings);
    if (const auto secret = kafka.file_in("kafka-secret-config", "server-secret.properties")) {
        if (const std::string why = add_properties(*secret, settings); !why.empty()) {
            lose_source(kafka, "the settings in secretConfig or existingSecretConfig", why);
        }
    }
}

// Returns false if no server.properties is mounted.
bool add_kafka_file(const Workload& kafka, Sourced& settings) {
    const std::string own = kafka.variable("KAFKA_MOUNTED_CONF_DIR").text;
    const std::string volume = kafka.variable("KAFKA_VOLUME_DIR").text;
    const std::string mounted =
        own.empty() ? (volume.empty() ? "/bitnami/kafka" : volume) + "/config" : own;
    for (const std::string& directory :
         std::array<std::string, 4>{"/opt/bitnami/kafka/config", mounted, "/bitnami/kafka/config",
                                    "/opt/bitnami/kafka/conf"}) {
        const std::string path = directory + "/server.properties";
        check_writers_of(kafka, path);
        if (kafka.is_written_file(path)) {
            add_generated_file(kafka, settings);
            return true;
        }
        if (const std::optional<Content> file = kafka.file_at(path)) {
            add_main_file(kafka, "server.properties", *file, settings);
            return true;
        }
    }
    return false;
}

void add_jvm_flags(const Content& flags, Sourced& settings) {
    for (const std::string& flag : words_of(flags.text, " \t\n")) {
        const std::size_t equals = flag.find('=');
        const std::size_t start = flag.starts_with("-Dzookeeper.") ? 12
                                  : flag.starts_with("-Djute.")    ? 2
                                                                   : 0;
        if (start > 0 && equals != std::string::npos) {
            Content& setting = settings[flag.substr(start, equals - start)] = flags;
            setting.text = flag.substr(equals + 1);
        }
    }
}

void add_zookeeper_variables(const Workload& zookeeper, Sourced& settings) {
    const std::map<std::string, Content>& variables = zookeeper.environment().variables;
    // ZooKeeper's default is 20 ticks, and the image's does not follow the tick.
    settings["maxSessionTimeout"].text = "40000";
    for (const auto& [name, key] : kZooVariables) {
        if (const auto found = variables.find(name); found != variables.end()) {
            settings[key] = found->second;
        }
    }
    for (const auto& [name, value] : variables) {
        if (name.starts_with("ZOO_CFG_")) {
            settings[dotted(name.substr(8))] = value;
        }
    }
}

}  // namespace

Settings kafka_settings(const Workload& kafka) {
    check_start(kafka);
    check_variable_sources(kafka, "KAFKA_CFG_");
    Sourced settings;
    if (!add_kafka_file(kafka, settings)) {
        settings = kafka_variables(kafka);
    } else if (std::ranges::any_of(kafka.environment().variables, [](const auto& variable) {
                   return variable.first.starts_with("KAFKA_CFG_");
               })) {
        kafka.note(
            "the variables KAFKA_CFG_* are left out, because the image ignores them beside a "
            "mounted server.properties");
    }
    add_kafka_flags(kafka, settings);
    return usable_settings(kafka, settings);
}

Settings zookeeper_settings(const Workload& zookeeper) {
    const std::string path = "/opt/bitnami/zookeeper/conf/zoo.cfg";
    check_start(zookeeper);
    check_variable_sources(zookeeper, "ZOO_");
    check_writers_of(zookeeper, path);
    Sourced settings;
    if (const std::optional<Content> file = zookeeper.file_at(path)) {
        add_main_file(zookeeper, "zoo.cfg", *file, settings);
    } else {
        add_zookeeper_variables(zookeeper, settings);
    }
    for (const char* name : {"SERVER_JVMFLAGS", "JVMFLAGS", "ZOO_SERVERS", "ZOO_ENABLE_AUTH",
                             "ZOO_TLS_CLIENT_ENABLE"}) {
        const Content value = zookeeper.variable(name);
        if (!value.unread.empty()) {
            lose_source(zookeeper, name, value.unread);
        } else if (std::string_view(name).ends_with("JVMFLAGS")) {
            add_jvm_flags(value, settings);
        }
    }
    return usable_settings(zookeeper, settings);
}

}  // namespace millrace::kube_operator::bitnami
