#include "operator/reconcile/cluster/listener_services.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>

#include "lib/base/collections.h"
#include "operator/reconcile/cluster/derived_names.h"
#include "operator/reconcile/cluster/listeners.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/nodes/network.h"
#include "operator/resources/registry.h"
#include "operator/resources/routes.h"

namespace millrace::kube_operator::reconcile {
namespace {

using api::ListenerSpec;
using resources::Node;
using resources::ServiceSpec;

constexpr std::int64_t kRoutePort = 443;

bool has_node_ports(const ListenerSpec& listener) {
    return listener.type == "nodeport" || listener.type == "loadbalancer";
}

std::string filled(std::string text, const Node& node) {
    for (const auto& [name, value] :
         {std::pair<std::string_view, std::string>("{nodeId}", std::to_string(node.id)),
          {"{nodePodName}", node.name()}}) {
        for (std::size_t at = text.find(name); at != std::string::npos; at = text.find(name)) {
            text.replace(at, name.size(), value);
        }
    }
    return text;
}

// own takes precedence over the templates.
api::MetadataTemplate filled(const api::MetadataTemplate& templates, const Node& node,
                             api::MetadataTemplate own) {
    for (const auto& [name, value] : templates.labels) {
        own.labels.emplace(name, filled(value, node));
    }
    for (const auto& [name, value] : templates.annotations) {
        own.annotations.emplace(name, filled(value, node));
    }
    return own;
}

// The port of a template, "443" or "9100 + {nodeId}"; 0 for an empty one.
std::int64_t port_of(std::string_view text, std::int64_t node_id) {
    std::int64_t port = 0;
    std::from_chars(text.data(), text.data() + text.size(), port);
    return text.ends_with('}') ? port + node_id : port;
}

const api::BrokerAddress& overrides_of(const ListenerSpec& listener, const Node& node) {
    static const api::BrokerAddress kNone;
    const auto found = std::ranges::find(listener.brokers, node.id, &api::BrokerAddress::id);
    return found == listener.brokers.end() ? kNone : *found;
}

bool has_registry_route(const api::RegistrySpec& registry, std::string_view kind) {
    return registry.is_wanted() && resources::route_kind(registry.route_type) == kind;
}

bool needs_kind(const api::KafkaCluster& cluster, std::string_view kind) {
    return has_registry_route(cluster.spec.registry, kind) ||
           std::ranges::any_of(cluster.spec.listeners, [kind](const ListenerSpec& listener) {
               return resources::route_kind(listener.type) == kind;
           });
}

// Whether a Service, or a route of this kind, still belongs to a listener and to one of the nodes.
// A broker keeps its address while it has a ClusterNode, even if its pool cannot be planned.
bool is_in_use(const ClusterInput& input, const std::vector<const Node*>& nodes,
               std::string_view kind, const std::string& name, const ServiceView& view) {
    if (view.listener == resources::kRegistryRoute) {
        return has_registry_route(input.cluster.spec.registry, kind);
    }
    const std::vector<ListenerSpec>& listeners = input.cluster.spec.listeners;
    const auto listener = std::ranges::find(listeners, view.listener, &ListenerSpec::name);
    if (listener == listeners.end() || listener->type == "internal" ||
        (kind != "Service" && resources::route_kind(listener->type) != kind)) {
        return false;
    }
    const auto has_id = [&view](const api::ClusterNode& node) {
        return view.node_id == node.spec.node_id;
    };
    const auto has_name = [&](const Node* node) {
        return name == fmt::format("{}-{}", node->name(), listener->name);
    };
    return !view.node_id || std::ranges::any_of(input.nodes, has_id) ||
           std::ranges::any_of(nodes, has_name);
}

void apply_service(const ClusterInput& input, const ServiceSpec& service, ClusterPlan& plan) {
    plan.actions.emplace_back(ApplyObject{resources::service(service)});
    plan_route(input, service, plan);
}

// A kind stays in the status until its last object is known to be gone.
void remove_former_routes(const ClusterInput& input, const std::vector<const Node*>& nodes,
                          ClusterPlan& plan) {
    std::vector<std::string>& kinds = plan.status.route_kinds;
    for (const auto& [kind, routes] : input.routes) {
        for (const auto& [name, view] : routes.objects) {
            if (!is_in_use(input, nodes, kind, name, view)) {
                plan.actions.emplace_back(DeleteObject{.kind = kind,
                                                       .name = name,
                                                       .uid = view.uid,
                                                       .api_version = routes.api_version});
            }
        }
        if (routes.problem.empty() || routes.is_absent) {
            std::erase(kinds, kind);
        }
        if (routes.problem.empty() &&
            (needs_kind(input.cluster, kind) || !routes.objects.empty())) {
            kinds.push_back(kind);
        }
    }
    std::ranges::sort(kinds);
}

std::optional<api::Condition> unknown_brokers(const ClusterInput& input,
                                              const ListenerSpec& listener,
                                              const std::vector<const Node*>& nodes) {
    auto known = to_set<std::int64_t>(nodes, [](const Node* node) { return node->id; });
    for (const api::ClusterNode& node : input.nodes) {
        known.insert(node.spec.node_id);
    }
    std::vector<std::int64_t> unknown;
    for (const api::BrokerAddress& entry : listener.brokers) {
        if (!known.contains(entry.id)) {
            unknown.push_back(entry.id);
        }
    }
    if (known.empty() || unknown.empty()) {
        return std::nullopt;
    }
    return condition(
        std::string(kNetworkWarning), true, "UnknownBroker",
        fmt::format("spec.listeners[{}].brokers has an entry for ID {}, but the brokers have the "
                    "IDs {}: correct the entry, or spec.nodeIdRange of the BrokerPool",
                    listener.name, fmt::join(unknown, ", "), fmt::join(known, ", ")));
}

}  // namespace

bool has_routes(const ListenerSpec& listener) {
    return !resources::route_kind(listener.type).empty();
}

bool leaves_kubernetes(const ListenerSpec& listener) {
    return has_node_ports(listener) || has_routes(listener);
}

std::string configured_host(const ListenerSpec& listener, const Node& node) {
    const std::string& own = overrides_of(listener, node).host;
    return own.empty() ? filled(listener.host_template, node) : own;
}

std::optional<std::int64_t> configured_port(const ListenerSpec& listener, const Node& node) {
    const std::optional<std::int64_t>& own = overrides_of(listener, node).port;
    return own || listener.port_template.empty() ? own : port_of(listener.port_template, node.id);
}

ServiceSpec listener_service(const api::KafkaCluster& cluster, const ListenerSpec& listener) {
    const api::ListenerServices& services = listener.services;
    ServiceSpec service = bootstrap_service(cluster);
    service.name = fmt::format("{}-{}-bootstrap", cluster.metadata.name, listener.name);
    service.ports = {{listener.name, listener.port}};
    service.metadata = services.bootstrap;
    service.ip = services.ip;
    service.exposure = {.listener = listener.name,
                        .type = listener.type == "nodeport"       ? "NodePort"
                                : listener.type == "loadbalancer" ? "LoadBalancer"
                                                                  : "ClusterIP",
                        .node_port = services.bootstrap_node_port.value_or(0),
                        .traffic_policy = services.traffic_policy,
                        .load_balancer_class = services.load_balancer_class,
                        .source_ranges = services.source_ranges,
                        .load_balancer_ip = services.bootstrap_ip,
                        .allocates_node_ports = services.allocates_node_ports};
    if (has_routes(listener)) {
        // A port that all brokers advertise is the port of the controller or gateway.
        const std::string& ports = listener.port_template;
        service.exposure->route = {
            .kind = std::string(resources::route_kind(listener.type)),
            .host = listener.routes.bootstrap_host,
            .port = ports.empty() || ports.ends_with('}') ? kRoutePort : port_of(ports, 0),
            .ingress_class = listener.routes.ingress_class,
            .parents = listener.routes.parents,
            .metadata = listener.routes.bootstrap};
    }
    return service;
}

ServiceSpec broker_service(const api::KafkaCluster& cluster, const ListenerSpec& listener,
                           const Node& node) {
    const api::BrokerAddress& own = overrides_of(listener, node);
    ServiceSpec service = listener_service(cluster, listener);
    service.name = fmt::format("{}-{}", node.name(), listener.name);
    resources::Exposure& exposure = *service.exposure;
    exposure.node_id = node.id;
    exposure.node_port =
        has_node_ports(listener)
            ? own.node_port.value_or(port_of(listener.services.node_port_template, node.id))
            : 0;
    exposure.load_balancer_ip = own.load_balancer_ip;
    service.metadata = filled(listener.services.brokers, node,
                              exposure.route ? api::MetadataTemplate() : own.metadata);
    if (exposure.route) {
        exposure.route->host = configured_host(listener, node);
        exposure.route->metadata = filled(listener.routes.brokers, node, own.metadata);
    }
    return service;
}

void plan_route(const ClusterInput& input, const ServiceSpec& service, ClusterPlan& plan) {
    if (const std::optional<resources::RouteSpec>& route = service.exposure->route) {
        const auto found = input.routes.find(route->kind);
        if (found != input.routes.end() && found->second.problem.empty()) {
            plan.routes.push_back(resources::route(service, found->second.api_version));
        }
    }
}

std::set<std::string> route_kinds(const api::KafkaCluster& cluster) {
    std::set<std::string> kinds;
    for (const resources::RouteKind& one : resources::kRouteKinds) {
        if (needs_kind(cluster, one.kind) ||
            std::ranges::count(cluster.status.route_kinds, one.kind) > 0) {
            kinds.emplace(one.kind);
        }
    }
    return kinds;
}

void plan_listener_services(const ClusterInput& input, const std::vector<const Node*>& nodes,
                            ClusterPlan& plan) {
    const api::KafkaCluster& cluster = input.cluster;
    for (const ListenerSpec& listener : cluster.spec.listeners) {
        // What the API would refuse is not sent, and what exists of it stays as it is.
        if (listener.type == "internal" || bootstrap_fault(cluster, listener)) {
            continue;
        }
        apply_service(input, listener_service(cluster, listener), plan);
        for (const Node* node : nodes) {
            if (!broker_fault(cluster, listener, *node)) {
                apply_service(input, broker_service(cluster, listener, *node), plan);
            }
        }
    }
    for (const auto& [name, view] : input.services) {
        if (!is_in_use(input, nodes, "Service", name, view)) {
            plan.actions.emplace_back(DeleteObject{"Service", name, view.uid});
        }
    }
    remove_former_routes(input, nodes, plan);
}

std::optional<api::Condition> listener_warning(const ClusterInput& input,
                                               const std::vector<const Node*>& nodes) {
    std::vector<api::Condition> all;
    for (const auto& [kind, routes] : input.routes) {
        if (!routes.problem.empty() && (needs_kind(input.cluster, kind) || !routes.is_absent)) {
            all.push_back(
                condition(std::string(kNetworkWarning), true, "RoutesUnavailable", routes.problem));
        }
    }
    for (const ListenerSpec& listener : input.cluster.spec.listeners) {
        if (std::optional<api::Condition> unknown = unknown_brokers(input, listener, nodes)) {
            all.push_back(std::move(*unknown));
        }
        if (!input.environment.network.has_policies && !listener.peers.empty() &&
            listener.peers != "[]") {
            all.push_back(peers_not_enforced(
                fmt::format("spec.listeners[{}].networkPolicyPeers", listener.name)));
        }
    }
    if (all.empty()) {
        return std::nullopt;
    }
    for (std::size_t i = 1; i < all.size(); ++i) {
        all.front().message += "; " + all[i].message;
    }
    return all.front();
}

}  // namespace millrace::kube_operator::reconcile
