#include "operator/reconcile/nodes/machine_values.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/base/text.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile {
namespace {

using MachineValues = std::map<std::string, std::string>;

// Marks values that were chosen without the Node.
constexpr const char* kAssumedVariable = "MILLRACE_MACHINE_ASSUMED";

std::string address_variable(const api::ListenerSpec& listener) {
    return "MILLRACE_MACHINE_" + upper_case(listener.address_type);
}

bool has_own_rack(const ClusterInput& input, const std::string& pool_name) {
    return std::ranges::any_of(input.pools, [&](const api::BrokerPool& pool) {
        return pool.metadata.name == pool_name && pool.spec.config.contains("broker.rack");
    });
}

// The name of a listener whose address type some pod does not have yet; empty if there is none.
std::string listener_with_new_type(const ClusterInput& input) {
    for (const api::ListenerSpec& listener : input.cluster.spec.listeners) {
        if (!listener.address_type.empty() &&
            std::ranges::any_of(input.pods, [&](const PodView& pod) {
                return !pod.machine.needs.contains(address_variable(listener));
            })) {
            return listener.name;
        }
    }
    return "";
}

bool has_new_rack_key(const api::KafkaCluster& cluster) {
    return !cluster.spec.rack_key.empty() && cluster.spec.rack_key != cluster.status.rack_key;
}

std::string missing_label(const PodView& pod, const std::string& key) {
    return fmt::format("Node {} of {} has no label {}; label the Node, or correct the key",
                       pod.machine.name, pod.name, key);
}

std::string rack_problem(const ClusterInput& input) {
    const api::KafkaClusterSpec& spec = input.cluster.spec;
    if (!spec.rack_key.empty() && spec.config.contains("broker.rack")) {
        return "spec.config sets broker.rack too; remove one of the two";
    }
    if (!has_new_rack_key(input.cluster)) {
        return "";
    }
    if (!input.nodes_problem.empty()) {
        return input.nodes_problem;
    }
    for (const PodView& pod : input.pods) {
        const PodMachine& machine = pod.machine;
        if (has_own_rack(input, pod.pool)) {
            continue;
        }
        if (!machine.problem.empty()) {
            return machine.problem;
        }
        if (machine.node && value_or(machine.node->labels, spec.rack_key, "").empty()) {
            return missing_label(pod, spec.rack_key);
        }
    }
    return "";
}

// The address of the preferred type, or else the one that is most likely to work from outside.
std::string preferred_address(const PodView& pod, std::string_view preferred) {
    std::string address;
    if (pod.machine.node) {
        address = value_or(pod.machine.node->addresses, std::string(preferred), "");
        for (const std::string_view type : api::kNodeAddressTypes) {
            address = address.empty() ? value_or(pod.machine.node->addresses, std::string(type), "")
                                      : address;
        }
    }
    address = address.empty() ? pod.host_ip : address;
    return address.contains(':') ? "[" + address + "]" : address;
}

// All values that a pod needs, or none. If the operator has lost its permission, a broker keeps its
// last rack and advertises status.hostIP, because that is better than staying down.
MachineValues values_for(const ClusterInput& input, const PodView& pod) {
    const PodMachine& machine = pod.machine;
    if (!machine.values.empty() || machine.needs.empty() || (!machine.node && !machine.is_denied)) {
        return machine.values;
    }
    MachineValues values{{resources::kMachineVariable, machine.name}};
    for (const auto& [variable, need] : machine.needs) {
        std::string& value = values[variable];
        if (variable != resources::kRackVariable) {
            value = preferred_address(pod, need);
        } else if (machine.node) {
            value = value_or(machine.node->labels, need, "");
        } else {
            value = machine_rack(find_record(input.nodes, pod.name), nullptr);
        }
        if (value.empty()) {
            return {};
        }
    }
    if (!machine.node) {
        values[kAssumedVariable] = "true";
    }
    return values;
}

}  // namespace

NodeCheck wanted_node_check(const ClusterInput& input) {
    if (has_new_rack_key(input.cluster)) {
        return NodeCheck::labels;
    }
    return listener_with_new_type(input).empty() ? NodeCheck::none : NodeCheck::permission;
}

std::string node_check_problem(const ClusterInput& input) {
    if (const std::string problem = rack_problem(input); !problem.empty()) {
        return "spec.rack.topologyKey: " + problem;
    }
    const std::string listener = input.nodes_problem.empty() ? "" : listener_with_new_type(input);
    return listener.empty() ? ""
                            : fmt::format("preferredNodePortAddressType of listener {}: {}",
                                          listener, input.nodes_problem);
}

std::string rack_key_in_effect(const ClusterInput& input) {
    const api::KafkaCluster& cluster = input.cluster;
    return rack_problem(input).empty() ? cluster.spec.rack_key : cluster.status.rack_key;
}

std::string give_machine_values(const ClusterInput& input, const api::BrokerPool& pool,
                                resources::Node& node) {
    if (const std::string key = rack_key_in_effect(input);
        !key.empty() && !has_own_rack(input, pool.metadata.name)) {
        node.machine_needs[resources::kRackVariable] = key;
        node.arguments.insert(
            node.arguments.end(),
            {"--override", fmt::format("broker.rack=$({})", resources::kRackVariable)});
    }
    for (const api::ListenerSpec& listener : input.cluster.spec.listeners) {
        if (!listener.address_type.empty()) {
            node.machine_needs[address_variable(listener)] = listener.address_type;
        }
    }
    const PodView* pod = find_pod(input.pods, node.name());
    if (pod == nullptr) {
        return "";
    }
    const PodMachine& machine = pod->machine;
    node.machine_values = values_for(input, *pod);
    const std::string key = value_or(machine.needs, resources::kRackVariable, "");
    if (!node.machine_values.empty() || key.empty() || (!machine.node && !machine.is_denied)) {
        return "";
    }
    return fmt::format("{} cannot get its rack by spec.rack.topologyKey: {}", pod->name,
                       machine.node ? missing_label(*pod, key) : machine.problem);
}

std::optional<api::Condition> assumed_values_warning(const std::vector<resources::Node>& nodes) {
    for (const resources::Node& node : nodes) {
        if (node.machine_values.contains(kAssumedVariable)) {
            return condition("Warning", true, "NodesUnreadable",
                             fmt::format("the operator could not read the Node of {}, which keeps "
                                         "its last rack and advertises status.hostIP on node "
                                         "ports; set the chart value rbac.nodes=true, and then "
                                         "restart the broker",
                                         node.name()));
        }
    }
    return std::nullopt;
}

std::string machine_host_reference(const api::ListenerSpec& listener) {
    return listener.address_type.empty() ? std::string(resources::kHostAddress)
                                         : fmt::format("$({})", address_variable(listener));
}

std::string machine_host(const ClusterInput& input, const PodView& pod,
                         const api::ListenerSpec& listener) {
    const std::string host = value_or(values_for(input, pod), address_variable(listener), "");
    return host.empty() ? pod.host_ip : std::string(trim_text(host, "[]"));
}

std::string machine_rack(const api::ClusterNode* record, const PodView* pod) {
    if (pod != nullptr && (!pod->machine.values.empty() || pod->machine.needs.empty())) {
        return value_or(pod->machine.values, resources::kRackVariable, "");
    }
    return record == nullptr ? "" : record->status.rack;
}

NodeIds removal_order(const ClusterInput& input, const std::set<std::int64_t>& ids) {
    std::map<std::int64_t, std::string> racks;
    for (const api::ClusterNode& record : input.nodes) {
        racks[record.spec.node_id] = record.status.rack;
    }
    // Each broker is ranked by its place in its rack. Brokers without a rack go first.
    std::map<std::string, std::size_t> sizes;
    std::set<std::pair<std::size_t, std::int64_t>, std::greater<>> ranked;
    for (const std::int64_t id : ids) {
        const std::string& rack = racks[id];
        ranked.emplace(rack.empty() ? ids.size() : sizes[rack]++, id);
    }
    NodeIds order;
    for (const auto& [rank, id] : ranked) {
        order.push_back(id);
    }
    return order;
}

}  // namespace millrace::kube_operator::reconcile
