// Follows the advice on the size of pools (autoscale) and of their claims (storage.autoGrow).
#pragma once

#include "operator/reconcile/cluster/broker_nodes.h"

namespace millrace::kube_operator::reconcile {

inline constexpr const char* kCannotExpand = "CannotExpand";  // a reason of kGrowthBlocked

// 0 if the text is no quantity.
std::int64_t bytes_of(const std::string& quantity);

// Replaces spec.replicas in the input by the number that autoscale has chosen.
void recall_replicas(ClusterInput& input);

// Raises the sizes of a broker's claims to what they have grown to.
void give_grown_sizes(const ClusterInput& input, const api::BrokerPool& pool,
                      resources::Node& node);

// The claims of a broker that are to grow now, with their new sizes.
std::map<std::string, std::string> growing_claims(const ClusterInput& input,
                                                  const api::BrokerPool& pool,
                                                  const resources::Node& node);

// Changes only the status. A new number of brokers is stored before a later pass acts on it.
void plan_capacity(const ClusterInput& input, const api::BrokerPool& pool,
                   api::BrokerPoolStatus& status, ClusterPlan& plan);

// Reports the claims that the API server has refused to enlarge. That leaves no spec unapplied, so
// only the other refusals are returned.
std::vector<Refusal> report_refused_growth(const ClusterInput& input, std::vector<Refusal> refusals,
                                           ClusterPlan& plan);

}  // namespace millrace::kube_operator::reconcile
