#include "operator/reconcile/nodes/take_over.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/resources/existing_claims.h"

namespace millrace::kube_operator::reconcile {
namespace {

using api::ExistingClaim;
using resources::Node;
using resources::Role;

bool is_claim_for(const ClaimView& claim, const std::string& pool, const ExistingClaim& listed) {
    return claim.pool == pool && claim.node_id == listed.node_id &&
           claim.volume_id == listed.volume_id;
}

// The volumes of each node in a list. A volume that is listed twice occurs twice.
using ListedVolumes = std::map<std::int64_t, std::multiset<std::int64_t>>;

ListedVolumes listed_volumes(const std::vector<ExistingClaim>& claims) {
    ListedVolumes nodes;
    for (const ExistingClaim& claim : claims) {
        nodes[claim.node_id].insert(claim.volume_id);
    }
    return nodes;
}

// A node that started without one of its volumes would have lost what is on it.
std::string volumes_mistake(const ListedVolumes& nodes, const std::multiset<std::int64_t>& wanted) {
    for (const auto& [id, volumes] : nodes) {
        if (volumes != wanted) {
            return fmt::format(
                "takeOver.claims has the volumes [{}] for nodeId {}; list one claim for each of "
                "the volumes [{}]",
                fmt::join(volumes, ", "), id, fmt::join(wanted, ", "));
        }
    }
    return "";
}

std::string ensemble_mistake(const EnsembleInput& input) {
    const api::CoordinatorEnsembleSpec& spec = input.ensemble.spec;
    const ListedVolumes nodes = listed_volumes(spec.take_over);
    const auto& claims = input.known.claims;
    const bool has_begun = std::ranges::any_of(
        claims, [](const auto& claim) { return !claim.second.taken_over_at.empty(); });
    if (!has_begun && !claims.empty()) {
        return fmt::format(
            "the ensemble has data of its own in claim {}; remove spec.takeOver, or take over "
            "with an ensemble of another name",
            claims.begin()->first);
    }
    // A minority of the servers may lack committed transactions.
    if (!has_begun && (std::ssize(nodes) | 1) != spec.members) {
        return fmt::format(
            "takeOver.claims lists {} servers, but spec.members is {}; list all servers, and "
            "change their number after the take-over",
            nodes.size(), spec.members);
    }
    const bool has_logs = std::ranges::count(spec.take_over, 1, &ExistingClaim::volume_id) > 0;
    return volumes_mistake(
        nodes, has_logs ? std::multiset<std::int64_t>{0, 1} : std::multiset<std::int64_t>{0});
}

std::string pool_mistake(const ClusterInput& input, const api::BrokerPool& pool) {
    ListedVolumes nodes = listed_volumes(pool.spec.take_over);
    const bool has_brokers = std::ranges::any_of(input.nodes, [&pool](const auto& record) {
        return record.spec.pool == pool.metadata.name;
    });
    if (!has_brokers && std::ssize(nodes) > pool.spec.replicas) {
        return fmt::format(
            "takeOver.claims lists {} brokers, but spec.replicas is {}; lower it after the "
            "take-over",
            nodes.size(), pool.spec.replicas);
    }
    std::multiset<std::int64_t> volumes{0};
    for (const api::Volume& volume : pool.spec.volumes) {
        volumes.insert(volume.id);
    }
    // Volumes may have been added and removed since the take-over.
    return has_brokers ? "" : volumes_mistake(nodes, volumes);
}

bool needs_pod_on_existing_claim(const NodeKnowledge& known, const std::vector<PodView>& pods,
                                 const std::vector<api::ClusterNode>& records) {
    return std::ranges::any_of(known.claims, [&](const auto& entry) {
        const std::int64_t id = entry.second.node_id;
        const auto is_wanted = [id](const api::ClusterNode& record) {
            return record.spec.node_id == id && record.status.phase != "Left";
        };
        return !entry.second.taken_over_at.empty() &&
               std::ranges::count(pods, id, &PodView::node_id) == 0 &&
               (records.empty() || std::ranges::any_of(records, is_wanted));
    });
}

std::string title_of(const ListedClaim& listed) {
    return fmt::format("{}claim {} in takeOver.claims",
                       listed.pool.empty() ? "" : "pool " + listed.pool + ": ", listed.name);
}

api::Condition claim_in_use(const std::string& claim, const std::string& pod) {
    return not_ready("ClaimInUse",
                     fmt::format("pod {} still uses claim {}; stop the pod, and its StatefulSet "
                                 "or StrimziPodSet",
                                 pod, claim));
}

// Why the node cannot have this claim beside those that it has or is to get.
std::optional<api::Condition> node_conflict(const TakeOverRequest& request,
                                            const NodeKnowledge& known, const ListedClaim& listed) {
    for (const auto& [name, claim] : known.claims) {
        const bool is_compatible = claim.pool == listed.pool && !claim.taken_over_at.empty() &&
                                   claim.volume_id != listed.volume_id;
        if (claim.node_id == listed.node_id && !is_compatible) {
            return not_ready(
                "ClaimTaken",
                fmt::format("{} is for nodeId {}, which has claim {} already; remove the entry, or "
                            "remove the label {} from that claim",
                            title_of(listed), listed.node_id, name, resources::kLabelCluster));
        }
    }
    for (const ListedClaim& other : request.claims) {
        const bool is_same_node = other.node_id == listed.node_id;
        if (&other != &listed && (other.name == listed.name ||
                                  (is_same_node && (other.pool != listed.pool ||
                                                    other.volume_id == listed.volume_id)))) {
            return not_ready("TakeOverInvalid",
                             fmt::format("{} has the name or the nodeId of {}; correct one of them",
                                         title_of(listed), title_of(other)));
        }
    }
    return std::nullopt;
}

// Why a listed claim that is not among the known ones cannot be taken over.
std::optional<api::Condition> claim_obstacle(const TakeOverRequest& request,
                                             const NamespaceView& found,
                                             const ListedClaim& listed) {
    const auto entry = found.claims.find(listed.name);
    if (entry == found.claims.end() || entry->second.is_deleting || !entry->second.has_volume) {
        const std::string_view state = entry == found.claims.end() ? "does not exist"
                                       : entry->second.is_deleting ? "is being deleted"
                                                                   : "has no volume";
        return not_ready("ClaimMissing",
                         fmt::format("{} {}; correct the name or restore the claim. If its data "
                                     "is lost for good, remove the entry",
                                     title_of(listed), state));
    }
    const FoundClaim& claim = entry->second;
    const bool is_ours = claim.cluster == request.cluster && claim.role == name_of(request.role) &&
                         is_claim_for(claim.view, listed.pool, listed);
    if (!claim.cluster.empty() && !is_ours) {
        return not_ready("ClaimTaken",
                         fmt::format("{} belongs to {} {} of {}; correct the entry, or remove the "
                                     "label {} from the claim",
                                     title_of(listed), claim.role, claim.view.node_id,
                                     claim.cluster, resources::kLabelCluster));
    }
    const auto writer = found.writers.find(listed.name);
    return writer == found.writers.end() ? std::nullopt
                                         : std::optional(claim_in_use(listed.name, writer->second));
}

Adoption adoption_of(const TakeOverRequest& request, const ListedClaim& listed,
                     const FoundClaim& claim, WallTime now) {
    Adoption adoption{listed.name,
                      claim.resource_version,
                      {{std::string(resources::kLabelManagedBy), "millrace-operator"},
                       {std::string(resources::kLabelCluster), request.cluster},
                       {std::string(resources::kLabelRole), std::string(name_of(request.role))},
                       {std::string(resources::kLabelNodeId), std::to_string(listed.node_id)},
                       {std::string(resources::kLabelVolume), std::to_string(listed.volume_id)}},
                      {{std::string(api::kAnnotationTakenOver), to_iso8601(now)},
                       {std::string(api::kAnnotationDirectory), listed.directory}}};
    if (request.role == Role::broker) {
        adoption.labels[std::string(resources::kLabelPool)] = listed.pool;
        return adoption;
    }
    // With these marks the ensemble begins with the listed members, and never starts an empty tree.
    const auto members = to_set<std::int64_t>(request.claims, &ListedClaim::node_id);
    adoption.annotations[std::string(resources::kAnnotationDataSince)] = to_iso8601(now);
    adoption.annotations[std::string(resources::kAnnotationMembers)] =
        fmt::format("{}", fmt::join(members, ","));
    return adoption;
}

}  // namespace

api::Condition labelling_claims() {
    return not_ready("TakingOver", "the claims of spec.takeOver are being labelled");
}

bool is_taken_over(const NodeKnowledge& known, const std::string& pool,
                   const ExistingClaim& listed) {
    const auto claim = known.claims.find(listed.name);
    return claim != known.claims.end() && !claim->second.taken_over_at.empty() &&
           is_claim_for(claim->second, pool, listed);
}

bool awaits_take_over(const NodeKnowledge& known, const api::BrokerPool& pool) {
    return !pool.metadata.deleting() &&
           std::ranges::any_of(pool.spec.take_over, [&](const ExistingClaim& listed) {
               return !is_taken_over(known, pool.metadata.name, listed);
           });
}

TakeOverRequest take_over_request(const EnsembleInput& input) {
    const api::CoordinatorEnsemble& ensemble = input.ensemble;
    TakeOverRequest request{ensemble.metadata.name, Role::coordinator};
    if (ensemble.spec.paused || ensemble.metadata.deleting()) {
        return request;
    }
    for (const ExistingClaim& listed : ensemble.spec.take_over) {
        request.claims.push_back({listed});
        request.is_due = request.is_due || !is_taken_over(input.known, "", listed);
    }
    if (request.is_due) {
        request.mistake = ensemble_mistake(input);
    }
    request.is_due =
        request.is_due || needs_pod_on_existing_claim(input.known, input.pods, input.nodes);
    return request;
}

TakeOverRequest take_over_request(const ClusterInput& input) {
    const api::KafkaCluster& cluster = input.cluster;
    TakeOverRequest request{cluster.metadata.name, Role::broker};
    if (cluster.spec.paused || cluster.metadata.deleting()) {
        return request;
    }
    request.is_due = needs_pod_on_existing_claim(input.known, input.pods, input.nodes);
    for (const api::BrokerPool& pool : input.pools) {
        if (!awaits_take_over(input.known, pool)) {
            continue;
        }
        request.is_due = true;
        for (const ExistingClaim& listed : pool.spec.take_over) {
            request.claims.push_back({listed, pool.metadata.name});
        }
        if (const std::string mistake = pool_mistake(input, pool); !mistake.empty()) {
            request.mistake = fmt::format("pool {}: {}", pool.metadata.name, mistake);
        }
    }
    if (!request.claims.empty() && cluster.spec.chroot.empty()) {
        request.mistake =
            "takeOver of a BrokerPool needs spec.chroot, the path in the zookeeper.connect of the "
            "former brokers or / without one; delete the KafkaCluster and create it with that field";
    }
    return request;
}

TakeOverPlan plan_take_over(const TakeOverRequest& request, const NodeKnowledge& known,
                            const NamespaceView& found, WallTime now) {
    TakeOverPlan plan;
    std::optional<api::Condition>& problem = plan.state.problem;
    if (!request.mistake.empty()) {
        problem = not_ready("TakeOverInvalid", request.mistake);
    }
    for (const ListedClaim& listed : request.claims) {
        if (problem || is_taken_over(known, listed.pool, listed)) {
            continue;
        }
        problem = claim_obstacle(request, found, listed).or_else([&] {
            return node_conflict(request, known, listed);
        });
        if (!problem) {
            const FoundClaim& claim = found.claims.at(listed.name);
            plan.adoptions.push_back(adoption_of(request, listed, claim, now));
            plan.adopts_secrets |=
                request.role == Role::broker && claim.strimzi_cluster == request.cluster;
        }
    }
    for (const auto& [name, claim] : known.claims) {
        if (claim.taken_over_at.empty()) {
            continue;
        }
        if (const auto writer = found.writers.find(name); writer == found.writers.end()) {
            plan.state.free_claims.insert(name);
        } else if (!problem) {
            problem = claim_in_use(name, writer->second);
        }
    }
    if (problem) {
        plan.adoptions.clear();
        plan.adopts_secrets = false;
    } else if (!plan.adoptions.empty()) {
        problem = labelling_claims();
    }
    return plan;
}

bool has_existing_claim(const ClusterInput& input, std::int64_t id) {
    const auto is_listed = [id](const api::BrokerPool& pool) {
        return std::ranges::count(pool.spec.take_over, id, &ExistingClaim::node_id) > 0;
    };
    return std::ranges::any_of(input.pools, is_listed) ||
           std::ranges::any_of(input.known.claims, [id](const auto& claim) {
               return claim.second.node_id == id && !claim.second.taken_over_at.empty();
           });
}

void give_existing_claims(const std::vector<ExistingClaim>& listed, const NodeKnowledge& known,
                          Node& node) {
    node.existing_claims.clear();
    for (const ExistingClaim& claim : listed) {
        if (claim.node_id == node.id) {
            node.existing_claims[claim.volume_id] = claim;
        }
    }
    node.keeps_claims = !node.existing_claims.empty();
    // A node stays on the claims that it has, whatever the list says.
    for (const auto& [name, claim] : known.claims) {
        if (claim.pool != node.pool || claim.node_id != node.id) {
            continue;
        }
        if (claim.taken_over_at.empty()) {
            node.existing_claims.erase(claim.volume_id);
        } else if (ExistingClaim& used = node.existing_claims[claim.volume_id]; used.name != name) {
            used = {name, node.id, claim.volume_id, claim.directory};
        }
    }
    if (resources::existing_claim(node, 0) == nullptr) {
        node.existing_claims.clear();
        node.keeps_claims = false;
    }
}

void fit_member_to_claims(const NodeKnowledge& known, Node& node,
                          std::map<std::string, std::string>& settings) {
    node.volumes.clear();
    for (const auto& [id, existing] : node.existing_claims) {
        const ClaimView claim = value_or(known.claims, existing.name, {});
        if (id != 0) {
            node.volumes.push_back({.claim = {id, claim.size, claim.storage_class}});
            settings["dataLogDir"] = resources::mount_path(id);
        } else if (const auto lists = settings.find("reconfigDir"); lists != settings.end()) {
            // ZooKeeper may have changed the members since an earlier take-over stored their list.
            lists->second += "." + claim.taken_over_at;
        }
    }
}

bool may_mount_claims(const Node& node, const NodeKnowledge& known) {
    const auto is_free = [&](std::int64_t id) {
        const ExistingClaim* claim = resources::existing_claim(node, id);
        return claim == nullptr || (known.claims.contains(claim->name) &&
                                    known.take_over.free_claims.contains(claim->name));
    };
    return is_free(0) && std::ranges::all_of(node.volumes, [&](const resources::Volume& volume) {
               return !volume.is_mounted || is_free(volume.claim.id);
           });
}

}  // namespace millrace::kube_operator::reconcile
