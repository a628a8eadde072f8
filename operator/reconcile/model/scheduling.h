// Decides whether a pod that cannot be scheduled has lost its volumes or only waits for room.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// Whether a scheduler's message says that the pod's volumes rule out some machines.
bool names_volume_conflict(std::string_view message);

// machines: the Nodes that fit the volume's node affinity. is_local: the affinity names machines,
// not a zone.
VolumeReach volume_reach(const std::vector<MachineView>& machines, bool is_local, WallTime now);

// Whether a provisioner is known to create disks that any machine of their zone can attach.
bool creates_network_disks(std::string_view provisioner);

// Whether the pod cannot be scheduled because the machines of one of its volumes are lost.
bool are_volumes_lost(const PodView& pod);

// Whether the pod has volumes that are not lost, and no machine takes it.
bool waits_for_room(const PodView& pod);

// Sets or withdraws the condition WaitingForRoom of a ClusterNode. It is False, and tells since
// when, if the pod has stopped waiting for room without being scheduled. pod may be null.
void report_room(const PodView* pod, api::ClusterNodeStatus& status, std::vector<Action>& actions,
                 WallTime now);

// The last time at which the pod is known to have been new or to have waited for room.
WallTime stranded_since(const PodView& pod, const api::ClusterNodeStatus& status);

}  // namespace millrace::kube_operator::reconcile
