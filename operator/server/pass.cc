#include "operator/server/pass.h"

#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"
#include "operator/pki/cluster_certificates.h"
#include "operator/reconcile/cluster/listeners.h"
#include "operator/reconcile/cluster/state_owner.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/state/network_reader.h"
#include "operator/state/origin_reader.h"
#include "operator/state/resource_types.h"

namespace millrace::kube_operator::server {

using nlohmann::json;

std::shared_ptr<TopicLink> link_to(World& world, const api::KafkaCluster& cluster) {
    const kube::ObjectName name{cluster.metadata.namespace_name, cluster.metadata.name};
    std::vector<reconcile::PodView> pods = world.caches.pods(name, resources::Role::broker);
    std::erase_if(pods, [](const reconcile::PodView& pod) {
        return !reconcile::serves(pod) || pod.ip.empty() || pod.ports.empty();
    });
    if (pods.empty()) {
        return nullptr;
    }
    // What one broker uses, all of them offer.
    const resources::Port port = pods.front().ports.front();
    const bool is_tls = port.name == reconcile::kInterTls;
    std::vector<runtime::Endpoint> endpoints;
    for (const reconcile::PodView& pod : pods) {
        const resources::Node node{.id = pod.node_id,
                                   .namespace_name = name.name_space,
                                   .cluster = name.name,
                                   .pool = pod.pool};
        // Certificates hold the names of pods, and their addresses only in the local mode.
        endpoints.push_back({is_tls && !world.pod_address ? resources::node_host(node) : pod.ip,
                             static_cast<std::uint16_t>(port.number)});
    }
    const auto credentials = is_tls
                                 ? operator_credentials(world.caches, name, resources::Role::broker)
                                 : LinkCredentials();
    return credentials ? world.links.find(name, endpoints, *credentials) : nullptr;
}

std::optional<zk::ConnectString> coordinators_of(const World& world,
                                                 const api::KafkaCluster& cluster) {
    const std::string& name_space = cluster.metadata.namespace_name;
    Result<zk::ConnectString> named = zk::ConnectString::parse(cluster.spec.connect);
    zk::ConnectString found = named ? std::move(*named) : zk::ConnectString();
    if (world.addressing == reconcile::Addressing::dns) {
        for (runtime::Endpoint& server : found.servers) {
            server.host = reconcile::qualified_host(server.host, name_space);
        }
    }
    for (const reconcile::PodView& pod :
         world.caches.pods({name_space, cluster.spec.ensemble}, resources::Role::coordinator)) {
        if (reconcile::has_ready_server(pod) && !pod.ip.empty()) {
            found.servers.push_back({pod.ip, resources::kClientPort});
        }
    }
    const std::string chroot = reconcile::chroot_of(cluster);
    found.chroot = chroot == "/" ? "" : chroot;
    return found.servers.empty() ? std::nullopt : std::optional(std::move(found));
}

void set_finalizer(World& world, std::string_view kind, const api::Metadata& resource,
                   Finalizer finalizer, Applier::Done then) {
    std::vector<std::string> finalizers = resource.finalizers;
    std::erase(finalizers, finalizer.name);
    if (finalizer.present) {
        finalizers.emplace_back(finalizer.name);
    }
    // The version guards what others may have changed in the list.
    const json patch = {
        {"metadata",
         {{"resourceVersion", resource.resource_version}, {"finalizers", std::move(finalizers)}}}};
    world.client.merge_patch(
        type_of(kind), {resource.namespace_name, resource.name},
        std::make_shared<const json>(patch), kube::Subresource::none,
        [then = std::move(then)](const Result<kube::JsonPtr>& patched) mutable {
            then(patched || patched.error().code == Errc::not_found ? Status()
                                                                    : fail(patched.error()));
        });
}

std::vector<api::ClusterNode> nodes_of(const Caches& caches, const kube::ObjectName& cluster,
                                       resources::Role role) {
    auto nodes = read_resources<api::ClusterNode>(caches.referring("ClusterNode", cluster));
    std::erase_if(nodes, [role](const auto& node) { return node.spec.role != name_of(role); });
    return nodes;
}

std::vector<api::ClusterLink> declared_links(const Caches& caches,
                                             const kube::ObjectName& cluster) {
    return read_resources<api::ClusterLink>(caches.referring("ClusterLink", cluster));
}

std::vector<api::Rebalance> own_rebalances(const Caches& caches, const api::Metadata& owner) {
    std::vector<kube::JsonPtr> own = caches.all("Rebalance", owner.namespace_name);
    std::erase_if(own, [&owner](const kube::JsonPtr& object) {
        return kube::text_at(controller_of(*object), {"uid"}) != owner.uid;
    });
    return read_resources<api::Rebalance>(own);
}

namespace {

std::map<std::string, reconcile::ClaimView> claims_of(const Caches& caches,
                                                      const kube::ObjectName& cluster,
                                                      resources::Role role) {
    std::map<std::string, reconcile::ClaimView> claims;
    for (const kube::JsonPtr& object :
         caches.all("PersistentVolumeClaim", cluster.name_space, cluster.name)) {
        const json& labels = kube::value_at(*object, {"metadata", "labels"});
        const bool is_own = kube::text_at(labels, {resources::kLabelRole}) == name_of(role);
        const bool goes = !kube::text_at(*object, {"metadata", "deletionTimestamp"}).empty() ||
                          caches.is_left_behind(*object);
        if (is_own && !goes) {
            claims[kube::name_of(*object).name] = read_claim(*object);
        }
    }
    std::map<std::pair<std::string, std::int64_t>, std::int64_t> latest;  // by pool and node
    for (const auto& [name, claim] : claims) {
        std::int64_t& generation = latest[{claim.pool, claim.node_id}];
        generation = std::max(generation, claim.generation);
    }
    std::erase_if(claims, [&latest](const auto& entry) {
        const reconcile::ClaimView& claim = entry.second;
        return claim.generation < latest.at({claim.pool, claim.node_id});
    });
    return claims;
}

}  // namespace

reconcile::NodeKnowledge knowledge_of(const Caches& caches, const kube::ObjectName& cluster,
                                      resources::Role role, std::string_view file) {
    reconcile::NodeKnowledge known;
    for (const kube::JsonPtr& object : caches.all("ClusterNode", cluster.name_space)) {
        const std::string name = kube::name_of(*object).name;
        const bool is_own =
            kube::text_at(*object, {"spec", "clusterRef", "name"}) == cluster.name &&
            kube::text_at(*object, {"spec", "role"}) == name_of(role);
        if (!is_own) {
            known.foreign_nodes.insert(name);
            continue;
        }
        const kube::JsonPtr map = caches.find("ConfigMap", {cluster.name_space, name + "-config"});
        if (map && !caches.is_left_behind(*map)) {
            std::string& text = known.stored_settings[name] = kube::text_at(*map, {"data", file});
            if (text.ends_with(resources::kRetentionHoldLine)) {
                text.resize(text.size() - resources::kRetentionHoldLine.size());
            }
        }
    }
    known.claims = claims_of(caches, cluster, role);
    known.origins.unowned = unowned_objects(caches, cluster, role);
    known.network = network_objects(caches, cluster, role);
    return known;
}

void ask_nodes(World& world, const kube::ObjectName& cluster, resources::Role role,
               std::vector<reconcile::PodView>& pods, reconcile::NodeKnowledge& known,
               NodeProbe::Done then) {
    std::vector<NodeProbe::Question> questions;
    for (const reconcile::PodView& pod : pods) {
        if (pod.phase == "Running" && !pod.ip.empty() && !pod.deleting) {
            questions.push_back(status_question(world.caches, cluster.name_space, pod));
        }
    }
    auto take = [&world, cluster, role, &pods, &known, questions,
                 then = std::move(then)](NodeProbe::Answers answers) mutable {
        world.idle.note_answers(
            {role == resources::Role::broker ? Subject::cluster : Subject::ensemble, cluster},
            questions, answers);
        look_again(world.caches, cluster, role, pods, known, answers);
        world.machines.describe(pods, known.claims);
        then(std::move(answers));
    };
    world.machines.read(pods, known.claims, [&world, questions, take = std::move(take)]() mutable {
        world.probe.ask(questions, std::move(take));
    });
}

void look_again(const Caches& caches, const kube::ObjectName& cluster, resources::Role role,
                std::vector<reconcile::PodView>& pods, reconcile::NodeKnowledge& known,
                NodeProbe::Answers& answers) {
    std::vector<reconcile::PodView> now = caches.pods(cluster, role);
    for (const reconcile::PodView& asked : pods) {
        const bool is_same = std::ranges::any_of(now, [&](const reconcile::PodView& pod) {
            return pod.uid == asked.uid && pod.restarts == asked.restarts;
        });
        if (!is_same) {
            answers.erase(asked.ip);
        }
    }
    pods = std::move(now);
    known.claims = claims_of(caches, cluster, role);
}

std::string budget_blocker(const Caches& caches, const kube::ObjectName& cluster,
                           resources::Role role) {
    for (const kube::JsonPtr& object :
         caches.all("PodDisruptionBudget", cluster.name_space, cluster.name)) {
        const json& labels = kube::value_at(*object, {"metadata", "labels"});
        const json& allowed = kube::value_at(*object, {"status", "disruptionsAllowed"});
        const bool concerned = kube::text_at(labels, {resources::kLabelRole}) == name_of(role);
        if (concerned && allowed == json(0)) {
            return fmt::format("PodDisruptionBudget {} to allow a disruption",
                               kube::name_of(*object).name);
        }
    }
    return "";
}

void add_node_statuses(const Caches& caches, const std::string& name_space,
                       const NodeStatuses& nodes, std::vector<Applier::StatusWrite>& writes) {
    for (const auto& [node, status] : nodes) {
        add_status_write<api::ClusterNode>(caches, "ClusterNode", {name_space, node}, status,
                                           writes);
    }
}

void record_event(World& world, const nlohmann::json& about,
                  const std::optional<reconcile::Announce>& event) {
    if (event) {
        world.events.record(
            about, event->warning ? kube::EventSeverity::warning : kube::EventSeverity::normal,
            event->reason, event->message);
    }
}

bool is_replaced(const Caches& caches, const nlohmann::json& resource) {
    const kube::JsonPtr present =
        caches.find(kube::text_at(resource, {"kind"}), kube::name_of(resource));
    return present && kube::value_at(*present, {"metadata", "uid"}) !=
                          kube::value_at(resource, {"metadata", "uid"});
}

void finish_pass(World& world, Finish finish, PassDone done) {
    using Refusals = std::vector<reconcile::Refusal>;
    auto performed = [&world, about = finish.about, report = std::move(finish.report),
                      again = finish.again,
                      done = std::move(done)](const Result<Refusals>& ended) mutable {
        // A call that hangs, as where a webhook does, must not keep back what was found out: the API answers others.
        const bool hangs = !ended && ended.error().code == Errc::timed_out;
        if ((!ended && !hangs) || is_replaced(world.caches, *about)) {
            done({ended ? Status() : fail(ended.error()), {}});
            return;
        }
        const Refusals refusals =
            ended ? *ended : Refusals{{"", "NoAnswer", ended.error().message}};
        const Duration pause = refusals.empty() ? again : std::max(again, reconcile::kWhileSettled);
        world.applier.write_statuses(
            report(refusals), [pause, failure = ended ? Status() : fail(ended.error()),
                               done = std::move(done)](Status written) mutable {
                done({failure ? std::move(written) : std::move(failure), pause});
            });
    };
    world.applier.perform(std::move(finish.about), std::move(finish.actions), std::move(performed));
}

}  // namespace millrace::kube_operator::server
