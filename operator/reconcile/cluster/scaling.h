// Scaling of broker pools: new brokers get partitions, and those that leave are drained, stopped and removed. The moves themselves are
// made by Rebalance resources that the cluster owns.
#pragma once

#include "operator/reconcile/cluster/broker_nodes.h"

namespace millrace::kube_operator::reconcile {

// Name of the Rebalance that drains the brokers of a cluster. It goes before all others.
std::string drain_name(const std::string& cluster);

// Stops and removes a broker that leaves, once the controller says that no partition names it. False: it is needed, and runs like any
// other. record: its ClusterNode, or null.
bool remove_if_drained(const ClusterInput& input, const resources::Node& node,
                       const api::ClusterNode* record, ClusterPlan& plan);

// The deletion of a topic waits for every broker that had a replica. When one that leaves is drained and stays down, a broker with its id and
// without data is started on any machine, answers, and is removed. False: there is no need for that.
bool stand_in(const ClusterInput& input, resources::Node node, const api::ClusterNode* record,
              ClusterPlan& plan);

// A Rebalance of the cluster's own that is not complete, for the column Status; empty: none.
std::string rebalance_activity(const ClusterInput& input);

// Phase of a broker that runs and is to hold no replica: Draining or Drained.
std::string drain_phase(const ClusterInput& input, const resources::Node& node, ClusterPlan& plan);

// Held by a pool while another one could take its partitions: its deletion drains its brokers first.
inline constexpr std::string_view kDrainFinalizer = "millrace.dev/drain";

struct PoolDeletions {
    // The pools to plan for. One that is being drained for its deletion has no replicas; others that are deleted are left out.
    std::vector<api::BrokerPool> pools;
    std::vector<std::pair<api::Metadata, bool>> finalizers;  // to add (true) or to remove
};
// pools: all that name one cluster; nodes: its brokers. has_cluster: it exists and is not being deleted.
PoolDeletions plan_pool_deletions(const std::vector<api::BrokerPool>& pools,
                                  const std::vector<api::ClusterNode>& nodes, bool has_cluster);

// Cordons brokers that are to be empty, creates and deletes the cluster's own Rebalances, and reports drains in plan.pools, which is in the order of pools.
void plan_scaling(const ClusterInput& input, const std::vector<PoolNodes>& pools,
                  ClusterPlan& plan);

}  // namespace millrace::kube_operator::reconcile
