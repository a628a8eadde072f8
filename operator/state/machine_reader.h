// Converts Nodes, PersistentVolumes and the parts of pods and claims that concern machines.
#pragma once

#include "operator/kube/client.h"
#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::server {

// The node affinity of a PersistentVolume, as selectors for lists of Nodes.
struct VolumeAffinity {
    std::vector<kube::ListScope> terms;  // a Node has to match one; none: any Node fits
    bool is_local = false;               // every term names machines, not a zone
};
VolumeAffinity read_volume_affinity(const nlohmann::json& volume);

reconcile::MachineView read_machine(const nlohmann::json& node);

// Sets what the pod itself says of its machine and its volumes. view.message is already set.
void read_pod_machine(const nlohmann::json& pod, reconcile::PodView& view);

// Sets the volume, the capacity and the state of an expansion.
void read_claim_volume(const nlohmann::json& claim, reconcile::ClaimView& view);

}  // namespace millrace::kube_operator::server
