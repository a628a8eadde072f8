#include "operator/reconcile/cluster/derived_names.h"

#include <fmt/format.h>

#include <algorithm>

#include "operator/api/names.h"
#include "operator/reconcile/cluster/listener_services.h"

namespace millrace::kube_operator::reconcile {
namespace {

using Fault = std::optional<NameFault>;

NameFault too_long(std::string_view what, const std::string& name, std::string_view cure) {
    return {"NameTooLong", fmt::format("{} {} has {} characters, and at most {} are allowed: {}",
                                       what, name, name.size(), api::kDnsLabelMax, cure)};
}

Fault label_fault(const api::MetadataTemplate& metadata, std::string_view object,
                  const api::ListenerSpec& listener) {
    const std::string cure = fmt::format("correct the labels in spec.listeners[{}]", listener.name);
    Fault fault;
    for (const auto& [key, value] : metadata.labels) {
        if (value.size() > api::kDnsLabelMax) {
            fault = too_long(fmt::format("on {}, the label {} with the value", object, key), value,
                             cure);
        } else if (!api::is_qualified_name(key) || !api::is_label_value(value) ||
                   key.starts_with("millrace.dev/")) {
            fault = {"InvalidLabel",
                     fmt::format("{} cannot have the label {}={}: names and values consist of "
                                 "letters, digits, '-', '_' and '.', and millrace.dev/ is "
                                 "reserved; {}",
                                 object, key, value, cure)};
        }
        if (fault) {
            fault->has_address = true;
            break;
        }
    }
    return fault;
}

// field: where the spec names the host.
Fault host_fault(const resources::ServiceSpec& service, const api::ListenerSpec& listener,
                 std::string_view field) {
    const resources::RouteSpec& route = *service.exposure->route;
    const std::string cure = fmt::format("set {} in spec.listeners[{}]", field, listener.name);
    if (route.host.empty() && route.kind == "Route") {
        const std::string label = fmt::format("{}-{}", service.name, service.namespace_name);
        return api::is_dns_label(label) ? Fault()
                                        : too_long("OpenShift's default host name", label, cure);
    }
    if (route.host.empty()) {
        return NameFault{"InvalidHost",
                         fmt::format("{} {} has no host: {}", route.kind, service.name, cure)};
    }
    if (!api::is_host_name(route.host)) {
        return NameFault{
            "InvalidHost",
            fmt::format("the host {} of {} {} must be a DNS name in lower case, with "
                        "at most {} characters between dots: {}",
                        route.host, route.kind, service.name, api::kDnsLabelMax, cure)};
    }
    return std::nullopt;
}

Fault service_fault(const resources::ServiceSpec& service, const api::ListenerSpec& listener,
                    std::string_view host_field) {
    if (!api::is_service_name(service.name)) {
        return too_long("the name of Service", service.name,
                        "choose a shorter name for the listener, the BrokerPool or the cluster");
    }
    if (const std::optional<resources::RouteSpec>& route = service.exposure->route) {
        if (Fault fault = host_fault(service, listener, host_field)) {
            return fault;
        }
        if (Fault fault =
                label_fault(route->metadata, route->kind + " " + service.name, listener)) {
            return fault;
        }
    }
    return label_fault(service.metadata, "Service " + service.name, listener);
}

// A controller or gateway tells the brokers apart by nothing but the host name.
bool shares_host(const api::ListenerSpec& listener, const resources::Node& node) {
    const std::string host = configured_host(listener, node);
    const auto is_other = [&](const api::BrokerAddress& entry) {
        return entry.id != node.id && entry.host == host;
    };
    return !host.empty() &&
           (host == listener.host_template || host == listener.routes.bootstrap_host ||
            std::ranges::any_of(listener.brokers, is_other));
}

}  // namespace

Fault bootstrap_fault(const api::KafkaCluster& cluster, const api::ListenerSpec& listener) {
    return service_fault(listener_service(cluster, listener), listener, "routes.bootstrapHost");
}

Fault broker_fault(const api::KafkaCluster& cluster, const api::ListenerSpec& listener,
                   const resources::Node& node) {
    if (listener.type == "internal") {
        return std::nullopt;
    }
    if (has_routes(listener) && shares_host(listener, node)) {
        return NameFault{"InvalidHost",
                         fmt::format("{} needs a host of its own in spec.listeners[{}], not {}: "
                                     "put {{nodeId}} into advertised.hostTemplate, or correct "
                                     "brokers[].host",
                                     node.name(), listener.name, configured_host(listener, node))};
    }
    return service_fault(broker_service(cluster, listener, node), listener,
                         "advertised.hostTemplate or brokers[].host");
}

Fault pool_fault(const api::KafkaCluster& cluster, const api::BrokerPool& pool,
                 const std::set<std::int64_t>& ids) {
    for (const std::int64_t id : ids) {
        const resources::Node node{
            .id = id, .cluster = cluster.metadata.name, .pool = pool.metadata.name};
        if (node.name().size() > api::kDnsLabelMax) {
            return too_long("the name of pod", node.name(),
                            "choose a shorter name for the BrokerPool or the cluster");
        }
        for (const api::ListenerSpec& listener : cluster.spec.listeners) {
            if (Fault fault = broker_fault(cluster, listener, node)) {
                return fault;
            }
            if (Fault fault = bootstrap_fault(cluster, listener)) {
                return fault;
            }
        }
    }
    return std::nullopt;
}

}  // namespace millrace::kube_operator::reconcile
