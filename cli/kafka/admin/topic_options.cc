#include "cli/kafka/admin/topic_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kLater = "is not supported yet";
constexpr std::array kTopicsOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "Client properties."},
    Option{"create", "", "Create a topic."},
    Option{"list", "", "List topics."},
    Option{"describe", "", "Show topics and their partitions."},
    Option{"alter", "", "Increase the number of partitions of a topic."},
    Option{"delete", "", "Delete topics."},
    Option{"topic", "name", "The topic; a regular expression for all actions but --create."},
    Option{"partitions", "number",
           "The number of partitions; default: the broker's num.partitions."},
    Option{"replication-factor", "number",
           "The replication factor; default: the broker's default.replication.factor."},
    Option{"replica-assignment", "1:2,2:3",
           "The brokers of each partition, instead of --partitions and --replication-factor."},
    Option{"config", "name=value", "A config override for the topic to create.", true},
    Option{"if-not-exists", "", "With --create: succeed if the topic already exists."},
    Option{"if-exists", "",
           "With --alter, --delete or --describe: succeed if the topic does not exist."},
    Option{"exclude-internal", "", "Exclude internal topics."},
    Option{"under-replicated-partitions", "", "With --describe: only under-replicated partitions."},
    Option{"unavailable-partitions", "", "With --describe: only partitions without a leader."},
    Option{"under-min-isr-partitions", "",
           "With --describe: only partitions whose ISR is below min.insync.replicas."},
    Option{"at-min-isr-partitions", "",
           "With --describe: only partitions whose ISR is at min.insync.replicas."},
    Option{"topics-with-overrides", "", "With --describe: only topics with config overrides."},
    Option{
        "zookeeper", "host:port,...",
        "Find the brokers in ZooKeeper instead of --bootstrap-server. The output is that of Kafka 2.7."},
    Option{.name = "topic-id", .value = "id", .doc = "", .refusal = kLater},
    Option{"delete-config", "name", "With --alter and --zookeeper: delete a config override.",
           true},
    Option{.name = "partition-size-limit-per-response",
           .value = "number",
           .doc = "",
           .refusal = "brokers in ZooKeeper mode describe all partitions at once"},
};
constexpr std::array<std::string_view, 5> kTopicActions{"create", "list", "describe", "alter",
                                                        "delete"};

// Options that go with some actions only.
struct Companion {
    std::string_view option;
    std::string_view actions;  // names, each between blanks
};
constexpr std::array kCompanions{
    Companion{"config", " create alter "},
    Companion{"delete-config", " alter "},
    Companion{"partitions", " create alter "},
    Companion{"replication-factor", " create "},
    Companion{"replica-assignment", " create alter "},
    Companion{"under-replicated-partitions", " describe "},
    Companion{"under-min-isr-partitions", " describe "},
    Companion{"at-min-isr-partitions", " describe "},
    Companion{"unavailable-partitions", " describe "},
    Companion{"topics-with-overrides", " describe "},
    Companion{"if-exists", " alter delete describe "},
    Companion{"if-not-exists", " create "},
    Companion{"exclude-internal", " list describe "},
};
// Pairs of which only one may be given; the message names the first before the second.
struct Rivals {
    std::string_view option;
    std::string_view other;
    std::string_view with_action;  // only then; empty: always
};
constexpr std::array kRivals{
    Rivals{"replica-assignment", "partitions", "create"},
    Rivals{"replica-assignment", "replication-factor", "create"},
    Rivals{"under-replicated-partitions", "topics-with-overrides", ""},
    Rivals{"under-min-isr-partitions", "topics-with-overrides", ""},
    Rivals{"at-min-isr-partitions", "topics-with-overrides", ""},
    Rivals{"unavailable-partitions", "topics-with-overrides", ""},
};

std::optional<std::string> missing_argument(const Options& options) {
    const bool by_zookeeper = options.has("zookeeper");
    if (by_zookeeper && options.has("bootstrap-server")) {
        return "Only one of --bootstrap-server or --zookeeper must be specified";
    }
    if (!by_zookeeper && !options.has("bootstrap-server")) {
        return "--bootstrap-server must be specified";
    }
    const bool names_one = options.has("create") || options.has("alter") || options.has("delete");
    if (names_one && !options.has("topic")) {
        return "Missing required argument \"[topic]\"";
    }
    if (by_zookeeper) {
        const bool counted = options.has("create") && !options.has("replica-assignment");
        return counted ? missing_option(options, "partitions,replication-factor") : std::nullopt;
    }
    if (options.has("delete-config")) {
        return "settings of a topic are changed with kafka-configs.sh --alter --topic name "
               "--delete-config";
    }
    if (options.has("alter") && options.has("config")) {
        return "Option combination \"[[bootstrap-server], [config]]\" can't be used with option "
               "\"[alter]\" (the kafka-configs CLI supports altering topic configs with a "
               "--bootstrap-server option)";
    }
    return options.has("alter") ? missing_option(options, "partitions") : std::nullopt;
}

Result<std::int32_t> parse_broker(std::string_view text) {
    const auto broker = parse_integer<std::int32_t>(text);
    if (!broker) {
        return invalid("For input string: \"{}\"", text);
    }
    return *broker;
}

// Cuts the next part off the text.
std::string_view next_part(std::string_view& text, char separator) {
    const std::string_view part = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(text.size(), part.size() + 1));
    return part;
}

}  // namespace

const Usage kTopicsUsage{
    .program = "kafka-topics.sh",
    .summary = "Creates, lists, describes, alters and deletes topics.",
    .options = kTopicsOptions,
    .operands = "",
    .examples =
        "  kafka-topics.sh --bootstrap-server localhost:9092 --create --topic orders "
        "--partitions 6\n"
        "  kafka-topics.sh --bootstrap-server localhost:9092 --describe --topic orders\n",
    .misuse = exit_failed,
};

std::optional<std::string> topics_misuse(const Options& options) {
    const auto actions = given_options(options, kTopicActions);
    if (actions.size() != 1) {
        return "Command must include exactly one action: --list, --describe, --create, --alter or "
               "--delete";
    }
    if (auto missing = missing_argument(options)) {
        return missing;
    }
    const std::string_view action = actions.front();
    for (const Companion& row : kCompanions) {
        const bool goes = row.actions.find(fmt::format(" {} ", action)) != std::string_view::npos;
        if (options.has(row.option) && !goes) {
            return not_together(row.option, action);
        }
    }
    for (const Rivals& row : kRivals) {
        const bool counts = row.with_action.empty() || row.with_action == action;
        if (counts && options.has(row.option) && options.has(row.other)) {
            return not_together(row.option, row.other);
        }
    }
    return std::nullopt;
}

Result<std::vector<std::vector<std::int32_t>>> parse_assignment(std::string_view text) {
    std::vector<std::vector<std::int32_t>> partitions;
    while (!text.empty()) {
        std::vector<std::int32_t> brokers;
        for (std::string_view list = next_part(text, ','); !list.empty();) {
            const std::int32_t broker = TRY(parse_broker(next_part(list, ':')));
            if (std::ranges::find(brokers, broker) != brokers.end()) {
                return invalid("Partition replica lists may not contain duplicate entries: {}",
                               broker);
            }
            brokers.push_back(broker);
        }
        if (brokers.empty()) {
            return invalid("For input string: \"\"");
        }
        if (!partitions.empty() && brokers.size() != partitions.front().size()) {
            return invalid("Partition {} has different replication factor: [{}]", partitions.size(),
                           fmt::join(brokers, ", "));
        }
        partitions.push_back(std::move(brokers));
    }
    return partitions;
}

Result<std::pair<std::string, std::string>> parse_setting(const std::string& text) {
    const auto [name, value] = split_pair(text);
    const std::string_view trimmed_name = java::trim(name);
    const std::string_view trimmed_value = java::trim(value);
    // An empty value and a second equals sign are refused here; kafka-configs.sh takes them.
    if (trimmed_name.empty() || trimmed_value.empty() || value.find('=') != std::string::npos) {
        return invalid(
            "requirement failed: Invalid topic config: all configs to be added must be in "
            "the format \"key=val\".");
    }
    return std::pair(std::string(trimmed_name), std::string(trimmed_value));
}

Result<std::optional<std::int32_t>> partitions_of(const Options& options) {
    const auto given = TRY(options.number("partitions", -INT32_MAX, INT32_MAX));
    if (given && options.has("create") && *given < 1) {
        return invalid("The partitions must be greater than 0");
    }
    return given ? std::optional(static_cast<std::int32_t>(*given)) : std::nullopt;
}

Result<std::optional<std::int16_t>> replication_factor_of(const Options& options) {
    const auto given = TRY(options.number("replication-factor", -INT32_MAX, INT32_MAX));
    if (given && (*given < 1 || *given > INT16_MAX)) {
        return invalid("The replication factor must be between 1 and {} inclusive", INT16_MAX);
    }
    return given ? std::optional(static_cast<std::int16_t>(*given)) : std::nullopt;
}

}  // namespace millrace::cli
