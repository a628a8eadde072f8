// The further volumes of brokers. One that its pool no longer names stays mounted until the broker has moved its replicas to the others.
#pragma once

#include "operator/reconcile/cluster/broker_nodes.h"

namespace millrace::kube_operator::reconcile {

// Those that the pool names, and those of which the broker still has a claim, by id.
std::vector<resources::Volume> volumes_of(const ClusterInput& input,
                                          const api::BrokerPoolSpec& spec,
                                          const resources::Node& node);

// Asks for the drains, and sets or withdraws the pool's condition "DrainingVolumes".
void plan_volume_drains(const ClusterInput& input, const PoolNodes& pool,
                        api::BrokerPoolStatus& status, BrokerRequests& requests);

}  // namespace millrace::kube_operator::reconcile
