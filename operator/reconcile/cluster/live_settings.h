// Settings that a broker takes while it runs. Its file stays as it was at its start; what differs from that is set for this broker over the
// Kafka protocol (KIP-226), and removed again when its pod has the new file. The broker itself says whether it can.
#pragma once

#include "operator/reconcile/cluster/broker_nodes.h"

namespace millrace::kube_operator::reconcile {

struct LiveSettings {
    // What the roll compares the pod with: the node with the file that it runs, unless that needs a restart.
    resources::Node node;
    bool is_pending = false;  // the broker has yet to take a change, or to refuse it
    // As in api::ClusterNodeStatus.
    std::string keys;
    std::string hash;
    std::string restart_hash;
};

// The overrides of a broker that its ClusterNode or its claim records as the operator's.
std::set<std::string> own_override_keys(const ClusterInput& input, const resources::Node& node);

// Keys are recorded in the ClusterNode and on the claim before they are set, so that they are found
// after a restore too. Adds the request and the Events.
LiveSettings plan_live_settings(const ClusterInput& input, const PoolNodes& pool,
                                const resources::Node& node, ClusterPlan& plan);

// Whether a restart would give the broker nothing but settings that one broker which serves was started with. False when anything else of
// its pod changes.
bool are_changes_tried(const ClusterInput& input, const resources::Node& node);

}  // namespace millrace::kube_operator::reconcile
