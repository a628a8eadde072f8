// The rack and the node port addresses that a broker takes from its Kubernetes Node.
//
// The container reads them as variables from the broker's ConfigMap. The keys are absent until the
// pod is scheduled and its Node is read, so the kubelet cannot start the broker without them. An
// annotation then keeps them for the life of the pod, and makes the kubelet try again at once.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// What has to be read before a change of the spec may restart brokers.
enum class NodeCheck {
    none,
    permission,  // whether the operator may read Nodes
    labels,      // that, and the Nodes of all pods
};
NodeCheck wanted_node_check(const ClusterInput& input);

// Why the spec's rack or address types cannot be applied; empty if they can.
std::string node_check_problem(const ClusterInput& input);

// spec.rack.topologyKey once it has passed its check, and the previous key until then.
std::string rack_key_in_effect(const ClusterInput& input);

// Gives a broker its needs, the values for its present pod and the argument with its rack. Returns
// why that pod cannot get its values; empty if it has them or is about to.
std::string give_machine_values(const ClusterInput& input, const api::BrokerPool& pool,
                                resources::Node& node);

// The condition Warning for brokers that were started without a look at their Nodes.
std::optional<api::Condition> assumed_values_warning(const std::vector<resources::Node>& nodes);

// What stands for the address of its machine in a broker's arguments, for a nodeport listener.
std::string machine_host_reference(const api::ListenerSpec& listener);

// The address of a pod's machine for a nodeport listener, without brackets; empty if unknown.
std::string machine_host(const ClusterInput& input, const PodView& pod,
                         const api::ListenerSpec& listener);

// The rack that a broker has from its Node, or had last; empty if none. Both may be null.
std::string machine_rack(const api::ClusterNode* record, const PodView* pod);

// Orders brokers for their removal, so that the racks stay even: the fullest rack loses its highest
// ID. The order of the others does not change when one of the first is gone.
NodeIds removal_order(const ClusterInput& input, const std::set<std::int64_t>& ids);

}  // namespace millrace::kube_operator::reconcile
