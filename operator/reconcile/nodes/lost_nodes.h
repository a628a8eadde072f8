// Nodes whose machine is lost. Such a node keeps its id and gets a pod on another machine. If its volumes cannot follow, it gets a new
// generation of claims and copies its data from the other nodes. The former claims stay.
#pragma once

#include <functional>

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// A node is lost from when its machine does not answer, or the machines of its volumes are lost, until a machine has taken a pod of it.
// record, pod: null when there is none.
bool is_lost(const api::ClusterNode* record, const PodView* pod, WallTime now);

// Whether the condition "Lost" of a ClusterNode is at least so old. record may be null.
bool is_lost_for(const api::ClusterNode* record, std::int64_t seconds, WallTime now);

// The generation of claims that a node has: that of its pod, or without one the latest that is known.
std::int64_t claim_generation(const resources::Node& node, const std::vector<PodView>& pods,
                              const std::vector<api::ClusterNode>& records,
                              const NodeKnowledge& known);

// What the other nodes say against a replacement, as what is waited for; empty: nothing.
struct LossGates {
    std::string process;  // the node may still run
    std::string data;     // it may hold the last copy of something
};

struct LossInput {
    const api::LostNodes& policy;
    const resources::Node& node;
    const PodView* pod = nullptr;
    const api::ClusterNode* record = nullptr;
    WallTime now;
    std::function<LossGates()> gates;  // asked only when a replacement is due
};
// Takes the next step for a node, and sets or withdraws its condition "Lost". status: from node_status.
void plan_loss(const LossInput& input, api::ClusterNodeStatus& status,
               std::vector<Action>& actions);

// The condition "Ready" of an ensemble or a cluster that has a lost node; none: it has none.
std::optional<api::Condition> loss_condition(
    const std::vector<std::pair<std::string, api::ClusterNodeStatus>>& nodes);

}  // namespace millrace::kube_operator::reconcile
