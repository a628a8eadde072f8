// Keeps brokers without data away from the metadata of an earlier cluster while spec.restoreFrom is
// set. They would take its ID, and serve its topics empty.
#pragma once

#include "lib/base/result.h"
#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// Sets ClusterInput::chroot_obstacle if the first brokers of a restore are yet to be created.
void screen_empty_start(ClusterInput& input);

// Lifts that obstacle, or moves the cluster to a new chroot unless its spec names one.
// checked: the error conflict if the chroot has topics, and another if that is unknown.
void choose_chroot(const Status& checked, ClusterInput& input);

// The condition Ready while no broker may be created; none: they may.
std::optional<api::Condition> empty_start_obstacle(const ClusterInput& input);

}  // namespace millrace::kube_operator::reconcile
