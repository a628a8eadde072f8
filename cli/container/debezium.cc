#include "cli/container/debezium.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "cli/container/image_variables.h"

namespace millrace::cli {
namespace {

using Words = std::vector<std::string>;

struct ShortOptions {
    std::map<char, std::string> values;  // empty for a flag
    Words rest;

    std::string value_or(char letter, const std::string& otherwise) const {
        return values.contains(letter) ? values.at(letter) : otherwise;
    }
};

// Reads the words as the shell's getopts does with `letters`. A topic must follow the options.
Result<ShortOptions> read_short_options(const Words& words, std::string_view letters,
                                        std::string_view usage) {
    const auto misuse = [&] {
        return fail(Errc::invalid_argument, fmt::format("Usage: {} {}", words.front(), usage));
    };
    ShortOptions options;
    auto word = words.begin() + 1;
    for (; word != words.end() && word->starts_with('-'); ++word) {
        for (std::string_view rest = std::string_view(*word).substr(1); !rest.empty();) {
            const char letter = rest.front();
            rest.remove_prefix(1);
            if (letter == ':' || !letters.contains(letter)) {
                return misuse();
            }
            std::string& value = options.values[letter];
            if (!letters.contains(std::string{letter, ':'})) {
                continue;
            }
            if (rest.empty() && ++word == words.end()) {
                return misuse();
            }
            value = rest.empty() ? std::string_view(*word) : std::exchange(rest, "");
        }
    }
    options.rest.assign(word, words.end());
    return options.rest.empty() ? Result<ShortOptions>(misuse()) : options;
}

Result<Words> create_topic_command(const Words& words, const std::string& broker) {
    const ShortOptions options = TRY(read_short_options(
        words, "p:r:c:", "[-p numPartitions] [-r numReplicas] [-c cleanupPolicy] topicname"));
    return Words{"kafka-topics.sh",
                 "--create",
                 "--bootstrap-server",
                 broker,
                 "--topic",
                 options.rest.front(),
                 "--partitions",
                 options.value_or('p', "1"),
                 "--replication-factor",
                 options.value_or('r', "1"),
                 "--config",
                 "cleanup.policy=" + options.value_or('c', "delete")};
}

Result<Words> watch_topic_command(const Words& words, const std::string& broker) {
    const ShortOptions options =
        TRY(read_short_options(words, "akm:", "[-a] [-k] [-m minBytes] topicname"));
    Words command{"kafka-console-consumer.sh", "--bootstrap-server", broker, "--topic",
                  options.rest.front()};
    if (options.values.contains('a')) {
        command.emplace_back("--from-beginning");
    }
    if (options.values.contains('k')) {
        command.insert(command.end(), {"--property", "print.key=true"});
    }
    if (options.values.contains('m')) {
        command.insert(command.end(),
                       {"--consumer-property", "fetch.min.bytes=" + options.values.at('m')});
    }
    command.insert(command.end(), options.rest.begin() + 1, options.rest.end());
    return command;
}

}  // namespace

std::string translate_debezium_variables(const Container& container, Variables& variables) {
    constexpr auto kNames = std::to_array<std::pair<const char*, const char*>>({
        {"BROKER_ID", "NODE_ID"},
        {"ZOOKEEPER_CONNECT", "KAFKA_ZOOKEEPER_CONNECT"},
        {"HOST_NAME", "KAFKA_HOST_NAME"},
        {"PORT", "KAFKA_PORT"},
        {"ADVERTISED_HOST_NAME", "KAFKA_ADVERTISED_HOST_NAME"},
        {"ADVERTISED_PORT", "KAFKA_ADVERTISED_PORT"},
        {"CREATE_TOPICS", "KAFKA_CREATE_TOPICS"},
    });
    for (const auto& [own, name] : kNames) {
        set_default(variables, name, take_variable(variables, own));
    }
    set_default(variables, "KAFKA_ZOOKEEPER_CONNECT",
                linked_addresses(container.environment, "2181"));
    translate_log_level(variables, "LOG_LEVEL");
    take_variable(variables, "KAFKA_BROKER");  // for the commands, and not a setting

    const std::string id = take_variable(variables, "NODE_ID");
    if (!id.empty()) {
        variables["KAFKA_BROKER_ID"] = id;
    }
    set_default(variables, "KAFKA_BROKER_ID", take_variable(variables, "KAFKA_NODE_ID"));
    set_default(variables, "KAFKA_BROKER_ID", "1");

    const std::string role = take_variable(variables, "NODE_ROLE");
    const std::string controller_port = take_variable(variables, "CONTROLLER_PORT");
    if (!has_value(variables, "KAFKA_ZOOKEEPER_CONNECT")) {
        set_default(variables, "KAFKA_PROCESS_ROLES",
                    role == "broker" || role == "controller" ? role : "broker,controller");
        set_default(variables, "KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER");
        if (!has_value(variables, "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS")) {
            set_default(variables, "KAFKA_CONTROLLER_QUORUM_VOTERS",
                        "1@localhost:" + (controller_port.empty() ? "9093" : controller_port));
        }
    }
    const std::string data = take_variable(variables, "KAFKA_DATA");
    return fmt::format("{}/{}", data.empty() ? "/kafka/data" : data, id.empty() ? "1" : id);
}

Result<Words> translate_debezium_command(const Container& container) {
    const Words& words = container.words;
    Variables variables = container.environment;
    set_default(variables, "KAFKA_BROKER", linked_addresses(variables, "9092"));
    set_default(variables, "KAFKA_BROKER", "localhost:9092");
    const std::string& broker = variables["KAFKA_BROKER"];
    if (words.front() == "list-topics") {
        return Words{"kafka-topics.sh", "--list", "--bootstrap-server", broker};
    }
    if (words.front() == "create-topic") {
        return create_topic_command(words, broker);
    }
    return words.front() == "watch-topic" ? watch_topic_command(words, broker) : words;
}

}  // namespace millrace::cli
