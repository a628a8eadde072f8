#include "operator/importer/strimzi/take_over.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <set>

#include "operator/api/take_over.h"
#include "operator/importer/conversion/broker_config.h"
#include "operator/importer/strimzi/metadata.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;

// The last Strimzi resource of this kind and name that one of ours may come from, as with kubectl
// apply. Null if there is none.
const json* find_original(const std::vector<json>& objects, std::string_view kind,
                          const kube::ObjectName& name) {
    const json* found = nullptr;
    for (const json& object : objects) {
        const kube::ObjectName own = kube::name_of(object);
        if (kube::text_at(object, {"kind"}) == kind && own.name == name.name &&
            kube::text_at(object, {"apiVersion"}).starts_with("kafka.strimzi.io/") &&
            (own.name_space.empty() || own.name_space == name.name_space)) {
            found = &object;
        }
    }
    return found;
}

// The take-over of one Kafka.
class KafkaTakeOver {
 public:
    KafkaTakeOver(const json& kafka, Outcome& outcome)
        : x_kafka(kafka), x_name(kube::name_of(kafka).name), x_outcome(outcome) {}

    void adapt_ensemble(json& spec) {
        const json& zookeeper = kube::value_at(x_kafka, {"spec", "zookeeper"});
        const std::string state = kube::text_at(x_kafka, {"status", "kafkaMetadataState"});
        const std::string kraft =
            kube::text_at(x_kafka, {"metadata", "annotations", "strimzi.io/kraft"});
        if (zookeeper.is_null() || (!state.empty() && state != "ZooKeeper") ||
            (!kraft.empty() && kraft != "disabled")) {
            refuse("spec.zookeeper",
                   "the cluster uses KRaft or is migrating to it, and only ZooKeeper mode can be "
                   "taken over; import without --take-over and copy the data");
            return;
        }
        const std::int64_t servers = kube::number_at(zookeeper, {"replicas"});
        if (kube::text_at(zookeeper, {"storage", "type"}) != "persistent-claim") {
            refuse_ephemeral("spec.zookeeper.storage");
        } else if (servers < 1 || servers > 7) {
            refuse("spec.zookeeper.replicas", "a take-over needs 1 to 7 servers");
            return;
        }
        for (std::int64_t ordinal = 0; ordinal < std::min<std::int64_t>(servers, 7); ++ordinal) {
            spec["takeOver"]["claims"].push_back(
                {{"name", fmt::format("data-{}-zookeeper-{}", x_name, ordinal)},
                 {"nodeId", ordinal + 1},
                 {"directory", "data"}});
        }
    }

    void adapt_cluster(json& spec) {
        spec["chroot"] = "/";
        // Strimzi is paused in order to stop it.
        spec.erase("paused");
        std::erase_if(x_outcome.notes, [this](const std::string& line) {
            return line.starts_with(fmt::format("Kafka {}: ", x_name)) &&
                   line.contains("pause-reconciliation");
        });
        spec["topics"]["deletionPolicy"] = "Retain";
        note("spec.kafka",
             "topics.deletionPolicy is Retain, so that a hand-back deletes no topic; set it to "
             "Delete once the take-over is final");
        note("spec.kafka",
             fmt::format("the Service {0}-kafka-bootstrap keeps its name, but {0}-kafka-brokers "
                         "and the names of single pods below it end; first move clients that "
                         "bootstrap from them",
                         x_name));
        keep_protocol_version(spec);
        conversion::screen_broker_config(spec, fmt::format("Kafka {}: spec.kafka.config.", x_name),
                                         x_outcome.losses);
        if (has_newer_spec(x_kafka)) {
            x_outcome.losses.push_back(
                {conversion::LossKind::settings,
                 fmt::format(
                     "Kafka {}: status.observedGeneration: the brokers do not run with this "
                     "spec yet; let Strimzi apply it, and then read the resources again",
                     x_name)});
        }
        for (const json& condition : kube::value_at(x_kafka, {"status", "conditions"})) {
            if (kube::text_at(condition, {"reason"}) == "ScaleDownPreventionCheck") {
                refuse_scale_down("status.conditions");
            }
        }
    }

    // The brokers of a pool that is not in the input would be left behind with their records.
    void check_pools(const std::string& name_space) {
        std::set<std::string> pools;
        for (const json& made : x_outcome.resources) {
            if (kube::text_at(made, {"kind"}) == "BrokerPool" &&
                kube::name_of(made).name_space == name_space &&
                kube::text_at(made, {"spec", "clusterRef", "name"}) == x_name) {
                pools.insert(kube::name_of(made).name);
            }
        }
        if (pools.empty()) {
            refuse("spec.kafka", "it has no brokers; add its KafkaNodePools to the input");
        }
        for (const json& pool : kube::value_at(x_kafka, {"status", "kafkaNodePools"})) {
            if (const std::string name = kube::text_at(pool, {"name"}); !pools.contains(name)) {
                refuse("status.kafkaNodePools",
                       fmt::format("the brokers of the pool {} would be left behind; add it to the "
                                   "input",
                                   name));
            }
        }
    }

    // The operator finds a user's password only in a Secret that it has taken over and that has the user's name.
    void adapt_user(const std::string& name, json& spec) {
        const std::string prefix =
            kube::text_at(x_kafka, {"spec", "entityOperator", "userOperator", "secretPrefix"});
        const bool is_of_team = !kube::text_at(spec, {"clusterRef", "namespace"}).empty();
        const std::string type = kube::text_at(spec, {"authentication", "type"});
        if (type == "scram-sha-512" && (is_of_team || !prefix.empty()) &&
            !spec["authentication"].contains("password")) {
            spec["authentication"]["password"]["valueFrom"]["secretKeyRef"] = {
                {"name", prefix + name}, {"key", "password"}};
            x_outcome.notes.push_back(fmt::format(
                "KafkaUser {}: spec.authentication: the password is read from Strimzi's Secret {}{}{}",
                name, prefix, name,
                is_of_team
                    ? "; delete Strimzi's KafkaUser only with --cascade=orphan, which keeps that Secret"
                    : ""));
        } else if (type == "tls" && is_of_team && prefix.empty()) {
            x_outcome.notes.push_back(fmt::format(
                "KafkaUser {0}: spec.authentication: the Secret {0} is not taken over; delete it after the take-over, and the operator issues a new certificate",
                name));
        }
    }

    // node_pool: the KafkaNodePool of the brokers; null if the Kafka itself describes them.
    void adapt_pool(const json* node_pool, const std::vector<std::int64_t>& ids, json& spec) {
        const json& storage = node_pool == nullptr
                                  ? kube::value_at(x_kafka, {"spec", "kafka", "storage"})
                                  : kube::value_at(*node_pool, {"spec", "storage"});
        const std::string pool = node_pool == nullptr ? "kafka" : kube::name_of(*node_pool).name;
        const bool is_jbod = kube::text_at(storage, {"type"}) == "jbod";
        const json volumes =
            is_jbod ? kube::value_at(storage, {"volumes"}) : json::array({storage});
        const auto is_claim = [](const json& volume) {
            return kube::text_at(volume, {"type"}) == "persistent-claim";
        };
        if (volumes.empty() || !std::all_of(volumes.begin(), volumes.end(), is_claim)) {
            refuse_ephemeral("the storage of the pool " + pool);
            return;
        }
        const json& running = node_pool == nullptr
                                  ? kube::value_at(x_kafka, {"status", "registeredNodeIds"})
                                  : kube::value_at(*node_pool, {"status", "nodeIds"});
        if (running.size() > ids.size()) {
            refuse_scale_down("the replicas of the pool " + pool);
        }
        for (const std::int64_t id : ids) {
            std::int64_t position = 0;
            for (const json& volume : volumes) {
                json& claim = spec["takeOver"]["claims"].emplace_back();
                const std::string prefix =
                    is_jbod ? fmt::format("data-{}", kube::number_at(volume, {"id"})) : "data";
                claim["name"] = fmt::format("{}-{}-{}-{}", prefix, x_name, pool, id);
                claim["nodeId"] = id;
                claim["directory"] = fmt::format("kafka-log{}", id);
                if (position > 0) {
                    claim["volume"] = position;
                }
                ++position;
            }
        }
    }

 private:
    // Strimzi sets the protocol version to that of the release unless config has one.
    void keep_protocol_version(json& spec) {
        const std::string key = "inter.broker.protocol.version";
        std::string version;
        for (const json* given : {&kube::value_at(x_kafka, {"spec", "kafka", "config", key}),
                                  &kube::value_at(x_kafka, {"spec", "kafka", "version"}),
                                  &kube::value_at(x_kafka, {"status", "kafkaVersion"})}) {
            if (version.empty() && !given->is_null()) {
                version = given->is_string() ? given->get<std::string>() : kube::to_text(*given);
            }
        }
        const api::ProtocolVersion protocol = api::protocol_to_keep(version);
        if (!protocol.obstacle.empty()) {
            refuse("spec.kafka.version", protocol.obstacle);
        } else if (protocol.version.empty()) {
            note("spec.kafka.version",
                 fmt::format("it is unknown; set {} in config to the version that runs", key));
        } else if (kube::value_at(spec, {"config", key}).is_null()) {
            spec["config"][key] = protocol.version;
            note("spec.kafka.version",
                 fmt::format("{} is set to {}, so that the cluster can be handed back", key,
                             protocol.version));
        }
    }

    void note(std::string_view path, std::string_view what) {
        x_outcome.notes.push_back(fmt::format("Kafka {}: {}: {}", x_name, path, what));
    }

    void refuse(std::string_view path, std::string_view why) {
        x_outcome.errors.push_back(fmt::format("Kafka {}: {}: {}", x_name, path, why));
    }

    // Strimzi keeps a broker that has partitions, whatever `replicas` says.
    void refuse_scale_down(std::string_view path) {
        refuse(
            path,
            "Strimzi runs more brokers than replicas asks for, and their data would be left behind; finish the scale-down or raise replicas, and then read the resources again");
    }

    void refuse_ephemeral(std::string_view path) {
        refuse(path,
               "ephemeral data ends with its pod and cannot be taken over; import without "
               "--take-over and copy the data");
    }

    const json& x_kafka;
    std::string x_name;
    Outcome& x_outcome;
};

void adapt_user(const std::vector<json>& objects, json& made, Outcome& outcome) {
    const kube::ObjectName name = kube::name_of(made);
    const std::string home = kube::text_at(made, {"spec", "clusterRef", "namespace"});
    if (const json* kafka = find_original(objects, "Kafka",
                                          {home.empty() ? name.name_space : home,
                                           kube::text_at(made, {"spec", "clusterRef", "name"})})) {
        KafkaTakeOver(*kafka, outcome).adapt_user(name.name, made["spec"]);
    }
}

}  // namespace

void add_take_over(const std::vector<json>& objects, Outcome& outcome) {
    for (json& made : outcome.resources) {
        const std::string kind = kube::text_at(made, {"kind"});
        const kube::ObjectName name = kube::name_of(made);
        if (kind == "KafkaUser") {
            adapt_user(objects, made, outcome);
        }
        if (kind == "KafkaTopic" || kind == "KafkaUser") {
            continue;
        }
        const std::string cluster =
            kind == "BrokerPool" ? kube::text_at(made, {"spec", "clusterRef", "name"}) : name.name;
        const json* kafka = find_original(objects, "Kafka", {name.name_space, cluster});
        if (kafka == nullptr) {
            outcome.errors.push_back(
                fmt::format("{} {}: a take-over needs the Kafka {} in the input, and stays in the "
                            "namespace of its claims",
                            kind, name.name, cluster));
            continue;
        }
        KafkaTakeOver take_over(*kafka, outcome);
        if (kind == "CoordinatorEnsemble") {
            take_over.adapt_ensemble(made["spec"]);
        } else if (kind == "KafkaCluster") {
            take_over.adapt_cluster(made["spec"]);
            take_over.check_pools(name.name_space);
        } else {
            const json* pool = find_original(objects, "KafkaNodePool", name);
            const bool is_own =
                pool != nullptr &&
                kube::text_at(*pool, {"metadata", "labels", "strimzi.io/cluster"}) == cluster;
            take_over.adapt_pool(is_own ? pool : nullptr,
                                 outcome.node_ids[name.name_space + "/" + name.name], made["spec"]);
        }
    }
}

}  // namespace millrace::kube_operator::strimzi
