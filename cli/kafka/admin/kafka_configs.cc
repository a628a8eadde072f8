// kafka-configs.sh: settings of topics, brokers, users, clients and groups at run time.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <map>
#include <set>

#include "cli/frame/input_file.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/config_entities.h"
#include "cli/kafka/admin/group_admin.h"
#include "cli/kafka/admin/scram_users.h"
#include "cli/kafka/admin/stored_configs.h"
#include "cli/kafka/connection/feature_advice.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/base/properties.h"
#include "lib/kafka/admin/users.h"
#include "lib/kafka/configs.h"
#include "lib/kafka/hashing.h"

namespace millrace::cli {
namespace {

constexpr std::array kConfigsOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "Client properties."},
    Option{"describe", "", "Show settings."},
    Option{"alter", "", "Change settings."},
    Option{"all", "", "With --describe: include static and default values."},
    Option{"entity-type", "type", "topics, brokers, broker-loggers, users, clients, ips or groups.",
           true},
    Option{"entity-name", "name", "Which one.", true},
    Option{"entity-default", "",
           "The default entity, whose values apply where an entity has none."},
    Option{"topic", "name", "--entity-type topics --entity-name name"},
    Option{"broker", "id", "--entity-type brokers --entity-name id"},
    Option{"broker-defaults", "", "--entity-type brokers --entity-default"},
    Option{"broker-logger", "id", "--entity-type broker-loggers --entity-name id"},
    Option{"user", "name", "--entity-type users --entity-name name"},
    Option{"user-defaults", "", "--entity-type users --entity-default"},
    Option{"client", "id", "--entity-type clients --entity-name id"},
    Option{"client-defaults", "", "--entity-type clients --entity-default"},
    Option{"ip", "address", "--entity-type ips --entity-name address"},
    Option{"ip-defaults", "", "--entity-type ips --entity-default"},
    Option{"group", "name", "--entity-type groups --entity-name name"},
    Option{.name = "client-metrics",
           .value = "name",
           .doc = "",
           .refusal = "brokers in ZooKeeper mode collect no metrics from clients"},
    Option{"add-config", "k1=v1,k2=[v1,v2]", "The configs to add or change."},
    Option{"add-config-file", "file", "A properties file with the configs to add or change."},
    Option{"delete-config", "k1,k2", "The configs to delete.", true},
    Option{"force", "", "No effect: the tool never asks for confirmation."},
    Option{"zookeeper", "host:port,...",
           "Edit ZooKeeper directly, for users, clients and stopped brokers."},
    Option{"zk-tls-config-file", "file", "With --zookeeper: a file of zookeeper.ssl.* settings."},
    Option{
        .name = "bootstrap-controller",
        .value = "host:port,...",
        .doc = "",
        .refusal = "brokers in ZooKeeper mode have no KRaft controllers; use --bootstrap-server"},
};
constexpr Usage kConfigsUsage{
    .program = "kafka-configs.sh",
    .summary = "Shows and changes settings of topics, brokers, users, clients and groups.",
    .options = kConfigsOptions,
    .operands = "",
    .examples =
        "  kafka-configs.sh --bootstrap-server localhost:9092 --describe --topic orders\n"
        "  kafka-configs.sh --bootstrap-server localhost:9092 --alter --topic orders --add-config "
        "retention.ms=86400000\n",
    .misuse = exit_failed,
};

// DescribeConfigsResponse.ConfigSource.
constexpr std::array<std::string_view, 9> kSources{"UNKNOWN",
                                                   "DYNAMIC_TOPIC_CONFIG",
                                                   "DYNAMIC_BROKER_CONFIG",
                                                   "DYNAMIC_DEFAULT_BROKER_CONFIG",
                                                   "STATIC_BROKER_CONFIG",
                                                   "DEFAULT_CONFIG",
                                                   "DYNAMIC_BROKER_LOGGER_CONFIG",
                                                   "DYNAMIC_CLIENT_METRICS_CONFIG",
                                                   "DYNAMIC_GROUP_CONFIG"};

using Configs = std::vector<admin::ConfigEntry>;

// Sorted by name: those that were set for the entity, or all.
Result<Configs> configs_of(AdminSession& session, const ConfigEntity& entity, bool all) {
    TRY(session.brokers());
    Configs configs =
        TRY(admin::only(session.ask(admin::describe_configs({{owner_of(entity)}}, true))));
    if (!all && entity.type != "broker-loggers") {
        const std::int8_t source = entity.type == "topics"   ? 1
                                   : entity.type == "groups" ? 8
                                   : entity.name == ""       ? 3
                                                             : 2;
        std::erase_if(configs,
                      [source](const auto& config) { return config.config_source != source; });
    }
    std::ranges::sort(configs, {}, &admin::ConfigEntry::name);
    return configs;
}

std::string config_line(const admin::ConfigEntry& config) {
    std::vector<std::string> synonyms;
    for (const auto& synonym : config.synonyms) {
        const auto source = static_cast<std::size_t>(synonym.source);
        synonyms.push_back(fmt::format("{}:{}={}",
                                       source < kSources.size() ? kSources[source] : kSources[0],
                                       synonym.name, synonym.value.value_or("null")));
    }
    return fmt::format("  {}={} sensitive={} synonyms={{{}}}\n", config.name,
                       config.value.value_or("null"), config.is_sensitive,
                       fmt::join(synonyms, ", "));
}

struct KnownGroups {
    std::set<std::string> names;  // of the groups that exist or have settings
    bool is_complete = false;     // false: the user may not list those with settings
};

Result<KnownGroups> known_groups(AdminSession& session) {
    KnownGroups known;
    for (const GroupListing& group : TRY(list_groups(session))) {
        known.names.insert(group.group);
    }
    const auto listed = session.ask(
        kafka::AnyBroker{},
        kafka::ListConfigResourcesRequest{{std::to_underlying(admin::ConfigType::group)}},
        {.versions = {1, 1}});
    known.is_complete = listed && listed->error_code == 0;
    if (known.is_complete) {
        for (const auto& resource : listed->config_resources) {
            known.names.insert(resource.resource_name);
        }
    }
    return known;
}

Result<std::vector<std::string>> names_of_all(AdminSession& session, const ConfigEntity& entity) {
    std::vector<std::string> names;
    if (entity.type == "groups") {
        const KnownGroups known = TRY(known_groups(session));
        return std::vector(known.names.begin(), known.names.end());
    }
    if (entity.type == "topics") {
        for (const auto& topic : TRY(session.metadata()).topics) {
            names.push_back(topic.name.value_or(""));
        }
        std::ranges::sort(names);
        return names;
    }
    for (const auto& [id, endpoint] : TRY(session.brokers())) {
        names.push_back(std::to_string(id.value()));
    }
    names.emplace_back();
    return names;
}

Status describe_resources(AdminSession& session, const ConfigEntity& entity, bool all) {
    if (entity.type == "groups" && entity.name && !all) {
        const KnownGroups known = TRY(known_groups(session));
        if (known.is_complete && !known.names.contains(*entity.name)) {
            fmt::print("The group '{}' doesn't exist and doesn't have dynamic config.\n",
                       *entity.name);
            return {};
        }
    }
    const auto names = entity.name ? std::vector{*entity.name} : TRY(names_of_all(session, entity));
    for (const std::string& name : names) {
        if (name.empty()) {
            fmt::print("Default configs for {} in the cluster are:\n", entity.type);
        } else {
            fmt::print("{} configs for {} {} are:\n", all ? "All" : "Dynamic",
                       entity.type.substr(0, entity.type.size() - 1), name);
        }
        for (const auto& config : TRY(configs_of(session, {entity.type, name}, all))) {
            fmt::print("{}", config_line(config));
        }
    }
    return {};
}

std::string quota_type(std::string_view entity_type) {
    return entity_type == "users" ? "user" : entity_type == "clients" ? "client-id" : "ip";
}

std::vector<admin::QuotaPart> quota_parts(const std::vector<ConfigEntity>& entities) {
    return to_vector<admin::QuotaPart>(entities, [](const ConfigEntity& entity) {
        return admin::QuotaPart{quota_type(entity.type), entity.name};
    });
}

// Java's tool prints the quotas of an entity in the order of a HashMap; this is the bucket of a key among so many.
std::uint32_t hash_bucket(std::string_view key, std::size_t keys) {
    const auto hash = static_cast<std::uint32_t>(kafka::java_string_hash(key));
    return (hash ^ (hash >> 16)) % (keys <= 3 ? 4U : 8U);
}

Status describe_quotas(AdminSession& session, const std::vector<ConfigEntity>& entities) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 3> kNames{
        {{"user", "user-principal"}, {"client-id", "client-id"}, {"ip", "ip"}}};
    for (const auto& entry :
         TRY(session.ask(admin::describe_quotas(quota_parts(entities), true)))) {
        std::vector<std::string> whom;
        for (const auto& [type, shown] : kNames) {
            for (const auto& entity : entry.entity) {
                if (entity.entity_type == type) {
                    whom.push_back(entity.entity_name
                                       ? fmt::format("{} '{}'", shown, *entity.entity_name)
                                       : fmt::format("the default {}", shown));
                }
            }
        }
        std::multimap<std::uint32_t, std::string> by_bucket;
        for (const auto& value : entry.values) {
            by_bucket.emplace(hash_bucket(value.key, entry.values.size()),
                              fmt::format("{}={}", value.key, java::to_text(value.value)));
        }
        std::string values;
        for (const auto& [bucket, value] : by_bucket) {
            values += values.empty() ? value : ", " + value;
        }
        fmt::print("Quota configs for {} are {}\n", fmt::join(whom, ", "), values);
    }
    return {};
}

Result<ConfigChanges> changes_of(const Options& options) {
    ConfigChanges changes;
    if (options.has("add-config") && options.has("add-config-file")) {
        return invalid("Only one of --add-config or --add-config-file must be specified");
    }
    if (const auto file = options.text("add-config-file")) {
        for (Property& entry : TRY(parse_input_file(*file, parse_properties))) {
            changes.added.emplace_back(std::move(entry.key), std::move(entry.value));
        }
    }
    if (const auto text = options.text("add-config")) {
        changes.added = TRY(parse_added_configs(*text));
    }
    for (const std::string& list : options.all("delete-config")) {
        for (const std::string_view name : java::parse_list(list)) {
            changes.deleted.emplace_back(name);
        }
    }
    if (!options.has("add-config") && !options.has("add-config-file") &&
        !options.has("delete-config")) {
        return invalid(
            "At least one of --add-config, --add-config-file, or --delete-config must be "
            "specified with --alter");
    }
    return changes;
}

Status check_present(std::vector<std::string> names, const std::vector<std::string>& present,
                     std::string_view what) {
    std::erase_if(names, [&](const auto& name) { return std::ranges::count(present, name) > 0; });
    return names.empty() ? Status{} : invalid("Invalid {}(s): {}", what, fmt::join(names, ","));
}

Status alter_resource(AdminSession& session, const ConfigEntity& entity,
                      const ConfigChanges& changes) {
    const auto present = to_vector<std::string>(TRY(configs_of(session, entity, false)),
                                                [](const auto& config) { return config.name; });
    // Kafka 4, which has brought settings of groups, lets one delete a setting that is not set.
    if (entity.type != "groups") {
        TRY(entity.type == "broker-loggers"
                ? check_present(keys_of(changes), present, "broker logger")
                : check_present(changes.deleted, present, "config"));
    }
    admin::ConfigEdits edits;
    for (const auto& [name, value] : changes.added) {
        edits.push_back({name, value});
    }
    for (const std::string& name : changes.deleted) {
        edits.push_back({name, std::nullopt});
    }
    return alter_configs(session, entity, std::move(edits));
}

// Refuses keys that are no quotas of such an entity, in the words of Java's tool.
Status check_quota_keys(const std::vector<ConfigEntity>& entities,
                        const std::vector<std::string>& keys, bool added) {
    const std::string type = entities.size() == 1 ? entities.front().type : "clients";
    std::vector<std::string> unknown = keys;
    std::erase_if(unknown, [&type](const std::string& key) {
        return type == "ips" ? key == "connection_creation_rate"
                             : std::ranges::count(kClientQuotas, key) > 0;
    });
    if (unknown.empty()) {
        return {};
    }
    const auto refuse = [&](std::string_view what, std::string_view verb,
                            const std::string& names) {
        return invalid(
            "Only {} configs can be {} for '{}' using --bootstrap-server. Unexpected config names: {}",
            what, verb, type, names);
    };
    if (type == "ips") {
        return refuse("connection quota", "added", fmt::format("{}", fmt::join(unknown, ",")));
    }
    return refuse(type == "users" ? "quota and SCRAM credential" : "quota",
                  added ? "added" : "deleted",
                  fmt::format("{}({})", added ? "Set" : "ArrayBuffer", fmt::join(unknown, ", ")));
}

Status alter_quotas(AdminSession& session, const std::vector<ConfigEntity>& entities,
                    const ConfigChanges& changes) {
    TRY(check_quota_keys(entities, keys_of({.added = changes.added}), true));
    TRY(check_quota_keys(entities, changes.deleted, false));
    std::vector<std::string> present;
    const auto quotas = TRY(session.ask(admin::describe_quotas(quota_parts(entities), true)));
    if (!quotas.empty()) {
        for (const auto& value : quotas.front().values) {
            present.push_back(value.key);
        }
    }
    TRY(check_present(changes.deleted, present, "config"));
    admin::QuotaEdits edits;
    for (const auto& [name, value] : changes.added) {
        const auto number = java::parse_double(value);
        if (!number) {
            return invalid("Cannot parse quota configuration value for {}: {}", name, value);
        }
        edits.emplace_back(name, number);
    }
    for (const std::string& name : changes.deleted) {
        edits.emplace_back(name, std::nullopt);
    }
    return session.ask(admin::alter_quotas(quota_parts(entities), edits));
}

bool is_users_alone(const std::vector<ConfigEntity>& entities) {
    return entities.size() == 1 && entities.front().type == "users";
}

Status alter_entities(AdminSession& session, const std::vector<ConfigEntity>& entities,
                      const ConfigChanges& changes) {
    const ConfigEntity& first = entities.front();
    if (std::ranges::any_of(entities, [](const ConfigEntity& entity) { return !entity.name; })) {
        return invalid(
            first.type == "topics" || first.type == "groups" || first.type == "broker-loggers"
                ? "an entity name must be specified with --alter of " + first.type
                : "an entity-name or default entity must be specified with --alter of users, clients, brokers or ips");
    }
    if (first.type != "users" && first.type != "clients" && first.type != "ips") {
        TRY(alter_resource(session, first, changes));
    } else if (is_users_alone(entities) && has_credentials(changes)) {
        TRY(alter_credentials(session, *first.name, changes));
    } else {
        TRY(alter_quotas(session, entities, changes));
    }
    if (first.name->empty()) {
        fmt::print("Completed updating default config for {} in the cluster.\n", first.type);
    } else {
        fmt::print("Completed updating config for {} {}.\n",
                   first.type.substr(0, first.type.size() - 1), *first.name);
    }
    return {};
}

Status run_config_action(AdminSession& session, const Options& options,
                         const std::vector<ConfigEntity>& entities) {
    if (options.has("alter")) {
        return alter_entities(session, entities, TRY(changes_of(options)));
    }
    const std::string& type = entities.front().type;
    if (type == "broker-loggers" && entities.front().name.value_or("").empty()) {
        return invalid("an entity name must be specified with --describe of broker-loggers");
    }
    if (type != "users" && type != "clients" && type != "ips") {
        return describe_resources(session, entities.front(), options.has("all"));
    }
    TRY(describe_quotas(session, entities));
    if (is_users_alone(entities) && entities.front().name != "") {
        return describe_credentials(session, entities.front().name);
    }
    return {};
}

Status act_on_zookeeper(const Options& options, const std::vector<ConfigEntity>& entities) {
    return run_on_zookeeper(
        options, entities,
        options.has("alter") ? std::optional(TRY(changes_of(options))) : std::nullopt);
}

int exit_code_of(const Status& done) {
    if (done) {
        return exit_ok;
    }
    fmt::print(stderr, "{}\n", done.error().message);
    return done.error().code == Errc::unsupported ? exit_usage : exit_failed;
}

}  // namespace

int kafka_configs(const Invocation& invocation) {
    const auto options = read_options(kConfigsUsage, invocation);
    if (!options) {
        return options.error();
    }
    if (options->has("describe") == options->has("alter")) {
        return misuse_error(invocation,
                            "Command must include exactly one action: --describe, --alter");
    }
    const auto entities = config_entities(*options, invocation.words);
    if (!entities) {
        return refusal(invocation, entities.error());
    }
    if (options->has("zookeeper")) {
        return options->has("bootstrap-server")
                   ? misuse_error(invocation,
                                  "Only one of --bootstrap-server, --boostrap-controller, and "
                                  "--zookeeper can be specified")
                   : exit_code_of(act_on_zookeeper(*options, *entities));
    }
    if (!options->has("bootstrap-server")) {
        return misuse_error(invocation,
                            "One of the required --bootstrap-server, --boostrap-controller, or "
                            "--zookeeper arguments must be specified");
    }
    const auto session = AdminSession::open(*options);
    if (!session) {
        return refusal(invocation, session.error());
    }
    Status done = run_config_action(**session, *options, *entities);
    if (!done && entities->front().type == "groups" && done.error().code != Errc::timed_out) {
        // A cluster has settings of groups as soon as one of the two features is on.
        const auto advice = [&session](kafka::Feature feature) {
            return feature_advice((*session)->runner(), (*session)->cluster(), feature);
        };
        const auto of_group = advice(kafka::Feature::group);
        const auto of_share = of_group ? advice(kafka::Feature::share) : std::nullopt;
        if (of_share) {
            const bool is_for_share = options->text_or("add-config", "").starts_with("share.");
            done = invalid("{}\n{}", done.error().message, is_for_share ? *of_share : *of_group);
        }
    }
    return exit_code_of(done);
}

}  // namespace millrace::cli
