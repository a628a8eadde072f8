// The web console of a cluster: its pod, its Service, and the condition "Console".
#pragma once

#include "operator/reconcile/plan.h"

namespace millrace::kube_operator::reconcile {

// `connect` is the brokers' zookeeper.connect. The console holds no state, so its pod is simply
// replaced when it is outdated, and the cluster's readiness does not depend on it.
void plan_console(const ClusterInput& input, const std::string& connect, ClusterPlan& plan);

}  // namespace millrace::kube_operator::reconcile
