// Before the first broker of a cluster with a backup stops, the cluster is sealed: its brokers refuse
// writes, and the controller takes a cut. If that fails, the stop goes on and says so.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// Takes the next step, and records it in status.backup.seal. Returns whether brokers may stop.
bool take_last_cut(const ClusterInput& input, ClusterPlan& plan);

// Lets the brokers that still run take writes again, after a stop was withdrawn.
void lift_seal(const ClusterInput& input, ClusterPlan& plan);

}  // namespace millrace::kube_operator::reconcile
