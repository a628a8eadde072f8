#include "operator/pki/node_keys.h"

#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"
#include "operator/pki/node_stores.h"
#include "operator/reconcile/cluster/listeners.h"

namespace millrace::kube_operator::server {
namespace {

using resources::Role;

// The Secrets of the nodes of a role, by name.
Secrets node_secrets(const Caches& caches, const kube::ObjectName& cluster, Role role) {
    Secrets secrets;
    for (const kube::JsonPtr& object : caches.all("Secret", cluster.name_space, cluster.name)) {
        const nlohmann::json& labels = kube::value_at(*object, {"metadata", "labels"});
        if (kube::text_at(labels, {resources::kLabelRole}) == name_of(role) &&
            labels.contains(resources::kLabelNodeId)) {
            secrets[kube::name_of(*object).name] = read_secret(*object);
        }
    }
    return secrets;
}

std::set<api::KeyAlgorithm> algorithms_in(const Secrets& secrets) {
    std::set<api::KeyAlgorithm> algorithms;
    for (const auto& [name, secret] : secrets) {
        if (const auto found = key_algorithm_of(secret.entry(reconcile::kKeyStoreEntry))) {
            algorithms.insert(*found);
        }
    }
    return algorithms;
}

// A node's ConfigMap keeps its file until the pod is replaced.
void add_running_file(const Caches& caches, const kube::ObjectName& pod, std::string_view file,
                      reconcile::SettingsFiles& files) {
    if (const auto map = caches.find("ConfigMap", {pod.name_space, pod.name + "-config"})) {
        files[pod.name] = kube::text_at(*map, {"data", file});
    }
}

void decide_keys(PkiContext& context, const kube::ObjectName& cluster, reconcile::KeyInput input,
                 KeysChecked then) {
    for (const reconcile::PodView& pod : context.caches.pods(cluster, input.role)) {
        add_running_file(context.caches, {cluster.name_space, pod.name},
                         input.role == Role::broker ? "server.properties" : "zoo.cfg",
                         input.running);
    }
    Secrets secrets = node_secrets(context.caches, cluster, input.role);
    input.issued = algorithms_in(secrets);
    reconcile::KeyPlan plan = reconcile::plan_keys(input);
    NodeKeys keys{plan.algorithm, std::move(plan.refused), ""};
    if (plan.holds_roll && input.issued != std::set{input.wanted}) {
        keys.awaited = fmt::format("the nodes to get {} keys", api::name_of(input.wanted));
    }
    if (!plan.holds_roll || !keys.awaited.empty()) {
        then(std::move(keys));
        return;
    }
    auto compare = [&caches = context.caches, cluster, keys = std::move(keys),
                    secrets = std::move(secrets),
                    then = std::move(then)](std::vector<NodeStores> nodes) mutable {
        // The brokers of an ensemble are asked too, but their keys do not matter to it.
        std::erase_if(nodes, [&secrets](const NodeStores& node) {
            return !secrets.contains(node.pod + "-tls");
        });
        // A broker has a second key store of the same name, with which it calls its ensemble.
        for (const NodeStores& node : nodes) {
            for (const std::string& name : node.secrets) {
                const kube::JsonPtr object = caches.find("Secret", {cluster.name_space, name});
                if (object && !secrets.contains(name)) {
                    secrets[name] = read_secret(*object);
                }
            }
        }
        keys.awaited = awaited_nodes(nodes, secrets, reconcile::kKeyStoreEntry);
        then(std::move(keys));
    };
    ask_for_stores(context, cluster, input.role, std::move(compare));
}

}  // namespace

void check_keys(PkiContext& context, const reconcile::ClusterInput& input,
                const ClusterCertificates& certificates, KeysChecked then) {
    const api::KafkaCluster& cluster = input.cluster;
    const std::string& name_space = cluster.metadata.namespace_name;
    reconcile::KeyInput keys{.wanted = cluster.spec.security.terms.key_algorithm()};
    for (const api::BrokerPool& pool : input.pools) {
        keys.settings[pool.metadata.name] = reconcile::settings_text(input, pool);
    }
    for (const api::ListenerSpec& listener : cluster.spec.listeners) {
        const auto store = certificates.for_all_nodes.find(listener.name + ".pem");
        if (store == certificates.for_all_nodes.end()) {
            continue;
        }
        if (const auto algorithm = key_algorithm_of(store->second)) {
            keys.listener_keys[listener.name] = *algorithm;
        }
    }
    if (input.ensemble) {
        keys.ensemble_keys = algorithms_in(
            node_secrets(context.caches, {name_space, cluster.spec.ensemble}, Role::coordinator));
    }
    decide_keys(context, {name_space, cluster.metadata.name}, std::move(keys), std::move(then));
}

void check_keys(PkiContext& context, const reconcile::EnsembleInput& input, KeysChecked then) {
    const api::Metadata& metadata = input.ensemble.metadata;
    const kube::ObjectName name{metadata.namespace_name, metadata.name};
    reconcile::KeyInput keys{.role = Role::coordinator,
                             .wanted = input.ensemble.spec.terms.key_algorithm(),
                             .settings = {{"", reconcile::settings_text(input)}}};
    for (const kube::JsonPtr& cluster : context.caches.referring("KafkaCluster", name)) {
        for (const auto& pod : context.caches.pods(kube::name_of(*cluster), Role::broker)) {
            if (pod.has_coordinator_secret) {
                add_running_file(context.caches, {name.name_space, pod.name}, "server.properties",
                                 keys.brokers);
            }
        }
    }
    decide_keys(context, name, std::move(keys), std::move(then));
}

}  // namespace millrace::kube_operator::server
