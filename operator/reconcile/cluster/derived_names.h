// Checks the names, hosts and labels that are derived from a cluster, a pool and a broker ID. The
// CRDs limit each part, but only the operator sees them together.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

struct NameFault {
    std::string reason;  // NameTooLong, InvalidLabel or InvalidHost
    std::string message;
    bool has_address = false;  // the broker can still advertise the listener
};

// Why the bootstrap Service or route of a listener cannot be created.
std::optional<NameFault> bootstrap_fault(const api::KafkaCluster& cluster,
                                         const api::ListenerSpec& listener);
// Why the Service or the route of one broker cannot be created.
std::optional<NameFault> broker_fault(const api::KafkaCluster& cluster,
                                      const api::ListenerSpec& listener,
                                      const resources::Node& node);

// The first fault of any object that the brokers with these IDs need.
std::optional<NameFault> pool_fault(const api::KafkaCluster& cluster, const api::BrokerPool& pool,
                                    const std::set<std::int64_t>& ids);

}  // namespace millrace::kube_operator::reconcile
