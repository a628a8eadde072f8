// Carries a cluster or an ensemble through a restore, which drops statuses and owner references and
// may change the namespace and the version of the operator.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// Call it before planning. A resource that has not created a node yet gets the image, the chroot
// and the TLS state that belong to the data on its claims. Stored settings that name the servers of
// another namespace are dropped.
void recall_state(ClusterInput& input);
void recall_state(EnsembleInput& input);

// Returns the actions that come before those of the plan with this status. They record the status
// on the claims, adopt objects without an owner, replace pods from another namespace, and update
// the metadata that an earlier release has set.
std::vector<Action> repair_objects(const ClusterInput& input,
                                   const api::KafkaClusterStatus& status);
std::vector<Action> repair_objects(const EnsembleInput& input,
                                   const api::CoordinatorEnsembleStatus& status);

// Whether the text names hosts of this headless Service, and none of them is in this namespace.
bool names_other_namespace(std::string_view text, std::string_view service,
                           std::string_view namespace_name);

}  // namespace millrace::kube_operator::reconcile
