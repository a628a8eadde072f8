#include "operator/api/config_field.h"

#include <algorithm>
#include <array>

namespace millrace::kube_operator::api {
namespace {

using Keys = std::span<const std::string_view>;

// The lists of keys also name the common keys that a prefix covers, so that the CRDs reject those.
constexpr auto kBrokerKeys = std::to_array<std::string_view>(
    {"broker.id", "broker.id.generation.enable", "log.dir", "log.dirs", "zookeeper.connect",
     "inter.broker.listener.name", "control.plane.listener.name", "listeners",
     "listener.security.protocol.map", "advertised.listeners", "millrace.admin.listener"});
constexpr auto kBrokerPrefixes = std::to_array<std::string_view>(
    {"listener", "advertised.", "millrace.admin.", "millrace.retention.hold"});

constexpr auto kCoordinatorKeys = std::to_array<std::string_view>(
    {"dataDir", "dataLogDir", "clientPort", "clientPortAddress", "dynamicConfigFile",
     "admin.serverPort", "admin.serverAddress", "admin.enableServer", "serverId",
     "standaloneEnabled", "quorumListenOnAllIPs", "db.autocreate", "reconfigEnabled", "reconfigDir",
     "operator.superDigest", "server.1", "server.2", "server.3"});
constexpr auto kCoordinatorPrefixes = std::to_array<std::string_view>({"server."});

bool is_among(std::string_view key, Keys keys, Keys prefixes) {
    return std::ranges::count(keys, key) > 0 ||
           std::ranges::any_of(prefixes, [key](auto prefix) { return key.starts_with(prefix); });
}

void describe_config(FieldVisitor& v, ConfigEntries& config, std::string& structured_key,
                     std::string_view doc, Keys reserved) {
    const std::string text = std::string(doc) + " Values can be strings, numbers or booleans.";
    MapField field{.doc = text, .takes_any_value = true, .structured_key = &structured_key};
    field.refused_keys[""] = "config holds an empty key";
    for (const std::string_view key : reserved) {
        field.refused_keys[key] = "config holds a key that the operator sets";
    }
    v.text_map("config", config, field);
}

}  // namespace

void describe_broker_config(FieldVisitor& v, ConfigEntries& config, std::string& structured_key,
                            std::string_view doc) {
    describe_config(v, config, structured_key, doc, kBrokerKeys);
}

void describe_coordinator_config(FieldVisitor& v, ConfigEntries& config,
                                 std::string& structured_key, std::string_view doc) {
    describe_config(v, config, structured_key, doc, kCoordinatorKeys);
}

bool is_bucket_key(std::string_view key) {
    return key.starts_with("millrace.bucket.") || key == kTierSwitchKey;
}

bool is_backup_key(std::string_view key) {
    return key.starts_with("millrace.backup.") || key.starts_with("millrace.restore.");
}

bool is_reserved_broker_key(std::string_view key) {
    return is_among(key, kBrokerKeys, kBrokerPrefixes);
}

bool is_reserved_coordinator_key(std::string_view key) {
    return is_among(key, kCoordinatorKeys, kCoordinatorPrefixes);
}

}  // namespace millrace::kube_operator::api
