// The schema registry of a cluster: its pods, its other objects, and the condition "Registry".
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// The cluster's readiness does not depend on the registry.
void plan_registry(const ClusterInput& input, ClusterPlan& plan);

// The listener whose logins the registry asks for; none: it asks for no login. Errors: the
// cluster has authentication or authorization, and no listener that the registry can use.
Result<std::optional<api::ListenerSpec>> registry_login_listener(const api::KafkaCluster& cluster);
bool takes_client_certificates(const api::KafkaCluster& cluster);

bool has_registry_tls(const api::KafkaClusterSpec& spec);
// Where other pods reach the registry.
std::string registry_url(const ClusterInput& input);
// The DNS names in the registry's certificate.
std::set<std::string> registry_names(const ClusterInput& input);

}  // namespace millrace::kube_operator::reconcile
