// millrace topics and millrace brokers.
#include "cli/frame/profiles.h"
#include "cli/kafka/verbs/verb.h"
#include "lib/base/ip_address.h"
#include "lib/base/text.h"
#include "lib/java/java_pattern.h"
#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/link_terms.h"

namespace millrace::cli {
namespace {

using TopicMetadata = kafka::MetadataResponse::Topic;

std::int32_t controller_millis(const VerbCall& call) {
    return static_cast<std::int32_t>(to_millis(call.session->request_timeout()));
}

Result<TopicMetadata> existing_topic(VerbCall& call, const std::string& name) {
    auto topics = TRY(call.session->metadata({name})).topics;
    if (topics.empty() ||
        kafka::top_error(topics[0]) == kafka::ErrorCode::unknown_topic_or_partition) {
        return with_context(cluster_name(call.options),
                            Result<TopicMetadata>(fail(call.session->no_such_topic(name))));
    }
    TRY(with_context(name, check_code(topics[0].error_code)));
    return std::move(topics[0]);
}

// The topic of that name, or those that match the pattern.
Result<std::vector<TopicMetadata>> named_topics(VerbCall& call, const std::string& name,
                                                bool is_pattern) {
    if (!is_pattern) {
        return std::vector{TRY(existing_topic(call, name))};
    }
    const auto pattern = TRY(kafka::JavaPattern::compile(name));
    std::vector<TopicMetadata> topics;
    for (TopicMetadata& topic : TRY(call.session->metadata()).topics) {
        if ((!topic.is_internal || call.options.has("internal")) &&
            TRY(pattern.matches(topic.name.value_or("")))) {
            topics.push_back(std::move(topic));
        }
    }
    std::ranges::sort(topics, {}, &TopicMetadata::name);
    return topics;
}

std::int64_t replica_count(const TopicMetadata& topic) {
    return topic.partitions.empty() ? -1 : std::ssize(topic.partitions.front().replica_nodes);
}

Result<admin::ConfigEdits> config_edits(const Options& options) {
    admin::ConfigEdits edits;
    for (const std::string& pair : options.all("config")) {
        if (!pair.contains('=') || pair.starts_with('=')) {
            return invalid("'{}' is not of the form key=value, as in retention.ms=60000", pair);
        }
        edits.emplace_back(split_pair(pair));
    }
    for (const std::string& key : listed_values(options, "delete")) {
        edits.emplace_back(key, std::nullopt);
    }
    return edits;
}

// Null if the client may not read them.
std::string configs_json(VerbCall& call, const admin::ConfigOwner& owner) {
    constexpr std::array kSources{"unknown", "topic", "broker", "cluster", "file", "default"};
    auto configs = admin::only(call.session->ask(admin::describe_configs({{owner}})));
    if (!configs) {
        fmt::print(stderr, "WARNING: The configs of {} are unknown: {}\n", owner.name,
                   configs.error().message);
        return "null";
    }
    std::ranges::sort(*configs, {}, &admin::ConfigEntry::name);
    ArrayText rows;
    for (const admin::ConfigEntry& config : *configs) {
        const std::size_t index = static_cast<std::uint8_t>(config.config_source);
        const std::string_view source = kSources[index < kSources.size() ? index : 0];
        if (source != "default" || call.options.has("print-all") ||
            call.options.has("print-configs")) {
            rows.add(ObjectText()
                         .shown("key", config.name)
                         .text("source", source)
                         .shown("value", config.value)
                         .close());
        }
    }
    return rows.close();
}

std::string partitions_json(VerbCall& call, TopicMetadata& topic) {
    const auto starts = known_offsets(*call.session, {&topic, 1}, kEarliestTimestamp);
    const auto ends = known_offsets(*call.session, {&topic, 1}, kLatestTimestamp);
    std::ranges::sort(topic.partitions, {}, &TopicMetadata::Partition::partition_index);
    ArrayText rows;
    for (const auto& one : topic.partitions) {
        const kafka::TopicPartition at{topic.name.value_or(""),
                                       kafka::PartitionId(one.partition_index)};
        rows.add(ObjectText()
                     .number("partition", one.partition_index)
                     .json("leader", known_json(one.leader_id))
                     .numbers("replicas", one.replica_nodes)
                     .numbers("isr", one.isr_nodes)
                     .json("log_start_offset", known_json(value_or(starts, at, -1)))
                     .json("high_watermark", known_json(value_or(ends, at, -1)))
                     .close());
    }
    return rows.close();
}

Status topics_list(VerbCall& call) {
    const bool is_all = call.name.empty();
    for (const std::string& name :
         is_all ? std::vector<std::string>{".*"} : call.options.operands()) {
        for (const auto& topic :
             TRY(named_topics(call, name, is_all || call.options.has("regex")))) {
            call.rows.add(ObjectText()
                              .shown("name", topic.name)
                              .number("partitions", std::ssize(topic.partitions))
                              .json("replicas", known_json(replica_count(topic)))
                              .close());
        }
    }
    return {};
}

Status topics_describe(VerbCall& call) {
    const auto has = [&call](std::string_view option) { return call.options.has(option); };
    const bool is_whole = has("print-all") || !(has("print-summary") || has("print-configs") ||
                                                has("print-partitions"));
    for (TopicMetadata& topic : TRY(named_topics(call, call.name, has("regex")))) {
        ObjectText row;
        row.shown("name", topic.name).number("partition_count", std::ssize(topic.partitions));
        row.json("replicas", known_json(replica_count(topic)));
        if (is_whole || has("print-configs")) {
            row.json("configs", configs_json(call, {.name = topic.name.value_or("")}));
        }
        if (is_whole || has("print-partitions")) {
            row.json("partitions", partitions_json(call, topic));
        }
        call.rows.add(row.close());
    }
    return {};
}

Status topics_create(VerbCall& call) {
    admin::NewTopic topic{.name = call.name};
    topic.num_partitions = static_cast<std::int32_t>(
        TRY(call.options.number("partitions", -1, INT32_MAX)).value_or(-1));
    topic.replication_factor =
        static_cast<std::int16_t>(TRY(call.options.number("replicas", -1, INT16_MAX)).value_or(-1));
    for (const auto& [key, value] : TRY(config_edits(call.options))) {
        topic.configs.push_back({.name = key, .value = value});
    }
    const bool is_dry = call.options.has("dry");
    const auto created = admin::only(
        call.session->ask(admin::create_topics({topic}, controller_millis(call), is_dry)));
    if (admin::refusal_of(created) == kafka::ErrorCode::topic_already_exists &&
        call.options.has("if-not-exists")) {
        return call.report("exists");
    }
    TRY(with_context(call.name, created));
    return call.report(is_dry ? "would be created" : "created");
}

Status change_configs(VerbCall& call, admin::ConfigType type, bool is_dry) {
    const admin::ConfigEdits edits = TRY(config_edits(call.options));
    if (edits.empty()) {
        return call.options.has("partitions")
                   ? Status()
                   : invalid("say what to change, as in --set key=value");
    }
    return with_context(
        call.name,
        admin::only(call.session->ask(admin::alter_configs({{{type, call.name}, edits}}, is_dry))));
}

Status grow_topic(VerbCall& call, const TopicMetadata& topic, std::int64_t count) {
    if (topic.is_internal) {
        return invalid("{} is internal, and the brokers rely on its partition count", call.name);
    }
    if (count < std::ssize(topic.partitions)) {
        return invalid("{} has {} partitions, and none can be removed", call.name,
                       topic.partitions.size());
    }
    if (count == std::ssize(topic.partitions) || call.options.has("dry")) {
        return {};
    }
    const admin::MorePartitions more{
        .name = call.name, .count = static_cast<std::int32_t>(count), .assignments = std::nullopt};
    return with_context(
        call.name,
        admin::only(call.session->ask(admin::create_partitions({more}, controller_millis(call)))));
}

Status topics_alter(VerbCall& call) {
    const TopicMetadata topic = TRY(existing_topic(call, call.name));
    const bool is_dry = call.options.has("dry");
    if (const auto count = TRY(call.options.number("partitions", 1, INT32_MAX))) {
        // Partitions cannot be taken back, so the configs are checked first.
        TRY(change_configs(call, admin::ConfigType::topic, true));
        TRY(grow_topic(call, topic, *count));
    }
    TRY(change_configs(call, admin::ConfigType::topic, is_dry));
    return call.report(is_dry ? "would be altered" : "altered");
}

Status topics_add_partitions(VerbCall& call) {
    const TopicMetadata topic = TRY(existing_topic(call, call.name));
    const auto more = TRY(call.options.number("num", 1, INT32_MAX - std::ssize(topic.partitions)));
    TRY(more ? grow_topic(call, topic, std::ssize(topic.partitions) + *more)
             : invalid("say how many partitions to add with --num"));
    return call.report("altered");
}

Status topics_delete(VerbCall& call) {
    const auto topics = named_topics(call, call.name, call.options.has("regex"));
    if (!topics && topics.error().code == Errc::not_found && call.options.has("if-exists")) {
        return call.report("absent");
    }
    if (std::ranges::any_of(TRY(topics), &TopicMetadata::is_internal)) {
        return invalid("{} is internal, and the brokers keep their state in it", call.name);
    }
    for (const TopicMetadata& topic : *topics) {
        const std::string name = topic.name.value_or("");
        if (name == kafka::kSchemasTopic || name.starts_with("__millrace-registry-")) {
            return invalid(
                "{} holds the state of the schema registry, without which records cannot be decoded; to delete it anyway, use kafka-topics.sh --delete",
                name);
        }
    }
    const bool is_dry = call.options.has("dry");
    std::vector<std::string> problems;
    for (const TopicMetadata& topic : *topics) {
        call.name = topic.name.value_or("");
        auto order = admin::delete_topics({call.name}, controller_millis(call));
        if (const Status done =
                is_dry ? Status() : admin::only(call.session->ask(std::move(order)));
            !done) {
            problems.push_back(call.name + ": " + done.error().message);
        } else {
            TRY(call.report(is_dry ? "would be deleted" : "deleted"));
        }
    }
    return problems.empty() ? Status() : invalid(fmt::to_string(fmt::join(problems, "; ")));
}

Status brokers_list(VerbCall& call) {
    const kafka::MetadataResponse cluster = TRY(call.session->metadata());
    // With KRaft, brokers name any one of themselves as the controller.
    const bool knows_controller = TRY(call.session->ask(admin::metadata_version())) == 0;
    std::map<std::int32_t, std::int64_t> leaders;
    std::map<std::int32_t, std::int64_t> replicas;
    for (const auto& broker : cluster.brokers) {
        replicas[broker.node_id] = 0;
    }
    for (const TopicMetadata& topic : cluster.topics) {
        for (const auto& partition : topic.partitions) {
            ++leaders[partition.leader_id];
            std::ranges::for_each(partition.replica_nodes,
                                  [&](std::int32_t id) { ++replicas[id]; });
        }
    }
    for (const auto& [id, count] : replicas) {
        const auto* const live =
            find_by(cluster.brokers, id, &kafka::MetadataResponse::Broker::node_id);
        ObjectText row;
        row.number("id", id).text("state", live ? "up" : "down");
        row.shown("address", live ? std::optional(host_and_port(
                                        live->host, static_cast<std::uint16_t>(live->port)))
                                  : std::nullopt);
        row.shown("rack", live ? live->rack : std::nullopt);
        row.json("controller",
                 knows_controller ? fmt::to_string(id == cluster.controller_id) : "null");
        call.rows.add(row.number("leaders", leaders[id]).number("replicas", count).close());
    }
    return {};
}

Result<kafka::BrokerId> live_broker(VerbCall& call) {
    const kafka::BrokerId id(parse_integer<std::int32_t>(call.name).value_or(-1));
    if (!TRY(call.session->brokers()).contains(id)) {
        return invalid("no live broker has the id '{}'; see 'millrace brokers list'", call.name);
    }
    return id;
}

Status brokers_describe(VerbCall& call) {
    const kafka::BrokerId id = TRY(live_broker(call));
    ArrayText disks;
    for (const auto& [path, disk] : TRY(call.session->ask(admin::describe_log_dirs(id)))) {
        disks.add(ObjectText()
                      .shown("path", path)
                      .text("state", disk ? "online" : "offline")
                      .json("total_bytes", known_json(disk ? disk->total_bytes : -1))
                      .json("free_bytes", known_json(disk ? disk->usable_bytes : -1))
                      .close());
    }
    call.rows.add(ObjectText()
                      .number("id", id.value())
                      .json("log_dirs", disks.close())
                      .json("configs", configs_json(call, {admin::ConfigType::broker, call.name}))
                      .close());
    return {};
}

Status brokers_alter(VerbCall& call) {
    TRY(live_broker(call));
    TRY(change_configs(call, admin::ConfigType::broker, call.options.has("dry")));
    return call.report(call.options.has("dry") ? "would be altered" : "altered");
}

constexpr std::size_t kBrokerOptionCount = 6;  // the first ones are for brokers too
constexpr std::array kTopicVerbOptions{
    lettered('c', {"config", "key=value", "Set a config. May be repeated.", true}),
    lettered('s', other_spelling("set", "config")),
    lettered('d', {"delete", "key,...", "Reset a config to its default.", true}),
    lettered('d', {"dry", "", "Only check the request."}),
    other_spelling("dry-run", "dry"),
    lettered('a', {"print-all", "", "Also show the configs that have their default."}),
    lettered('p', {"partitions", "count", "The number of partitions."}),
    lettered('r', {"replicas", "count", "The replication factor."}),
    other_spelling("replication-factor", "replicas"),
    other_spelling("topic-config", "config"),
    lettered('n', {"num", "count", "The number of partitions to add."}),
    Option{"if-not-exists", "", "Succeed if the topic exists."},
    Option{"if-exists", "", "Succeed if the topic does not exist."},
    lettered('r', {"regex", "", "The operands are regular expressions for whole names."}),
    lettered('i', {"internal", "", "Also show internal topics."}),
    lettered('c', {"print-configs", "", "Show all configs, and no partitions."}),
    lettered('p', {"print-partitions", "", "Show the partitions, and no configs."}),
    lettered('s', {"print-summary", "", "Show neither of them."}),
};
constexpr std::array kTopicVerbs{
    Verb{"list,ls", "[TOPIC...]", "regex,internal", topics_list, "List topics."},
    Verb{"create", "NAME...", "partitions,replicas,config,dry,if-not-exists", topics_create,
         "Create topics."},
    Verb{"describe,info", "TOPIC...",
         "regex,print-all,print-configs,print-partitions,print-summary", topics_describe,
         "Show configs, partitions and offsets."},
    Verb{"alter,alter-config", "TOPIC...", "partitions,config,delete,dry", topics_alter,
         "Change configs, or raise the number of partitions."},
    Verb{"add-partitions", "TOPIC...", "num", topics_add_partitions, "Add partitions."},
    Verb{"delete,rm", "TOPIC...", "regex,if-exists,dry", topics_delete,
         "Delete topics with all their records."},
};
constexpr std::array kBrokerVerbs{
    Verb{"list,ls", "", "", brokers_list, "List the brokers that are up or have replicas."},
    Verb{"describe", "ID...", "print-all", brokers_describe, "Show log directories and configs."},
    Verb{"alter", "ID...", "config,delete,dry", brokers_alter, "Change dynamic configs."},
};

}  // namespace

const Noun kTopicsNoun{kTopicVerbs, kTopicVerbOptions,
                       "  millrace topics create orders -p 6 -c retention.ms=86400000\n"
                       "  millrace topics --list    (all options of kafka-topics.sh work too)\n"};
const Noun kBrokersNoun{kBrokerVerbs, std::span(kTopicVerbOptions).first(kBrokerOptionCount),
                        "  millrace brokers describe 1\n"};

}  // namespace millrace::cli
