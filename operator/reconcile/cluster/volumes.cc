#include "operator/reconcile/cluster/volumes.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/rebalance/planner.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile {
namespace {

using resources::Node;
using resources::Volume;

// Null when the broker has not said it in this pass.
const DirectoryDrain* find_drain(const ClusterInput& input, const Node& node, std::int64_t id) {
    const auto* drains = find_value(input.answers.drains, node.id);
    return drains == nullptr ? nullptr : find_value(*drains, resources::log_directory(id));
}

// The pod of the node, if it stays and mounts the volume.
const PodView* find_user(const ClusterInput& input, const Node& node, std::int64_t id) {
    const PodView* pod = find_pod(input.pods, node.name());
    return pod != nullptr && !pod->deleting && pod->volumes.contains(id) ? pod : nullptr;
}

// The broker may put a new partition on the volume for as long as it runs. So a restart leaves the volume out only when it is empty in
// this very pass, and its claim is marked already: the mark is what the next pod is made by.
Volume retired_volume(const ClusterInput& input, const Node& node, const ClaimView& claim) {
    Volume volume{.claim = {claim.volume_id, claim.size, claim.storage_class},
                  .is_retired = true,
                  .is_drained = claim.is_drained,
                  .is_mounted = !claim.is_drained};
    const PodView* pod = find_pod(input.pods, node.name());
    if (find_user(input, node, claim.volume_id) != nullptr) {
        const DirectoryDrain* drain = find_drain(input, node, claim.volume_id);
        if (drain != nullptr) {
            volume.is_drained = drain->replicas == 0 && drain->problem.empty();
        }
        volume.is_mounted = drain == nullptr || !volume.is_drained || !claim.is_drained;
    } else if (pod != nullptr && !pod->deleting) {
        volume.is_drained = true;
        volume.is_mounted = false;
    }
    return volume;
}

std::string state_of(const DirectoryDrain* drain) {
    if (drain == nullptr) {
        return "waiting for the broker to answer";
    }
    if (!drain->problem.empty()) {
        return drain->problem;
    }
    return drain->replicas == 0 ? "it is empty and will be removed at the next restart"
                                : fmt::format("{} replicas, {} left", drain->replicas,
                                              rebalance::bytes_text(drain->bytes));
}

}  // namespace

std::vector<Volume> volumes_of(const ClusterInput& input, const api::BrokerPoolSpec& spec,
                               const Node& node) {
    std::vector<Volume> volumes;
    Node one = node;
    for (one.volume_id = 1; one.volume_id <= api::kVolumesMax; ++one.volume_id) {
        const auto named = std::ranges::find(spec.volumes, one.volume_id, &api::Volume::id);
        const auto claim = input.known.claims.find(resources::claim_name(one));
        const bool has_claim = claim != input.known.claims.end();
        if (named != spec.volumes.end()) {
            std::string& storage_class = volumes.emplace_back(*named).claim.storage_class;
            if (has_claim) {
                storage_class = claim->second.storage_class;
            } else if (storage_class.empty()) {
                storage_class = spec.storage.storage_class;
            }
        } else if (has_claim) {
            volumes.push_back(retired_volume(input, node, claim->second));
        }
    }
    return volumes;
}

void plan_volume_drains(const ClusterInput& input, const PoolNodes& pool,
                        api::BrokerPoolStatus& status, BrokerRequests& requests) {
    std::optional<api::Condition> draining;
    for (const Node& node : pool.nodes) {
        for (const Volume& volume : node.volumes) {
            const std::int64_t id = volume.claim.id;
            const PodView* pod = find_user(input, node, id);
            if (!volume.is_retired || pod == nullptr) {
                continue;
            }
            if (serves(*pod)) {
                requests.drains[node.id].insert(resources::log_directory(id));
            }
            const DirectoryDrain* drain = find_drain(input, node, id);
            const bool is_blocked = drain != nullptr && !drain->problem.empty();
            if (!draining || is_blocked) {
                draining = condition(
                    "DrainingVolumes", true, is_blocked ? "DrainBlocked" : "Draining",
                    fmt::format("draining volume {} of {}: {}", id, node.name(), state_of(drain)));
            }
        }
    }
    stamp_or_withdraw(status.conditions, "DrainingVolumes", draining, status.observed_generation,
                      input.environment.now);
}

}  // namespace millrace::kube_operator::reconcile
