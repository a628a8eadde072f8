// The Services and routes of the listeners that are not internal.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// Whether the listener has an Ingress, a TLSRoute or a Route in front of each Service.
bool has_routes(const api::ListenerSpec& listener);
bool leaves_kubernetes(const api::ListenerSpec& listener);

// The host and the port that the spec of the listener gives a broker, if it gives one.
std::string configured_host(const api::ListenerSpec& listener, const resources::Node& node);
std::optional<std::int64_t> configured_port(const api::ListenerSpec& listener,
                                            const resources::Node& node);

resources::ServiceSpec listener_service(const api::KafkaCluster& cluster,
                                        const api::ListenerSpec& listener);
resources::ServiceSpec broker_service(const api::KafkaCluster& cluster,
                                      const api::ListenerSpec& listener,
                                      const resources::Node& node);

// The kinds of routes that the cluster needs or may still have.
std::set<std::string> route_kinds(const api::KafkaCluster& cluster);

// Applies the Services and routes of the nodes, and deletes those of former listeners and brokers.
void plan_listener_services(const ClusterInput& input,
                            const std::vector<const resources::Node*>& nodes, ClusterPlan& plan);

// The condition NetworkWarning, if there is a reason for it.
std::optional<api::Condition> listener_warning(const ClusterInput& input,
                                               const std::vector<const resources::Node*>& nodes);
// Adds the route to a Service, if it has one and the kind is available.
void plan_route(const ClusterInput& input, const resources::ServiceSpec& service,
                ClusterPlan& plan);

}  // namespace millrace::kube_operator::reconcile
