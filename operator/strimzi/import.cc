#include "operator/strimzi/import.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

#include "operator/api/kinds.h"
#include "operator/api/shared_fields.h"
#include "operator/strimzi/listeners.h"

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;
using Prefixes = std::initializer_list<std::string_view>;

bool begins_with_any(std::string_view text, Prefixes prefixes) {
    return std::ranges::any_of(prefixes, [text](auto prefix) { return text.starts_with(prefix); });
}

std::int64_t number_of(const json& value, std::int64_t otherwise) {
    constexpr std::int64_t kMost = 1'000'000;
    return value.is_number_integer() ? std::clamp<std::int64_t>(value.get<std::int64_t>(), 0, kMost)
                                     : otherwise;
}

std::string cluster_of(const Source& resource) {
    return resource["metadata"]["labels"]["strimzi.io/cluster"].text();
}

// One of ours with the name, the namespace, and the labels and annotations of the source that are not of Strimzi or kubectl.
json resource_like(const Source& source, std::string_view kind) {
    const Source metadata = source["metadata"];
    json made = {{"apiVersion", api::kApiVersion}, {"kind", kind}, {"spec", json::object()}};
    made["metadata"]["name"] = metadata["name"].text();
    if (metadata["namespace"].exists()) {
        made["metadata"]["namespace"] = metadata["namespace"].text();
    }
    for (const char* group : {"labels", "annotations"}) {
        for (const std::string& key : metadata[group].keys()) {
            if (!begins_with_any(key, {"strimzi.io/", "kubectl.kubernetes.io/"})) {
                made["metadata"][group][key] = metadata[group][key].text();
            }
        }
    }
    return made;
}

json member_like(const Source& source, std::string_view kind, const std::string& cluster) {
    json made = resource_like(source, kind);
    made["spec"]["clusterRef"]["name"] = cluster;
    return made;
}

// Settings that Strimzi ignores have had no effect, and must not get one here (FORBIDDEN_PREFIXES and their exceptions in its API).
bool is_ignored_for_brokers(std::string_view key) {
    return begins_with_any(key, {"listener",
                                 "advertised.",
                                 "broker.",
                                 "host.name",
                                 "port",
                                 "log.dir",
                                 "inter.broker.listener.name",
                                 "control.plane.listener.name",
                                 "sasl.",
                                 "ssl.",
                                 "security.",
                                 "password.",
                                 "zookeeper.connect",
                                 "zookeeper.set.acl",
                                 "zookeeper.ssl",
                                 "zookeeper.clientCnxnSocket",
                                 "zookeeper.metadata.migration.",
                                 "authorizer.",
                                 "super.user",
                                 "cruise.control.",
                                 "node.id",
                                 "process.roles",
                                 "controller.",
                                 "metadata.log.dir"}) &&
           !begins_with_any(key, {"zookeeper.connection.timeout.ms", "sasl.server.max.receive.size",
                                  "ssl.cipher.suites", "ssl.protocol", "ssl.enabled.protocols"});
}

// Its exceptions are about TLS between members, which the operator sets here.
bool is_ignored_for_coordinators(std::string_view key) {
    return begins_with_any(key, {"server.", "dataDir", "dataLogDir", "clientPort", "authProvider",
                                 "quorum.auth", "requireClientAuthScheme", "snapshot.trust.empty",
                                 "standaloneEnabled", "reconfigEnabled", "4lw.commands.whitelist",
                                 "secureClientPort", "ssl", "serverCnxnFactory"});
}

void import_config(const Source& config, json& spec,
                   bool (*is_ignored)(std::string_view key) = nullptr) {
    for (const std::string& key : config.keys()) {
        if (is_ignored != nullptr && is_ignored(key)) {
            config[key].drop("it is up to the operator, as in Strimzi");
        } else if (!config[key].items().empty()) {
            std::vector<std::string> parts;
            for (const Source& item : config[key].items()) {
                parts.push_back(item.take_text());
            }
            spec["config"][key] = fmt::format("{}", fmt::join(parts, ","));
        } else if (config[key].exists()) {
            spec["config"][key] = config[key].take_text();
        }
    }
}

// Sizes are whole numbers here: "1.5Ti" becomes "1536Gi".
std::string whole_size(const std::string& size) {
    for (const auto& [unit, smaller] : {std::pair("Ti", "Gi"), {"Gi", "Mi"}}) {
        if (size.contains('.') && size.ends_with(unit)) {
            return fmt::format("{:.0f}{}", std::ceil(std::strtod(size.c_str(), nullptr) * 1024),
                               smaller);
        }
    }
    return size;
}

json import_volume(const Source& source) {
    json volume = json::object();
    source["id"].take();
    source["kraftMetadata"].take();
    for (const char* field : {"size", "sizeLimit"}) {
        if (source[field].exists()) {
            volume["size"] = whole_size(source[field].take_text());
        }
    }
    if (!source["class"].text().empty()) {
        source["class"].move_to(volume, {"storageClass"});
    }
    return volume;
}

void import_storage(const Source& storage, bool takes_volumes, json& spec) {
    std::vector<Source> volumes{storage};
    if (storage["type"].text() == "jbod") {
        storage["type"].take();
        volumes = storage["volumes"].items();
    }
    if (volumes.empty() || !volumes.front().exists()) {
        return;
    }
    const Source& first = volumes.front();
    const bool is_ephemeral = first["type"].take_text() == "ephemeral";
    spec["storage"] = import_volume(first);
    spec["storage"]["type"] = is_ephemeral ? "Ephemeral" : "PersistentClaim";
    first["deleteClaim"].move_to(spec, {"storage", "deleteClaim"});
    if (!spec["storage"].contains("size")) {
        first.note("without a size each node gets 1Gi; set storage.size");
    }
    for (std::int64_t id = 1; id < std::ssize(volumes); ++id) {
        const Source& source = volumes[static_cast<std::size_t>(id)];
        if (takes_volumes && !is_ephemeral && id <= api::kVolumesMax &&
            source["type"].text() == "persistent-claim") {
            source["type"].take();
            if (source["deleteClaim"].text() ==
                spec["storage"].value("deleteClaim", json(false)).dump()) {
                source["deleteClaim"].take();
            }
            spec["volumes"].push_back(import_volume(source));
            spec["volumes"].back()["id"] = id;
        }
    }
}

// Selectors in a template name pods by Strimzi's labels, which ours do not have.
void import_pods(const Source& source, json& spec) {
    source["resources"].move_to(spec, {"resources"});
    const Source pod = source["template"]["pod"];
    for (const char* field : {"labels", "annotations"}) {
        pod["metadata"][field].move_to(spec, {"podTemplate", field});
    }
    for (const char* field : {"affinity", "tolerations", "topologySpreadConstraints",
                              "priorityClassName", "imagePullSecrets", "securityContext"}) {
        pod[field].move_to(spec, {"podTemplate", field});
    }
    const std::string text =
        spec.value("podTemplate", json()).dump(-1, ' ', false, json::error_handler_t::replace);
    if (text.contains("strimzi.io/")) {
        pod.note(
            "selects pods by labels of Strimzi; use millrace.dev/cluster and millrace.dev/role");
    }
    source["jvmOptions"].drop("there is no JVM");
    source["metricsConfig"].drop("every node serves /metrics; see monitoring of the chart");
    source["image"].drop("it is an image of Strimzi");
}

bool has_role(const Source& pool, std::string_view role) {
    return std::ranges::any_of(pool["spec"]["roles"].items(),
                               [role](const Source& one) { return one.text() == role; });
}

json import_ensemble(const Source& kafka, const std::vector<Source>& pools) {
    json ensemble = resource_like(kafka, "CoordinatorEnsemble");
    json& spec = ensemble["spec"];
    const Source zookeeper = kafka["spec"]["zookeeper"];
    std::int64_t members = number_of(zookeeper["replicas"].take(), 0);
    if (zookeeper.exists()) {
        import_storage(zookeeper["storage"], false, spec);
        import_pods(zookeeper, spec);
        import_config(zookeeper["config"], spec, is_ignored_for_coordinators);
    } else {
        zookeeper.note("a CoordinatorEnsemble takes the place of the KRaft controllers");
        for (const Source& pool : pools) {
            if (has_role(pool, "controller")) {
                members += std::clamp<std::int64_t>(
                    std::strtoll(pool["spec"]["replicas"].text().c_str(), nullptr, 10), 0, 7);
            }
            if (!has_role(pool, "broker") && !spec.contains("storage")) {
                import_storage(pool["spec"]["storage"], false, spec);
                import_pods(pool["spec"], spec);
            }
        }
    }
    spec["members"] = members == 0 ? 3 : std::min<std::int64_t>(members | 1, 7);
    if (members > 0 && spec["members"] != members) {
        zookeeper["replicas"].note(fmt::format("{} became {}: an ensemble has 1, 3, 5 or 7 members",
                                               members, spec["members"].dump()));
    }
    // Strimzi lets nobody else reach its ZooKeeper, which speaks nothing but TLS.
    spec["networkPolicyPeers"] = json::array();
    spec["tls"] = "Required";
    return ensemble;
}

void import_security(const Source& source, json& spec) {
    const Source authorization = source["kafka"]["authorization"];
    if (authorization.exists()) {
        spec["authorization"]["type"] = "simple";
        authorization["superUsers"].move_to(spec, {"authorization", "superUsers"});
        if (const std::string type = authorization["type"].take_text(); type != "simple") {
            authorization["type"].note(type + " became simple: what no ACL allows is refused");
        }
    }
    for (const char* ca : {"clusterCa", "clientsCa"}) {
        source[ca]["generateCertificateAuthority"].move_to(spec, {"certificates", ca, "generate"});
        if (source[ca]["certificateExpirationPolicy"].take_text() == "replace-key") {
            spec["certificates"][ca]["expirationPolicy"] = "ReplaceKey";
        }
    }
    source["clientsCa"]["validityDays"].move_to(spec, {"certificates", "validityDays"});
    source["clientsCa"]["renewalDays"].move_to(spec, {"certificates", "renewBeforeDays"});
}

json import_cluster(const Source& source) {
    json cluster = resource_like(source, "KafkaCluster");
    json& spec = cluster["spec"];
    const Source kafka = source["spec"]["kafka"];
    const std::string name = source["metadata"]["name"].text();
    spec["ensembleRef"]["name"] = name;
    spec["listeners"] = import_listeners(kafka["listeners"]);
    if (spec["listeners"].empty()) {
        // Without any, the cluster would get an open one.
        spec["listeners"].push_back({{"name", "tls"},
                                     {"port", 9093},
                                     {"tls", true},
                                     {"authentication", {{"type", "tls"}}}});
        kafka["listeners"].note("none is left; one that asks for certificates takes their place");
    }
    kafka["listeners"].note(
        fmt::format("clients start from {0}-bootstrap, not {0}-kafka-bootstrap", name));
    import_config(kafka["config"], spec, is_ignored_for_brokers);
    import_security(source["spec"], spec);
    if (source["metadata"]["annotations"]["strimzi.io/pause-reconciliation"].text() == "true") {
        spec["paused"] = true;
    }
    if (kafka["version"].text().starts_with("3.9")) {
        kafka["version"].take();
    }
    kafka["version"].drop("brokers speak the protocol of Kafka 3.9");
    kafka["metadataVersion"].take();
    kafka["rack"].drop("make a BrokerPool for each zone, with broker.rack in its config");
    source["spec"]["entityOperator"].take();
    source["spec"]["cruiseControl"].drop("the operator rebalances by itself; see Rebalance");
    source["spec"]["kafkaExporter"].drop("brokers serve the lag of groups in /metrics");
    source["spec"]["maintenanceTimeWindows"].drop("certificates are renewed without restarts");
    return cluster;
}

// defaults: the spec that the Kafka gives to all pools.
json import_pool(json pool, const Source& source, const json& defaults) {
    json& spec = pool["spec"];
    spec.update(defaults);
    source["replicas"].move_to(spec, {"replicas"});
    import_storage(source["storage"], true, spec);
    import_pods(source, spec);
    return pool;
}

json import_topic(const Source& source) {
    json topic = member_like(source, "KafkaTopic", cluster_of(source));
    for (const char* field : {"topicName", "partitions", "replicas"}) {
        source["spec"][field].move_to(topic, {"spec", field});
    }
    import_config(source["spec"]["config"], topic["spec"]);
    const Source annotations = source["metadata"]["annotations"];
    if (annotations["strimzi.io/managed"].text() == "false" ||
        annotations["strimzi.io/pause-reconciliation"].text() == "true") {
        topic["spec"]["managementPolicy"] = "Unmanaged";
    }
    return topic;
}

json import_user(const Source& source) {
    json user = member_like(source, "KafkaUser", cluster_of(source));
    json& spec = user["spec"];
    for (const char* field : {"type", "password"}) {
        source["spec"]["authentication"][field].move_to(spec, {"authentication", field});
    }
    const Source authorization = source["spec"]["authorization"];
    authorization["type"].move_to(spec, {"authorization", "type"});
    for (const Source& rule : authorization["acls"].items()) {
        json acl = json::object();
        for (const char* field : {"type", "name", "patternType"}) {
            rule["resource"][field].move_to(acl, {"resource", field});
        }
        if (rule["operation"].exists() && !rule["operations"].exists()) {
            acl["operations"].push_back(rule["operation"].take());
        }
        for (const char* field : {"operations", "host", "type"}) {
            rule[field].move_to(acl, {field});
        }
        spec["authorization"]["acls"].push_back(std::move(acl));
    }
    for (const char* field :
         {"producerByteRate", "consumerByteRate", "requestPercentage", "controllerMutationRate"}) {
        const Source quota = source["spec"]["quotas"][field];
        const double limit = std::strtod(quota.text().c_str(), nullptr);
        if (limit > 0 && limit < 1e18) {
            quota.take();
            spec["quotas"][field] = static_cast<std::int64_t>(std::ceil(limit));
            if (std::ceil(limit) > limit) {
                quota.note("rounded up to a whole number");
            }
        }
    }
    return user;
}

class Import {
 public:
    Import(const std::vector<json>& documents, std::vector<std::string>& notes) {
        for (const json& document : documents) {
            const bool is_list = document.contains("items") && document["items"].is_array();
            for (const json& object : is_list ? document["items"] : json::array({document})) {
                x_objects.push_back(object);
            }
        }
        for (json& object : x_objects) {
            const Source untitled(object, "", notes);
            const Source source(
                object,
                fmt::format("{} {}", untitled["kind"].text(), untitled["metadata"]["name"].text()),
                notes);
            const std::string kind = source["kind"].text();
            const bool is_member =
                kind == "KafkaNodePool" || kind == "KafkaTopic" || kind == "KafkaUser";
            if (!source["apiVersion"].text().starts_with("kafka.strimzi.io/") ||
                !(is_member || kind == "Kafka")) {
                source.note(
                    "left out: it is no Kafka, KafkaNodePool, KafkaTopic or KafkaUser of Strimzi");
            } else if (is_member && cluster_of(source).empty()) {
                source.note("left out: the label strimzi.io/cluster is missing");
            } else {
                x_sources[kind].push_back(source);
            }
        }
    }

    std::vector<json> run() {
        for (const Source& kafka : x_sources["Kafka"]) {
            add_cluster(kafka);
        }
        for (const Source& pool : x_sources["KafkaNodePool"]) {
            add_pool(pool);
        }
        std::ranges::transform(x_sources["KafkaTopic"], std::back_inserter(x_made), import_topic);
        std::ranges::transform(x_sources["KafkaUser"], std::back_inserter(x_made), import_user);
        for (const auto& [kind, sources] : x_sources) {
            for (const Source& source : sources) {
                source["spec"].note_the_rest();
            }
        }
        return std::move(x_made);
    }

 private:
    static std::string key_of(const Source& resource, const std::string& name) {
        return resource["metadata"]["namespace"].text() + "/" + name;
    }

    void add_cluster(const Source& source) {
        const std::string name = source["metadata"]["name"].text();
        std::vector<Source> pools;
        std::ranges::copy_if(x_sources["KafkaNodePool"], std::back_inserter(pools),
                             [&](const Source& pool) {
                                 return key_of(pool, cluster_of(pool)) == key_of(source, name);
                             });
        x_made.push_back(import_ensemble(source, pools));
        x_made.push_back(import_cluster(source));
        const Source kafka = source["spec"]["kafka"];
        json& defaults = x_pool_defaults[key_of(source, name)] = json::object();
        import_pods(kafka, defaults);
        const bool has_pools =
            source["metadata"]["annotations"]["strimzi.io/node-pools"].text() == "enabled";
        if (!has_pools && pools.empty()) {
            json pool = member_like(source, "BrokerPool", name);
            pool["metadata"]["name"] = x_sources["Kafka"].size() == 1 ? "brokers" : name;
            x_made.push_back(import_pool(std::move(pool), kafka, defaults));
        } else if (pools.empty()) {
            source.note("its brokers come from KafkaNodePools; import those in the same call");
        } else {
            // Strimzi ignores them beside pools.
            kafka["replicas"].take();
            kafka["storage"].take();
        }
    }

    void add_pool(const Source& source) {
        if (has_role(source, "broker")) {
            const auto defaults = x_pool_defaults.find(key_of(source, cluster_of(source)));
            x_made.push_back(
                import_pool(member_like(source, "BrokerPool", cluster_of(source)), source["spec"],
                            defaults == x_pool_defaults.end() ? json::object() : defaults->second));
        } else {
            source["spec"]["replicas"].take();
            source.note("it has no brokers; the CoordinatorEnsemble of its Kafka takes its place");
        }
        source["spec"]["roles"].take();
    }

    std::vector<json> x_objects;
    std::map<std::string, std::vector<Source>> x_sources;  // by kind
    std::map<std::string, json> x_pool_defaults;           // by "namespace/cluster"
    std::vector<json> x_made;
};

}  // namespace

std::vector<json> import_resources(const std::vector<json>& documents,
                                   std::vector<std::string>& notes) {
    return Import(documents, notes).run();
}

}  // namespace millrace::kube_operator::strimzi
