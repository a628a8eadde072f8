// Reads what objects show of their origin, and writes the patches that repair their metadata.
#pragma once

#include "operator/reconcile/model/plan.h"
#include "operator/state/caches.h"

namespace millrace::kube_operator::server {

// Fills in the origin of a pod whose role and cluster have been read.
void read_origin(const nlohmann::json& pod, reconcile::PodView& view);

// Fills in the operator's annotations on a claim, and what a ClaimTemplate has given it.
void read_origin(const nlohmann::json& claim, reconcile::ClaimView& view);

// The pods, ClusterNodes, ConfigMaps, claims and Secrets of a role in a cluster that have no owner.
std::vector<reconcile::UnownedObject> unowned_objects(const Caches& caches,
                                                      const kube::ObjectName& cluster,
                                                      resources::Role role);

// The action as a JSON merge patch.
kube::JsonPtr merge_patch_of(const reconcile::PatchMetadata& action);

}  // namespace millrace::kube_operator::server
