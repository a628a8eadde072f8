// Whose settings kafka-configs.sh is about, and the settings as they are typed.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/kafka/connection/admin_session.h"
#include "lib/kafka/admin/cluster.h"

namespace millrace::cli {

// The quotas that users and clients can have.
inline constexpr std::array<std::string_view, 4> kClientQuotas{
    "producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"};

// One --entity-type with its name. The name is empty for the default of all such entities, and absent for every one.
struct ConfigEntity {
    std::string
        type;  // "topics", "brokers", "broker-loggers", "users", "clients", "ips" or "groups"
    std::optional<std::string> name;
};

// These are for topics, groups, brokers and loggers.
admin::ConfigOwner owner_of(const ConfigEntity& entity);
Status alter_configs(AdminSession& session, const ConfigEntity& entity, admin::ConfigEdits edits);

// words: the command line, which tells in what order names and defaults were given. Errors: invalid_argument, in Kafka's words.
Result<std::vector<ConfigEntity>> config_entities(const Options& options,
                                                  const std::vector<std::string>& words);

// "k1=v1,k2=[v1,v2],k3=": commas within brackets belong to the value. Errors: invalid_argument.
Result<std::vector<std::pair<std::string, std::string>>> parse_added_configs(std::string_view text);

}  // namespace millrace::cli
