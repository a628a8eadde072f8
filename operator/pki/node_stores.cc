#include "operator/pki/node_stores.h"

#include <nlohmann/json.hpp>

#include "lib/base/bytes.h"
#include "lib/base/collections.h"
#include "lib/sasl/crypto.h"
#include "operator/kube/json_text.h"
#include "operator/pki/cluster_certificates.h"

namespace millrace::kube_operator::server {
namespace {

using reconcile::PodView;
using resources::Role;

std::vector<PodView> running_pods(const Caches& caches, const kube::ObjectName& cluster,
                                  Role role) {
    std::vector<PodView> pods = caches.pods(cluster, role);
    for (const kube::JsonPtr& user : caches.referring("KafkaCluster", cluster)) {
        if (role == Role::coordinator) {
            std::ranges::copy_if(caches.pods(kube::name_of(*user), Role::broker),
                                 std::back_inserter(pods), &PodView::has_coordinator_secret);
        }
    }
    // A program that is not running has loaded nothing, and reads its files when it starts.
    std::erase_if(pods, [](const PodView& pod) {
        return pod.phase != "Running" || pod.ip.empty() || pod.waiting_reason == "CrashLoopBackOff";
    });
    return pods;
}

std::set<std::string> mounted_secrets(const kube::JsonPtr& pod) {
    std::set<std::string> names;
    if (pod) {
        for (const nlohmann::json& volume : kube::value_at(*pod, {"spec", "volumes"})) {
            names.insert(kube::text_at(volume, {"secret", "secretName"}));
        }
    }
    return names;
}

NodeStores stores_of(const PodView& pod, const NodeProbe::Answers& answers) {
    constexpr int kBrokerRunning = 3;
    const auto answer = answers.find(pod.ip);
    NodeStores node{.pod = pod.name, .has_answered = answer != answers.end()};
    if (!node.has_answered) {
        return node;
    }
    if (!kube::value_at(*answer->second, {"stores"}).is_object()) {
        // Only a broker that is starting has none to tell yet.
        node.has_older_image = pod.role != Role::broker ||
                               kube::value_at(*answer->second, {"brokerState"}) == kBrokerRunning;
        return node;
    }
    node.digests.emplace();
    for (const auto& [path, digests] : kube::value_at(*answer->second, {"stores"}).items()) {
        for (const nlohmann::json& digest : digests) {
            node.digests->emplace(path.substr(path.rfind('/') + 1), kube::text_at(digest, {}));
        }
    }
    return node;
}

// Empty: nothing.
std::string awaited_of(const NodeStores& node, const Secrets& secrets, std::string_view entry) {
    if (!node.has_answered) {
        return node.pod + " to answer on its admin port";
    }
    if (!node.digests) {
        return node.has_older_image
                   ? ""
                   : node.pod + " to tell which stores it has loaded: it is starting";
    }
    // A broker has a key store of the same name from each of its two Secrets.
    std::set<std::string> present;
    for (const std::string& name : node.secrets) {
        if (const auto found = secrets.find(name); found != secrets.end()) {
            present.insert(
                to_hex(as_bytes(sasl::digest(sasl::Hash::sha256, found->second.entry(entry)))));
        }
    }
    const bool is_behind = std::ranges::any_of(*node.digests, [&](const auto& loaded) {
        return loaded.first == entry && !present.contains(loaded.second);
    });
    return is_behind ? fmt::format(
                           "{} to load the new {}; if that takes more than a few minutes, "
                           "look at its kubelet and its log, or delete the pod",
                           node.pod, entry)
                     : "";
}

}  // namespace

void ask_for_stores(PkiContext& context, const kube::ObjectName& cluster, Role role,
                    std::move_only_function<void(std::vector<NodeStores>)> then) {
    std::vector<PodView> pods = running_pods(context.caches, cluster, role);
    const auto questions = to_vector<NodeProbe::Question>(pods, [&](const PodView& pod) {
        return status_question(context.caches, cluster.name_space, pod);
    });
    context.probe.ask(
        questions, [&context, cluster, pods = std::move(pods),
                    then = std::move(then)](const NodeProbe::Answers& answers) mutable {
            std::vector<NodeStores> nodes;
            nodes.reserve(pods.size());
            for (const PodView& pod : pods) {
                nodes.push_back(stores_of(pod, answers));
                nodes.back().secrets =
                    mounted_secrets(context.caches.find("Pod", {cluster.name_space, pod.name}));
            }
            then(std::move(nodes));
        });
}

std::string awaited_nodes(const std::vector<NodeStores>& nodes, const Secrets& secrets,
                          std::string_view entry) {
    std::vector<std::string> awaited;
    for (const NodeStores& node : nodes) {
        if (std::string one = awaited_of(node, secrets, entry); !one.empty()) {
            awaited.push_back(std::move(one));
        }
    }
    if (awaited.size() <= 1) {
        return awaited.empty() ? "" : awaited.front();
    }
    return fmt::format("{} nodes, among them {}", awaited.size(), awaited.front());
}

}  // namespace millrace::kube_operator::server
