// Converts the host names and ports of one listener, and its entries for single brokers.
#pragma once

#include "operator/importer/strimzi/node_ids.h"
#include "operator/importer/strimzi/source.h"

namespace millrace::kube_operator::strimzi {

// What listeners need to know about the brokers of their Kafka.
struct Brokers {
    std::string cluster;
    BrokerIds ids;           // empty if the IDs are unknown
    bool has_pools = false;  // if so, our pods have the same names as Strimzi's
};

// Whether clients reach our listener through an Ingress, a Route or a TLSRoute.
bool has_routes(const nlohmann::json& listener);

// Takes a text with {nodeId} or {nodePodName}, and returns one that gives the same names.
std::string take_name_template(const Source& text, const Brokers& brokers);

// `listener` already has its type.
void import_addresses(const Source& configuration, const Brokers& brokers,
                      nlohmann::json& listener);

}  // namespace millrace::kube_operator::strimzi
