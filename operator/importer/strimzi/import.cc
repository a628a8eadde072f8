#include "operator/importer/strimzi/import.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <ranges>

#include "operator/importer/strimzi/cluster.h"
#include "operator/importer/strimzi/link.h"
#include "operator/importer/strimzi/members.h"
#include "operator/importer/strimzi/metadata.h"
#include "operator/importer/strimzi/other_kinds.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;

// A file without a namespace can be applied to any namespace.
bool may_be_same(const std::string& one_namespace, const std::string& other) {
    return one_namespace == other || one_namespace.empty() || other.empty();
}

// The part of the Entity Operator that manages a KafkaTopic or a KafkaUser.
Source manager_of(const Source& member, const Cluster& cluster) {
    const bool is_topic = member["kind"].text() == "KafkaTopic";
    return cluster.kafka["spec"]["entityOperator"][is_topic ? "topicOperator" : "userOperator"];
}

class Import {
 public:
    Import(const std::vector<json>& objects, Options options) : x_options(std::move(options)) {
        x_ledger.takes_over = x_options.takes_over;
        // As with kubectl apply, a resource replaces an earlier one of the same name.
        std::map<std::string, const json*> last;
        for (const json& object : objects) {
            last[identity_of(object)] = &object;
        }
        for (const json& object : objects) {
            const std::string kind = kube::text_at(object, {"kind"});
            const std::string name = kube::text_at(object, {"metadata", "name"});
            const std::string title =
                (kind.empty() ? "document" : kind) + (name.empty() ? "" : " ") + name;
            add(Source(object, title, x_ledger), last[identity_of(object)] == &object);
        }
    }

    Outcome run() {
        Outcome outcome;
        convert_clusters(outcome);
        for (const char* kind : {"KafkaTopic", "KafkaUser"}) {
            for (const Source& source : x_sources[kind]) {
                outcome.resources.push_back(convert_member(source));
            }
        }
        for (const Source& other : x_others) {
            advise_on(other, x_clusters);
        }
        note_the_rest();
        outcome.notes = std::move(x_ledger.notes);
        outcome.errors = std::move(x_ledger.errors);
        outcome.losses = std::move(x_ledger.losses);
        return outcome;
    }

 private:
    static std::string identity_of(const json& object) {
        const std::string version = kube::text_at(object, {"apiVersion"});
        return fmt::format("{} {} {}", version.substr(0, version.find('/')),
                           kube::text_at(object, {"kind"}), kube::name_of(object).to_string());
    }

    void add(const Source& source, bool is_last) {
        const std::string kind = source["kind"].take_text();
        const bool is_member =
            kind == "KafkaNodePool" || kind == "KafkaTopic" || kind == "KafkaUser";
        if (!source["apiVersion"].take_text().starts_with("kafka.strimzi.io/") ||
            !(is_member || kind == "Kafka")) {
            x_others.push_back(source);
        } else if (!is_last) {
            source.drop("a later resource in the input has the same name");
        } else if (is_member && cluster_of(source).empty()) {
            source.drop("add the label strimzi.io/cluster with the name of its Kafka");
        } else if (!is_member && !source["spec"]["kafka"].exists()) {
            source.refuse("spec.kafka is missing; if this is a patch, import the patched resource");
        } else if (name_of(source).empty()) {
            source["metadata"]["name"].refuse("it is missing; give the resource a name");
        } else {
            source["metadata"]["namespace"].take_text();
            x_sources[kind].push_back(source);
        }
    }

    std::string target_namespace(const Source& source) const {
        const std::string own = namespace_of(source);
        return x_options.namespace_name.empty() ? own : x_options.namespace_name;
    }

    // The cluster that a pool, a topic or a user belongs to, or null.
    Cluster* find_cluster(const Source& source, bool is_pool) {
        const std::string own = namespace_of(source);
        Cluster* found = nullptr;
        for (Cluster& cluster : x_clusters) {
            if (cluster.name != cluster_of(source)) {
                continue;
            }
            const std::string home = namespace_of(
                cluster.kafka.exists() ? cluster.kafka : cluster.pools.front().resource);
            const std::string watched =
                is_pool ? "" : manager_of(source, cluster)["watchedNamespace"].text();
            if (own == (watched.empty() ? home : watched)) {
                return &cluster;
            }
            found = found == nullptr && may_be_same(own, home) ? &cluster : found;
        }
        return found;
    }

    void convert_clusters(Outcome& outcome) {
        static const json kAbsent;
        const std::vector<Source>& kafkas = x_sources["Kafka"];
        for (const Source& kafka : kafkas) {
            x_clusters.push_back({kafka, name_of(kafka), target_namespace(kafka)});
            if (const Source place = kafka["metadata"]["namespace"];
                !x_options.namespace_name.empty() && place.text() != x_options.namespace_name) {
                place.note(fmt::format(
                    "became {}; copy the Secrets that the resources name, and mind that a "
                    "podSelector in networkPolicyPeers selects pods in that namespace",
                    x_options.namespace_name));
            }
        }
        for (const Source& pool : x_sources["KafkaNodePool"]) {
            Cluster* cluster = find_cluster(pool, true);
            if (cluster == nullptr) {
                cluster = &x_clusters.emplace_back(Source(kAbsent, pool.title(), x_ledger),
                                                   cluster_of(pool), target_namespace(pool));
            } else if (cluster->namespace_name.empty()) {
                cluster->namespace_name = namespace_of(pool);
            }
            cluster->pools.push_back(read_node_pool(pool));
        }
        for (Cluster& cluster : x_clusters) {
            import_cluster(cluster, kafkas.size() == 1 ? "brokers" : cluster.name,
                           x_options.takes_over, outcome.resources);
            if (auto link = x_options.takes_over ? std::nullopt : propose_link(cluster)) {
                outcome.proposals.push_back(std::move(*link));
            }
            for (const NodePool& pool : cluster.pools) {
                if (pool.has_brokers) {
                    outcome.node_ids[cluster.namespace_name + "/" + pool.name] = pool.ids;
                }
            }
        }
    }

    json convert_member(const Source& source) {
        const std::string kind = source["kind"].text();
        const std::string own = namespace_of(source);
        const Cluster* cluster = find_cluster(source, false);
        json reference = {{"name", cluster_of(source)}};
        std::string place = target_namespace(source);
        if (cluster == nullptr || !cluster->kafka.exists()) {
            note_missing_kafka(source);
        } else if (const Source manager = manager_of(source, *cluster); !manager.exists()) {
            manager.note(fmt::format("it is unset, but {} resources always take effect", kind));
        } else if (own == manager["watchedNamespace"].text() && is_team_namespace(own, *cluster)) {
            place = own;
            if (!cluster->namespace_name.empty()) {
                reference["namespace"] = cluster->namespace_name;
            }
        } else if (!may_be_same(own, manager["watchedNamespace"].text())) {
            source["metadata"]["namespace"].note(
                "Strimzi does not watch this namespace, but here the resource takes effect");
        }
        if (place.empty() && cluster != nullptr) {
            place = cluster->namespace_name;
        }
        json made = resource_like(source, kind, place);
        made["spec"]["clusterRef"] = std::move(reference);
        (kind == "KafkaTopic" ? import_topic : import_user)(source, made["spec"]);
        if (x_options.takes_over && cluster != nullptr) {
            check_member_in_effect(source, cluster->kafka, manager_of(source, *cluster),
                                   made["spec"]);
        }
        return made;
    }

    // One note is enough for all topics and users of one cluster in one namespace.
    void note_missing_kafka(const Source& source) {
        const std::string own = namespace_of(source);
        if (!own.empty() && x_missing_kafkas.insert(own + "/" + cluster_of(source)).second) {
            source["metadata"]["labels"]["strimzi.io/cluster"].note(fmt::format(
                "no Kafka {} in the input watches the namespace {}; if the cluster is in another "
                "namespace, set clusterRef.namespace of each topic and user, and allowedNamespaces "
                "of the cluster",
                cluster_of(source), own));
        }
    }

    // Live resources all have a status and fields that Kubernetes sets, so they share one note.
    void note_the_rest() {
        std::set<std::string> recorded;
        for (const std::vector<Source>& sources : std::views::values(x_sources)) {
            for (const Source& source : sources) {
                json fields = json::object();
                source.move_fields({"status"}, fields);
                source["metadata"].move_fields({"uid", "resourceVersion", "generation", "selfLink",
                                                "creationTimestamp", "managedFields"},
                                               fields);
                for (const auto& [name, value] : fields.items()) {
                    recorded.insert(name == "status" ? name : "metadata." + name);
                }
                source.note_the_rest();
            }
        }
        if (!recorded.empty()) {
            x_ledger.notes.push_back(
                fmt::format("All resources: {}: left out: they describe the old resources",
                            fmt::join(recorded, ", ")));
        }
    }

    Options x_options;
    Ledger x_ledger;
    std::map<std::string, std::vector<Source>> x_sources;  // the resources to convert, by kind
    std::vector<Source> x_others;
    std::vector<Cluster> x_clusters;
    std::set<std::string> x_missing_kafkas;  // "namespace/name"
};

}  // namespace

Outcome import_resources(const std::vector<json>& objects, const Options& options) {
    return Import(objects, options).run();
}

}  // namespace millrace::kube_operator::strimzi
