// Other resources for a node without a restart.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// Resizes a pod that serves and differs from the node in no more than resources and settings. Returns the node as a roll is to see it: with
// the pod's resources while it is resized. pod may be null.
resources::Node plan_resize(resources::Node node, const PodView* pod, const NodeKnowledge& known,
                            std::vector<Action>& actions);

// Sets or withdraws the node's condition "ResizePending": its machine has no room for the new resources, and it runs with the former ones.
void report_resize(const PodView* pod, api::ClusterNodeStatus& status, std::vector<Action>& actions,
                   WallTime now);

}  // namespace millrace::kube_operator::reconcile
