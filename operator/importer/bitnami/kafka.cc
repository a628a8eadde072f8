#include "operator/importer/bitnami/kafka.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "operator/api/take_over.h"
#include "operator/importer/bitnami/listeners.h"
#include "operator/importer/conversion/broker_config.h"

namespace millrace::kube_operator::bitnami {
namespace {

using nlohmann::json;

bool is_managed_kafka_key(std::string_view key) {
    return std::ranges::any_of(
               std::array{"listener", "advertised.", "sasl.", "ssl.", "security.", "log.dir",
                          "logs.dir", "broker.id", "node.id", "inter.broker.listener.name",
                          "control.plane.", "authorizer.", "super.users", "zookeeper.ssl.",
                          "zookeeper.clientCnxnSocket", "zookeeper.set.acl"},
               [key](std::string_view prefix) { return key.starts_with(prefix); })
               ? key != "ssl.principal.mapping.rules"
               : key == "zookeeper.connect";
}

void add_kafka_config(const Workload& kafka, const Settings& settings, json& spec) {
    std::vector<std::string> dropped;
    for (const auto& [key, value] : settings) {
        if (is_managed_kafka_key(key)) {
            dropped.push_back(key);
        } else {
            spec["config"][key] = value;
        }
    }
    kafka.note(fmt::format("left out of config, because the operator manages them: {}",
                           fmt::join(dropped, ", ")));
    if (const std::string authorizer = value_of(settings, "authorizer.class.name");
        !authorizer.empty()) {
        spec["authorization"]["type"] = "simple";
        for (const std::string& user : words_of(value_of(settings, "super.users"), ";")) {
            spec["authorization"]["superUsers"].push_back(trim_text(user));
        }
        if (!authorizer.starts_with("kafka.security.") || !authorizer.ends_with("AclAuthorizer")) {
            // Such a cluster has no ACLs, so this setting would allow everything to everybody.
            if (spec.contains("config")) {
                spec["config"].erase("allow.everyone.if.no.acl.found");
            }
            kafka.lose(
                conversion::LossKind::authorization,
                authorizer + " became simple authorization, which denies all that no ACL allows");
        }
    }
}

// The settings and variables with which the brokers authenticate to ZooKeeper or encrypt.
std::vector<std::string> zookeeper_security(const Workload& kafka, const Settings& settings) {
    std::vector<std::string> found;
    for (const char* key : {"zookeeper.ssl.client.enable", "zookeeper.set.acl"}) {
        if (java::parse_boolean(java::trim(value_of(settings, key, "false"))).value_or(true)) {
            found.emplace_back(key);
        }
    }
    for (const char* name :
         {"KAFKA_ZOOKEEPER_PROTOCOL", "KAFKA_ZOOKEEPER_USER", "KAFKA_ZOOKEEPER_PASSWORD"}) {
        const Content value = kafka.variable(name);
        if (!value.unread.empty() || (!value.text.empty() && value.text != "PLAINTEXT")) {
            found.emplace_back(name);
        }
    }
    return found;
}

void add_coordinators(const Workload& kafka, const Settings& settings, const std::string& ensemble,
                      bool takes_over, json& spec) {
    const std::string connect = value_of(settings, "zookeeper.connect");
    const std::size_t slash = std::min(connect.find('/'), connect.size());
    if (connect.empty() || settings.contains("process.roles") ||
        value_of(settings, "zookeeper.metadata.migration.enable") == "true") {
        kafka.refuse(
            "it does not run in ZooKeeper mode, or is migrating to KRaft; create a new cluster "
            "and copy the data");
    }
    if (ensemble.empty()) {
        spec["coordinator"]["connect"] = connect.substr(0, slash);
        kafka.note(
            "its ZooKeeper is not in the input and stays in use; if it needs TLS or SASL, add "
            "them to spec.coordinator");
        if (const auto security = zookeeper_security(kafka, settings); !security.empty()) {
            kafka.lose(conversion::LossKind::authentication,
                       fmt::format("TLS and SASL for its ZooKeeper are not carried over ({}), so "
                                   "the new brokers cannot use it until you add them to "
                                   "spec.coordinator",
                                   fmt::join(security, ", ")));
        }
    } else {
        spec["ensembleRef"]["name"] = ensemble;
    }
    if (takes_over) {
        spec["chroot"] = fmt::format("/{}", fmt::join(words_of(connect.substr(slash), "/"), "/"));
    }
}

// The brokers must keep writing formats that the former version reads.
void keep_protocol_version(const Workload& kafka, const Settings& settings, json& spec) {
    const std::string image = kafka.image().substr(0, kafka.image().find('@'));
    const std::string key = "inter.broker.protocol.version";
    const std::string version = value_of(settings, key, image.substr(image.rfind(':') + 1));
    const api::ProtocolVersion protocol = api::protocol_to_keep(version);
    if (!protocol.obstacle.empty()) {
        kafka.refuse(protocol.obstacle);
    } else if (protocol.version.empty()) {
        kafka.note(fmt::format("its Kafka version is unknown; set {} to it in config", key));
    } else if (!settings.contains(key)) {
        spec["config"][key] = protocol.version;
        kafka.note(fmt::format("{} is set to {}, so that the cluster can be handed back", key,
                               protocol.version));
    }
}

json import_bitnami_pool(const Workload& kafka, const Settings& settings,
                         const std::string& cluster, const ClusterOptions& options) {
    json pool = kafka.resource("BrokerPool", options.has_neighbors ? cluster : "brokers");
    kafka.note(fmt::format(
        "its brokers became the BrokerPool {}; no other pool in the namespace may have that name",
        options.has_neighbors ? cluster : "brokers"));
    json& spec = pool["spec"];
    spec["clusterRef"]["name"] = cluster;
    spec["replicas"] = kafka.replicas();
    kafka.add_pod_settings(spec);
    const std::vector<std::string> directories = words_of(
        value_of(settings, "log.dirs", value_of(settings, "log.dir", "/tmp/kafka-logs")), ", ");
    for (std::size_t id = 0; id < directories.size(); ++id) {
        json claim = kafka.claim_settings(directories[id]);
        if (id == 0) {
            spec["storage"] = claim.is_null() ? json{{"type", "Ephemeral"}} : claim;
        } else if (!claim.is_null()) {
            claim["id"] = id;
            spec["volumes"].push_back(std::move(claim));
        }
    }
    if (!options.takes_over) {
        return pool;
    }
    const std::string variable = kafka.init_variable("KAFKA_MIN_ID");
    const std::optional<std::int64_t> first_id =
        variable.empty() ? kafka.first_id_in_script("ID + ") : java::parse_int64(variable);
    if (!first_id) {
        kafka.refuse("its broker IDs are unknown; add its ConfigMap with setup.sh to the input");
    }
    if (kafka.replicas() == 0) {
        kafka.refuse("it has no replicas; import what `helm get manifest` prints");
    }
    spec["nodeIdRange"] = {{"start", first_id.value_or(0)}, {"end", first_id.value_or(0) + 999}};
    kafka.add_take_over(directories, first_id.value_or(0), kafka.replicas(), spec);
    return pool;
}

}  // namespace

std::vector<json> import_kafka(const Workload& kafka, const Settings& settings,
                               const ClusterOptions& options) {
    // Since version 24 the StatefulSet is named after the Service, with this suffix.
    constexpr std::string_view kSuffix = "-broker";
    std::string name = kafka.name();
    if (name.ends_with(kSuffix) && !kafka.init_variable("KAFKA_MIN_ID").empty()) {
        name.resize(name.size() - kSuffix.size());
    }
    json cluster = kafka.resource("KafkaCluster", name);
    json& spec = cluster["spec"];
    kafka.check_service(name);
    spec["services"]["aliases"].push_back(name);
    spec["listeners"] = import_listeners(kafka, settings, kafka.find("Service", name));
    add_coordinators(kafka, settings, options.ensemble, options.takes_over, spec);
    add_kafka_config(kafka, settings, spec);
    if (options.takes_over) {
        keep_protocol_version(kafka, settings, spec);
        std::vector<conversion::Loss> losses;
        conversion::screen_broker_config(spec, "", losses);
        for (const auto& [kind, text] : losses) {
            kafka.lose(kind, text);
        }
    }
    return {std::move(cluster), import_bitnami_pool(kafka, settings, name, options)};
}

}  // namespace millrace::kube_operator::bitnami
