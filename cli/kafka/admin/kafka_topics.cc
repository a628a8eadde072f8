// kafka-topics.sh: create, list, describe, alter and delete topics through a broker.
#include <fmt/format.h>

#include <utility>

#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/config_entities.h"
#include "cli/kafka/admin/topic_lines.h"
#include "cli/kafka/admin/topic_options.h"
#include "cli/kafka/connection/zookeeper_brokers.h"
#include "lib/base/collections.h"
#include "lib/java/java_pattern.h"

namespace millrace::cli {
namespace {

constexpr std::int8_t kTopicSource = 1;
constexpr std::int8_t kDefaultSource = 5;  // DescribeConfigs: neither the topic nor a broker set it

using kafka::ErrorCode;

struct TopicCommand {
    AdminSession& session;
    const Options& options;
    std::int32_t timeout_ms;
    std::set<std::int32_t> brokers;  // those that live, once topics were asked for

    // Whether the answers are those of Kafka 2.7.
    bool by_zookeeper() const { return options.has("zookeeper"); }
};

// Brokers leave such a topic out of the list of all.
bool is_forbidden(TopicCommand& command, const std::string& name) {
    const auto response = command.session.metadata({name});
    return response && !response->topics.empty() &&
           response->topics.front().error_code ==
               kafka::to_wire(kafka::ErrorCode::topic_authorization_failed);
}

// The topics whose whole name the expression of --topic matches; all without one.
Result<std::vector<kafka::MetadataResponse::Topic>> matching_topics(TopicCommand& command) {
    const kafka::MetadataResponse response = TRY(command.session.metadata());
    for (const auto& broker : response.brokers) {
        command.brokers.insert(broker.node_id);
    }
    const kafka::JavaPattern pattern =
        TRY(kafka::topic_filter(command.options.text_or("topic", ".*")));
    std::vector<kafka::MetadataResponse::Topic> topics;
    for (const auto& topic : response.topics) {
        const bool wanted = TRY(pattern.matches(topic.name.value_or("")));
        if (wanted && !(topic.is_internal && command.options.has("exclude-internal"))) {
            topics.push_back(topic);
        }
    }
    std::ranges::sort(topics, {}, [](const auto& topic) { return topic.name.value_or(""); });
    const bool may_be_none = command.options.has("if-exists") || command.options.has("list");
    if (topics.empty() && command.options.has("topic") && !may_be_none) {
        const std::string name = *command.options.text("topic");
        return fail(Errc::not_found,
                    fmt::format("Topic '{}' does not exist as expected{}", name,
                                is_forbidden(command, name)
                                    ? ", or is hidden: not authorized to describe it"
                                    : ""));
    }
    return topics;
}

Status create_topic(TopicCommand& command) {
    admin::NewTopic topic;
    topic.name = command.options.text_or("topic", "");
    topic.replication_factor = TRY(replication_factor_of(command.options)).value_or(-1);
    topic.num_partitions = TRY(partitions_of(command.options)).value_or(-1);
    if (const auto text = command.options.text("replica-assignment")) {
        std::int32_t index = 0;
        for (auto& brokers : TRY(parse_assignment(*text))) {
            topic.assignments.push_back(
                {.partition_index = index++, .broker_ids = std::move(brokers)});
        }
    }
    for (const std::string& pair : command.options.all("config")) {
        auto [name, value] = TRY(parse_setting(pair));
        topic.configs.push_back({.name = std::move(name), .value = std::move(value)});
    }
    const std::string name = topic.name;
    if (name.find_first_of("._") != std::string::npos) {
        fmt::print(
            "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore "
            "('_') could collide. To avoid issues it is best to use either, but not both.\n");
    }
    const auto created =
        admin::only(command.session.ask(admin::create_topics({topic}, command.timeout_ms)));
    if (admin::refusal_of(created) == ErrorCode::topic_already_exists &&
        command.options.has("if-not-exists")) {
        return {};
    }
    TRY(created);
    fmt::print("Created topic {}.\n", name);
    return {};
}

Status list_topics(TopicCommand& command) {
    const auto names = to_vector<std::string>(
        TRY(matching_topics(command)), [](const auto& topic) { return topic.name.value_or(""); });
    // Without topics the Java tool prints an empty line since 3.0.
    if (!names.empty() || !command.by_zookeeper()) {
        fmt::print("{}\n", fmt::join(names, "\n"));
    }
    return {};
}

struct TopicSettings {
    std::map<std::string, std::string> differing;
    std::int32_t min_isr = 1;
};

Result<std::map<std::string, TopicSettings>> fetch_settings(
    TopicCommand& command, const std::vector<kafka::MetadataResponse::Topic>& topics) {
    const auto queries = to_vector<admin::ConfigQuery>(topics, [](const auto& topic) {
        return admin::ConfigQuery{{.name = topic.name.value_or("")}};
    });
    std::map<std::string, TopicSettings> settings;
    for (const auto& [owner, configs] :
         TRY(command.session.ask(admin::describe_configs(queries)))) {
        if (!configs) {
            fmt::print(stderr, "WARNING: The configs of {} are left out: {}\n", owner.name,
                       configs.error().message);
            continue;
        }
        TopicSettings& of = settings[owner.name];
        for (const auto& config : *configs) {
            const std::string value = config.value.value_or("");
            if (command.by_zookeeper() ? config.config_source == kTopicSource
                                       : config.config_source != kDefaultSource) {
                of.differing[config.name] = value;
            }
            if (config.name == "min.insync.replicas") {
                of.min_isr = std::atoi(value.c_str());
            }
        }
    }
    return settings;
}

// Whether the partition is of a kind that an option of --describe asks for.
bool is_selected(const TopicCommand& command, const PartitionState& partition,
                 std::int32_t min_isr) {
    const Options& options = command.options;
    const std::size_t isr = partition.isr.size();
    return (options.has("under-replicated-partitions") && isr < partition.replication_factor()) ||
           (options.has("unavailable-partitions") && !command.brokers.contains(partition.leader)) ||
           (options.has("under-min-isr-partitions") && std::cmp_less(isr, min_isr)) ||
           (options.has("at-min-isr-partitions") && std::cmp_equal(isr, min_isr));
}

// Brokers before Kafka 2.4 do not tell.
Result<admin::Reassignments> moves_of(TopicCommand& command) {
    if (command.by_zookeeper()) {
        return admin::Reassignments{};
    }
    auto moves = command.session.ask(admin::list_reassignments());
    return !moves && moves.error().code == Errc::unsupported ? admin::Reassignments{}
                                                             : std::move(moves);
}

TopicState state_of(const kafka::MetadataResponse::Topic& topic, const TopicSettings& settings,
                    const admin::Reassignments& moves) {
    TopicState state{
        .name = topic.name.value_or(""), .id = topic.topic_id, .configs = settings.differing};
    for (const auto& partition : topic.partitions) {
        state.partitions.push_back({.id = partition.partition_index,
                                    .leader = partition.leader_id,
                                    .replicas = partition.replica_nodes,
                                    .isr = partition.isr_nodes});
        const auto move = moves.find({state.name, kafka::PartitionId(partition.partition_index)});
        // The partition may have arrived since the metadata were asked for, or before.
        if (move != moves.end() && move->second.replicas == partition.replica_nodes) {
            state.partitions.back().is_reassigned = true;
            state.partitions.back().adding = move->second.adding_replicas;
            state.partitions.back().removing = move->second.removing_replicas;
        }
    }
    std::ranges::sort(state.partitions, {}, &PartitionState::id);
    return state;
}

Status describe_topics(TopicCommand& command) {
    const auto topics = TRY(matching_topics(command));
    if (topics.empty()) {
        return {};
    }
    auto settings = TRY(fetch_settings(command, topics));
    const admin::Reassignments moves = TRY(moves_of(command));
    const Options& options = command.options;
    const bool partitions_only =
        options.has("under-replicated-partitions") || options.has("unavailable-partitions") ||
        options.has("under-min-isr-partitions") || options.has("at-min-isr-partitions");
    const bool topics_only = options.has("topics-with-overrides");
    const TopicLines lines = command.by_zookeeper() ? TopicLines::kafka_2_7 : TopicLines::kafka_3_9;
    for (const auto& topic : topics) {
        const TopicSettings& of = settings[topic.name.value_or("")];
        const TopicState state = state_of(topic, of, moves);
        if (!partitions_only && !(topics_only && state.configs.empty())) {
            fmt::print("{}", topic_line(state, lines));
        }
        for (const PartitionState& partition : state.partitions) {
            if (!topics_only && (!partitions_only || is_selected(command, partition, of.min_isr))) {
                fmt::print("{}", partition_line(state.name, partition, lines));
            }
        }
    }
    return {};
}

// What --alter did to settings before kafka-configs.sh.
Status alter_settings(TopicCommand& command) {
    for (const auto& topic : TRY(matching_topics(command))) {
        fmt::print(
            "WARNING: Altering topic configuration from this script has been deprecated and may be "
            "removed in future releases.\n         Going forward, please use kafka-configs.sh for "
            "this functionality\n");
        admin::ConfigEdits edits;
        for (const std::string& pair : command.options.all("config")) {
            auto [name, value] = TRY(parse_setting(pair));
            edits.push_back({std::move(name), std::move(value)});
        }
        for (const std::string& name : command.options.all("delete-config")) {
            edits.push_back({name, std::nullopt});
        }
        TRY(alter_configs(command.session, {"topics", topic.name.value_or("")}, std::move(edits)));
        fmt::print("Updated config for topic {}.\n", topic.name.value_or(""));
    }
    return {};
}

Status alter_topics(TopicCommand& command) {
    if (command.options.has("config") || command.options.has("delete-config")) {
        TRY(alter_settings(command));
    }
    const auto count = TRY(partitions_of(command.options));
    if (!count) {
        return {};
    }
    if (command.by_zookeeper()) {
        fmt::print(
            "WARNING: If partitions are increased for a topic that has a key, the partition logic "
            "or ordering of the messages will be affected\n");
    }
    std::vector<admin::MorePartitions> wanted;
    for (const auto& topic : TRY(matching_topics(command))) {
        if (command.by_zookeeper() && topic.is_internal) {
            return invalid(
                fmt::format("The number of partitions for the internal topic {} cannot be changed.",
                            topic.name.value_or("")));
        }
        auto& item = wanted.emplace_back();
        item.name = topic.name.value_or("");
        item.count = count.value_or(0);
        item.assignments.reset();  // null: the controller chooses
        if (const auto text = command.options.text("replica-assignment")) {
            auto partitions = TRY(parse_assignment(*text));
            const std::size_t present = std::min(partitions.size(), topic.partitions.size());
            item.assignments.emplace();
            for (std::size_t i = present; i < partitions.size(); ++i) {
                item.assignments->push_back({.broker_ids = std::move(partitions[i])});
            }
        }
    }
    if (wanted.empty()) {
        return {};
    }
    TRY(admin::check_all(
        TRY(command.session.ask(admin::create_partitions(wanted, command.timeout_ms)))));
    if (command.by_zookeeper()) {
        fmt::print("Adding partitions succeeded!\n");
    }
    return {};
}

Status delete_topics(TopicCommand& command) {
    std::vector<std::string> names;
    for (const auto& topic : TRY(matching_topics(command))) {
        // Scripts for the old tool rely on this refusal when they delete by a pattern.
        if (command.by_zookeeper() && topic.is_internal) {
            return invalid(fmt::format(
                "Topic {} is a kafka internal topic and is not allowed to be marked for deletion.",
                topic.name.value_or("")));
        }
        names.push_back(topic.name.value_or(""));
    }
    if (names.empty()) {
        return {};
    }
    for (const auto& [name, deleted] :
         TRY(command.session.ask(admin::delete_topics(names, command.timeout_ms)))) {
        TRY(deleted);
        if (command.by_zookeeper()) {
            fmt::print(
                "Topic {} is marked for deletion.\nNote: This will have no impact if "
                "delete.topic.enable is not set to true.\n",
                name);
        }
    }
    return {};
}

Status run_topic_action(TopicCommand& command) {
    if (command.options.has("create")) {
        return create_topic(command);
    }
    if (command.options.has("list")) {
        return list_topics(command);
    }
    if (command.options.has("describe")) {
        return describe_topics(command);
    }
    return command.options.has("alter") ? alter_topics(command) : delete_topics(command);
}

}  // namespace

Result<int> kafka_topics(const Invocation& invocation) {
    const auto options = read_options(kTopicsUsage, invocation);
    if (!options) {
        return options.error();
    }
    if (const auto message = topics_misuse(*options)) {
        return misuse_error(invocation, *message);
    }
    const auto zookeeper = options->text("zookeeper");
    const std::string bootstrap = zookeeper ? TRY(brokers_of_zookeeper(*zookeeper))
                                            : options->text_or("bootstrap-server", "");
    const auto session = AdminSession::open(bootstrap, options->text_or("command-config", ""));
    if (!session) {
        return refusal(invocation, session.error());
    }
    const auto timeout_ms = static_cast<std::int32_t>(to_millis((*session)->request_timeout()));
    TopicCommand command{**session, *options, timeout_ms, {}};
    const Status done = run_topic_action(command);
    if (!done) {
        // On standard output, where the Java tool has it.
        fmt::print("Error while executing topic command : {}\n", done.error().message);
        return exit_failed;
    }
    return exit_ok;
}

}  // namespace millrace::cli
