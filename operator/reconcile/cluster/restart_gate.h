// Which brokers of a roll may be restarted now, by what the controller says that it would break.
#pragma once

#include "operator/reconcile/nodes/lost_nodes.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile {

// The controller's answer about these brokers. Null when there is none; the plan then asks for it.
const RestartRisk* find_risk(const ClusterInput& input, const NodeIds& brokers, ClusterPlan& plan);

// The next broker with the rest of its rack if that breaks nothing; else alone, if that breaks only what every restart of it breaks.
// in_turn: those of the outdated brokers that may go, the next one first.
Turn choose_brokers(const ClusterInput& input, const NodeList& in_turn, const NodeList& outdated,
                    ClusterPlan& plan);

// Why no broker may be evicted now, though all serve; empty: one may. The controller is asked only while partitions are under-replicated,
// and before the budget opens again.
std::string eviction_blocker(const ClusterInput& input, ClusterPlan& plan);

// What speaks against the replacement of a lost broker.
LossGates loss_gates(const ClusterInput& input, std::int64_t id, ClusterPlan& plan);

}  // namespace millrace::kube_operator::reconcile
