#include "cli/kafka/admin/config_entities.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/java_values.h"

namespace millrace::cli {
namespace {

constexpr std::array<std::string_view, 7> kEntityTypes{
    "topics", "clients", "users", "brokers", "broker-loggers", "ips", "groups"};

// Short forms: --topic t, --user-defaults.
struct Flag {
    std::string_view option;
    std::string_view type;
    bool is_default = false;
};
constexpr std::array kFlags{
    Flag{"topic", "topics"},
    Flag{"client", "clients"},
    Flag{"user", "users"},
    Flag{"broker", "brokers"},
    Flag{"broker-logger", "broker-loggers"},
    Flag{"ip", "ips"},
    Flag{"group", "groups"},
    Flag{"client-defaults", "clients", true},
    Flag{"user-defaults", "users", true},
    Flag{"broker-defaults", "brokers", true},
    Flag{"ip-defaults", "ips", true},
};

// The values of --entity-name, and an empty one for each --entity-default, in their order.
std::vector<std::string> names_of(const Options& options, const std::vector<std::string>& words) {
    const std::vector<std::string> given = options.all("entity-name");
    std::vector<std::string> names;
    std::size_t next = 0;
    for (std::string_view word : words) {
        if (strip_dashes(word) == 0) {
            continue;
        }
        if (word == "entity-default") {
            names.emplace_back();
        } else if (word.substr(0, word.find('=')) == "entity-name" && next < given.size()) {
            names.push_back(given[next++]);
        }
    }
    return names;
}

Status check(const std::vector<ConfigEntity>& entities) {
    if (entities.empty()) {
        return invalid("At least one entity type must be specified");
    }
    for (const ConfigEntity& entity : entities) {
        if (std::ranges::find(kEntityTypes, entity.type) == kEntityTypes.end()) {
            return invalid(
                "Invalid entity type {}, the entity type must be one of {} with "
                "a --bootstrap-server argument",
                entity.type, fmt::join(kEntityTypes, ", "));
        }
        if (entity.type == "groups" && entity.name == "") {
            return invalid(
                "Groups have no default entity, and their names cannot be empty. The brokers' group.consumer.* and group.share.* settings are the defaults.");
        }
        const bool is_broker = entity.type == "brokers" || entity.type == "broker-loggers";
        if (is_broker && entity.name && !entity.name->empty() && !java::parse_int32(*entity.name)) {
            return invalid(
                "The entity name for {} must be a valid integer broker id, but "
                "it is: {}",
                entity.type, *entity.name);
        }
    }
    const auto is_client = [](const ConfigEntity& entity) {
        return entity.type == "users" || entity.type == "clients";
    };
    const bool pair = entities.size() == 2 && std::ranges::all_of(entities, is_client) &&
                      entities[0].type != entities[1].type;
    if (entities.size() > 1 && !pair) {
        return invalid("Only 'users' and 'clients' entity types may be specified together");
    }
    return {};
}

}  // namespace

admin::ConfigOwner owner_of(const ConfigEntity& entity) {
    return {entity.type == "topics"    ? admin::ConfigType::topic
            : entity.type == "groups"  ? admin::ConfigType::group
            : entity.type == "brokers" ? admin::ConfigType::broker
                                       : admin::ConfigType::broker_logger,
            entity.name.value_or("")};
}

Status alter_configs(AdminSession& session, const ConfigEntity& entity, admin::ConfigEdits edits) {
    return admin::only(session.ask(admin::alter_configs({{owner_of(entity), std::move(edits)}})));
}

Result<std::vector<ConfigEntity>> config_entities(const Options& options,
                                                  const std::vector<std::string>& words) {
    std::vector<ConfigEntity> entities;
    const std::vector<std::string> names = names_of(options, words);
    for (const std::string& type : options.all("entity-type")) {
        const bool named = entities.size() < names.size();
        entities.push_back({type, named ? std::optional(names[entities.size()]) : std::nullopt});
    }
    if (names.size() > entities.size()) {
        return invalid("More entity names specified than entity types");
    }
    const bool by_type = !entities.empty();
    for (const Flag& flag : kFlags) {
        if (!options.has(flag.option)) {
            continue;
        }
        if (by_type) {
            return invalid(
                "--entity-{type,name,default} should not be used in conjunction with "
                "specific entity flags");
        }
        entities.push_back(
            {std::string(flag.type), flag.is_default ? "" : options.text_or(flag.option, "")});
    }
    TRY(check(entities));
    return entities;
}

Result<std::vector<std::pair<std::string, std::string>>> parse_added_configs(
    std::string_view text) {
    std::vector<std::pair<std::string, std::string>> configs;
    std::string key;
    std::string value;
    bool in_value = false;
    bool bracketed = false;
    bool wrong = false;
    const auto end_pair = [&] {
        wrong = wrong || !in_value;
        configs.emplace_back(java::trim(key), java::trim(value));
        key.clear();
        value.clear();
        in_value = false;
    };
    for (const char c : text) {
        if (c == '[' || c == ']') {
            bracketed = c == '[';
        } else if (c == ',' && !bracketed) {
            end_pair();
        } else if (c == '=' && !bracketed) {
            wrong = wrong || in_value;
            in_value = true;
        } else {
            (in_value ? value : key) += c;
        }
    }
    end_pair();
    if (wrong) {
        return invalid(
            "requirement failed: Invalid entity config: all configs to be added must be in "
            "the format \"key=val\".");
    }
    return configs;
}

}  // namespace millrace::cli
