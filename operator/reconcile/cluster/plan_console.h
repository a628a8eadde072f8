// The web console of a cluster: its pod, its Service, and the condition "Console".
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// `connect` is the brokers' zookeeper.connect. The console holds no state, so its pod is simply
// replaced when it is outdated, and the cluster's readiness does not depend on it.
void plan_console(const ClusterInput& input, const std::string& connect, ClusterPlan& plan);

// The name of the listener to which the console connects. It is empty if there is no console.
std::string console_listener_name(const ClusterInput& input);
// The rule of a NetworkPolicy that admits the console of this cluster to a port.
resources::Ingress console_ingress(std::string_view cluster, const resources::Port& port);

}  // namespace millrace::kube_operator::reconcile
