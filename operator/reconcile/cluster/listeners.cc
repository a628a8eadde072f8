#include "operator/reconcile/cluster/listeners.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/base/ip_address.h"
#include "lib/base/text.h"
#include "operator/reconcile/cluster/derived_names.h"
#include "operator/reconcile/cluster/inner_tls.h"
#include "operator/reconcile/cluster/listener_services.h"
#include "operator/reconcile/cluster/plan_console.h"
#include "operator/reconcile/cluster/plan_registry.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/nodes/machine_values.h"
#include "operator/reconcile/nodes/network.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/resources/registry.h"

namespace millrace::kube_operator::reconcile {
namespace {

using api::ListenerSpec;
using resources::Node;
using resources::ServiceSpec;

constexpr std::int64_t kPortMax = 65535;

bool is_between_brokers(const ListenerSpec& listener) {
    return listener.name == kInterPlain || listener.name == kInterTls;
}

// Whether the operator's certificates get the listener's addresses, perhaps after a pod is created.
bool has_certified_addresses(const ListenerSpec& listener) {
    return listener.tls && listener.certificate.secret.empty() && listener.type != "internal";
}

// Where clients find a Service. The host is empty, or the port 0, while Kubernetes has not given it.
struct Address {
    std::string host;
    std::int64_t port = 0;

    bool is_known() const { return !host.empty() && port > 0; }
    std::string text() const { return host_and_port(host, port); }
};

Address route_address(const ClusterInput& input, const ServiceSpec& service) {
    const resources::RouteSpec& route = *service.exposure->route;
    const auto routes = input.routes.find(route.kind);
    const bool is_chosen = route.host.empty() && routes != input.routes.end() &&
                           routes->second.objects.contains(service.name);
    return {is_chosen ? routes->second.objects.at(service.name).ingress : route.host, route.port};
}

// For an address inside Kubernetes.
Address with_domain(const ClusterInput& input, const ListenerSpec& listener, Address address) {
    if (listener.uses_cluster_domain) {
        address.host += "." + input.environment.network.cluster_domain;
    }
    return address;
}

Address address_of(const ClusterInput& input, const ServiceSpec& service) {
    if (service.exposure->route) {
        return route_address(input, service);
    }
    const ServiceView view = value_or(input.services, service.name, {});
    if (service.exposure->type == "NodePort") {
        return {std::string(resources::kHostAddress), view.node_port};
    }
    return {
        service.exposure->type == "LoadBalancer" ? view.ingress : resources::service_host(service),
        service.ports.front().number};
}

Address advertised(const ClusterInput& input, const ListenerSpec& listener, const Node& node) {
    Address address = listener.type == "internal"
                          ? Address{resources::node_host(node), listener.port}
                          : address_of(input, broker_service(input.cluster, listener, node));
    address = with_domain(input, listener, std::move(address));
    if (listener.type == "nodeport") {
        address.host = machine_host_reference(listener);
    }
    if (std::string host = configured_host(listener, node); !host.empty()) {
        address.host = std::move(host);
    }
    address.port = configured_port(listener, node).value_or(address.port);
    return address;
}

std::vector<const Node*> all_nodes(const std::vector<PoolNodes>& pools) {
    std::vector<const Node*> nodes;
    for (const PoolNodes& pool : pools) {
        for (const std::vector<Node>* some : {&pool.nodes, &pool.unborn}) {
            for (const Node& node : *some) {
                nodes.push_back(&node);
            }
        }
    }
    return nodes;
}

void plan_cluster_services(const ClusterInput& input, const ListenerLayout& layout,
                           const std::vector<const Node*>& nodes, ClusterPlan& plan) {
    // An alias cannot replace the Service of a listener, which leads to the brokers as well.
    api::ServiceTemplates templates = input.cluster.spec.services;
    for (const ListenerSpec& listener : input.cluster.spec.listeners) {
        if (listener.type != "internal" && !templates.aliases.empty()) {
            std::erase(templates.aliases, listener_service(input.cluster, listener).name);
            for (const Node* node : nodes) {
                std::erase(templates.aliases, broker_service(input.cluster, listener, *node).name);
            }
        }
    }
    ServiceSpec bootstrap = bootstrap_service(input.cluster);
    std::vector<resources::Port> all_ports{{"admin", resources::kBrokerAdminPort}};
    for (const ListenerSpec& listener : layout.listeners) {
        (is_between_brokers(listener) ? all_ports : bootstrap.ports)
            .push_back({listener.name, listener.port});
    }
    // Which of two listeners between brokers comes first changes during a roll.
    std::ranges::sort(all_ports, {}, &resources::Port::number);
    plan_common_services(std::move(bootstrap), all_ports, templates, input.known.network,
                         plan.actions);
}

// Brokers that share their listener with all clients need no policy.
std::vector<resources::Ingress> policy_rules(const ClusterInput& input,
                                             const ListenerLayout& layout) {
    if (!layout.has_own_listener) {
        return {};
    }
    std::vector<resources::Ingress> rules{
        {.ports = {{"admin", resources::kBrokerAdminPort}}, .admits_mesh = false}};
    const auto login = registry_login_listener(input.cluster).value_or(std::nullopt);
    for (const ListenerSpec& listener : layout.listeners) {
        resources::Ingress rule{.ports = {{listener.name, listener.port}}};
        if (is_between_brokers(listener)) {
            rule.from_own_nodes = true;
            rule.operator_namespace = input.environment.operator_namespace;
        } else {
            rule.peers = listener.peers;
        }
        if (!rule.peers.empty() && listener.name == console_listener_name(input)) {
            rules.push_back(console_ingress(input.cluster.metadata.name, rule.ports.front()));
        }
        const bool checks_logins = !rule.peers.empty() && login && login->name == listener.name;
        if (input.cluster.spec.registry.is_wanted() && (rule.from_own_nodes || checks_logins)) {
            rules.push_back(labelled_ingress(resources::kLabelRegistry, input.cluster.metadata.name,
                                             rule.ports.front()));
        }
        rules.push_back(std::move(rule));
    }
    return rules;
}

// The names and addresses by which clients may come to a broker.
std::set<std::string> names_of(const ClusterInput& input, const Node& node) {
    const std::string own = resources::node_host(node);
    const NetworkOptions& network = input.environment.network;
    std::set<std::string> names = service_names(bootstrap_service(input.cluster),
                                                input.cluster.spec.services.aliases, network);
    names.insert({own, own + "." + network.cluster_domain});
    for (const ListenerSpec& listener : input.cluster.spec.listeners) {
        if (!listener.tls) {
            continue;
        }
        names.insert(listener.alternative_names.begin(), listener.alternative_names.end());
        names.insert(advertised(input, listener, node).host);
        if (listener.type == "nodeport") {
            // A node port of any machine leads to any broker.
            for (const PodView& pod : input.pods) {
                names.insert({pod.host_ip, machine_host(input, pod, listener)});
            }
        }
        if (listener.type != "internal") {
            const ServiceSpec bootstrap = listener_service(input.cluster, listener);
            names.merge(service_names(bootstrap, {}, network));
            names.insert(address_of(input, bootstrap).host);
        }
    }
    // An outdated pod advertises its former addresses, and waits for them if its container restarts.
    if (const PodView* pod = find_pod(input.pods, node.name())) {
        names.insert(pod->certified_hosts.begin(), pod->certified_hosts.end());
    }
    std::erase_if(names, [](const std::string& name) { return name.starts_with("$("); });
    names.erase("");
    return names;
}

// A bootstrap address leads to any broker that serves. Returns one whose certificate may lack the
// host, or null. A broker that does not answer takes no address out of the status.
const PodView* uncertified_broker(const ClusterInput& input, const ListenerSpec& listener,
                                  const Address& address) {
    const auto* shown =
        find_by(input.cluster.status.listeners, listener.name, &api::ListenerStatus::name);
    const bool is_shown =
        shown != nullptr && std::ranges::count(words_of(shown->bootstrap, ","),
                                               with_domain(input, listener, address).text()) > 0;
    const std::string host = java_address(address.host);
    return find_by(input.pods, true, [&](const PodView& pod) {
        const BrokerReport* report = find_by(input.reports, pod.node_id, &BrokerReport::broker_id);
        if (report != nullptr && report->served_names) {
            return serves(pod) && !report->served_names->contains(host);
        }
        // An answer without a controller may be from before the broker loaded its certificate.
        return serves(pod) && !is_shown && (report == nullptr || !report->controller_id);
    });
}

// `awaited` gets the reason if an address is left out because a certificate lacks it.
std::string bootstrap_of(const ClusterInput& input, const ListenerSpec& listener,
                         std::string& awaited) {
    const auto is_certified = [&](const Address& address) {
        const PodView* pod = has_certified_addresses(listener)
                                 ? uncertified_broker(input, listener, address)
                                 : nullptr;
        if (pod != nullptr) {
            awaited = fmt::format(
                "listener {} waits for {} to load a certificate that names {}; if that takes "
                "more than a few minutes, look at its kubelet and its log, or delete the pod",
                listener.name, pod->name, address.host);
        }
        return pod == nullptr;
    };
    const bool is_local = input.environment.addressing == Addressing::pod_ip;
    const Address service =
        listener.type == "internal"
            ? Address{resources::service_host(bootstrap_service(input.cluster)), listener.port}
            : address_of(input, listener_service(input.cluster, listener));
    const bool by_machines = service.host == resources::kHostAddress;
    if (!by_machines && (leaves_kubernetes(listener) || !is_local)) {
        return service.is_known() && is_certified(service)
                   ? with_domain(input, listener, service).text()
                   : "";
    }
    constexpr std::size_t kAddressesMax = 64;
    std::vector<std::string> addresses;
    for (const PodView& pod : input.pods) {
        const Address one{by_machines ? machine_host(input, pod, listener) : pod.ip, service.port};
        if (serves(pod) && one.is_known() && addresses.size() < kAddressesMax &&
            std::ranges::find(addresses, one.text()) == addresses.end() &&
            (!by_machines || is_certified(one))) {
            addresses.push_back(one.text());
        }
    }
    return fmt::format("{}", fmt::join(addresses, ","));
}

// Empty when only brokers and the operator can change the ACLs and passwords there.
std::string open_coordinators(const ClusterInput& input) {
    if (!input.ensemble) {
        const api::CoordinatorAccess& access = input.cluster.spec.access;
        if (!access.proves_identity()) {
            return "any client that reaches the coordinators can change ACLs and passwords: see tls and "
                   "authentication of spec.coordinator";
        }
        return access.has_tls()
                   ? ""
                   : "brokers connect to the coordinators without TLS: see spec.coordinator.tls";
    }
    const api::CoordinatorEnsemble& ensemble = *input.ensemble;
    const bool is_closed =
        ensemble.status.tls == "Required" &&
        api::find_condition(ensemble.status.conditions, "Unprotected") == nullptr;
    return is_closed || (!ensemble.spec.peers.empty() && input.environment.network.has_policies)
               ? ""
               : "the coordinators, which hold ACLs and passwords, accept every client: see tls and "
                 "networkPolicyPeers of the CoordinatorEnsemble";
}

// Where somebody gets in without a login although that is hardly meant; none: nowhere.
std::optional<api::Condition> open_ways(const ClusterInput& input, const ListenerLayout& layout) {
    const api::KafkaClusterSpec& spec = input.cluster.spec;
    const bool authorizes = !spec.security.authorization.empty();
    const bool has_login = authorizes || std::ranges::any_of(spec.listeners, [](const auto& one) {
                               return !one.authentication.empty();
                           });
    std::vector<std::string> ways;
    bool to_the_world = false;
    for (const ListenerSpec& listener : listeners_of(spec)) {
        if (listener.authentication.empty() && leaves_kubernetes(listener)) {
            to_the_world = true;
            ways.push_back(fmt::format(
                "listener {} is open outside Kubernetes without authentication", listener.name));
        } else if (listener.authentication.empty() && has_login && !authorizes) {
            ways.push_back(fmt::format("listener {} needs no login", listener.name));
        }
    }
    const bool closes = std::ranges::any_of(input.pods, [&](const PodView& pod) {
        return std::ranges::any_of(pod.ports, [&](const resources::Port& port) {
            return port.name != kInterTls &&
                   std::ranges::find(layout.listeners, port.name, &ListenerSpec::name) ==
                       layout.listeners.end();
        });
    });
    if (has_login && (closes || !layout.former.empty())) {
        ways.emplace_back("former listeners stay open until the brokers have been restarted");
    }
    if (has_login && spec.registry.is_wanted() && spec.registry.allows_anonymous) {
        ways.emplace_back("the schema registry needs no login");
    }
    if (const std::string way = open_coordinators(input); has_login && !way.empty()) {
        ways.push_back(way);
    }
    if (ways.empty()) {
        return std::nullopt;
    }
    return condition("Unprotected", true, to_the_world ? "OpenToTheWorld" : "OpenInside",
                     fmt::format("{}", fmt::join(ways, "; ")));
}

}  // namespace

ServiceSpec bootstrap_service(const api::KafkaCluster& cluster) {
    return {.name = cluster.metadata.name + "-bootstrap",
            .namespace_name = cluster.metadata.namespace_name,
            .cluster = cluster.metadata.name,
            .role = resources::Role::broker,
            .owner = {"KafkaCluster", cluster.metadata.name, cluster.metadata.uid}};
}

std::string give_listeners(const ClusterInput& input, const ListenerLayout& layout, Node& node) {
    std::string missing = layout.needs_certificates ? input.certificates_problem : "";
    std::vector<std::string> bound;
    std::vector<std::string> told;
    for (const ListenerSpec& listener : layout.listeners) {
        const Address address = advertised(input, listener, node);
        const std::optional<NameFault> fault = broker_fault(input.cluster, listener, node);
        if (fault && !fault->has_address) {
            missing = fault->message;
        } else if (!address.is_known()) {
            missing =
                fmt::format("{} {} has no address yet", has_routes(listener) ? "Route" : "Service",
                            broker_service(input.cluster, listener, node).name);
        } else if (address.port > kPortMax) {
            missing = fmt::format("portTemplate of listener {} gives {} the port {}, above {}",
                                  listener.name, node.name(), address.port, kPortMax);
        } else {
            const std::string name = upper_case(listener.name);
            bound.push_back(fmt::format("{}://{}:{}", name, resources::kAnyAddress, listener.port));
            told.push_back(fmt::format("{}://{}", name, address.text()));
            node.ports.push_back({listener.name, listener.port});
            // A broker with data must not wait for a certificate that cannot be issued.
            if (has_certified_addresses(listener) && input.certificates_problem.empty()) {
                node.certified_listeners.push_back(listener.name);
            }
        }
    }
    node.mounts_certificates = layout.needs_certificates;
    node.arguments.insert(
        node.arguments.end(),
        {"--override", fmt::format("listeners={}", fmt::join(bound, ",")), "--override",
         fmt::format("advertised.listeners={}", fmt::join(told, ","))});
    return missing;
}

void plan_listeners(const ClusterInput& input, const std::vector<PoolNodes>& pools,
                    ClusterPlan& plan) {
    const ListenerLayout layout = listener_layout(input);
    const std::vector<const Node*> nodes = all_nodes(pools);
    // A cluster none of whose brokers can be created gets no Services either.
    if (!nodes.empty() || !input.nodes.empty() ||
        std::ranges::none_of(pools, &PoolNodes::has_name_fault)) {
        plan_cluster_services(input, layout, nodes, plan);
        plan_listener_services(input, nodes, plan);
        plan_network_policy(bootstrap_service(input.cluster), policy_rules(input, layout),
                            input.environment.network, input.known.network, plan.actions);
    }
    stamp_or_withdraw(plan.status.conditions, kNetworkWarning, listener_warning(input, nodes),
                      input.cluster.metadata.generation, input.environment.now);
    for (const Node* node : nodes) {
        if (layout.needs_certificates) {
            const PodView* pod = find_pod(input.pods, node->name());
            const bool is_awaited = pod != nullptr && pod->machine.values != node->machine_values;
            plan.certificates.push_back({*node, names_of(input, *node), is_awaited});
        }
    }
    plan.status.admin_tls = layout.needs_certificates && knows_admin_tls(input);
    plan.status.listeners.clear();
    for (const ListenerSpec& listener : listeners_of(input.cluster.spec)) {
        plan.status.listeners.push_back(
            {listener.name, bootstrap_of(input, listener, plan.awaited_certificate)});
    }
    stamp_or_withdraw(plan.status.conditions, "Unprotected", open_ways(input, layout),
                      input.cluster.metadata.generation, input.environment.now);
}

}  // namespace millrace::kube_operator::reconcile
