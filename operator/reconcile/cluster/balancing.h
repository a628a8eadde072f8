// The runs of balancing.mode, which are Rebalances that the cluster owns, and the condition Balanced.
#pragma once

#include "lib/rebalance/trigger.h"
#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// A number that no broker can have becomes -1.
rebalance::BrokerIds broker_ids(const NodeIds& ids);
std::vector<rebalance::Move> moves_of(const api::Proposal& proposal);
rebalance::Policy policy_of(const api::KafkaCluster& cluster);

std::string run_name(const std::string& cluster, WallTime now);
bool is_balance_run(const api::Rebalance& resource);
// The run that has not completed, or null.
const api::Rebalance* open_run(const ClusterInput& input);

// What runs and steps of autoscale wait for.
rebalance::Obstacles obstacles_of(const ClusterInput& input, const api::KafkaClusterStatus& status);

// Creates and deletes runs, and sets the condition. It follows all other changes of plan.status.
void plan_balancing(const ClusterInput& input, ClusterPlan& plan);

}  // namespace millrace::kube_operator::reconcile
