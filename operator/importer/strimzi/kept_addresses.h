// Keeps the addresses that the clients of a Strimzi cluster use, for a take-over.
#pragma once

#include "operator/importer/strimzi/node_ids.h"
#include "operator/importer/strimzi/source.h"

namespace millrace::kube_operator::strimzi {

// spec: that of the KafkaCluster, with its listeners. It gets the bootstrap addresses in the Kafka's
// status.listeners. An address that clients are configured with and that changes is a loss. One that
// they learn from the brokers is a note.
void keep_addresses(const Source& kafka, const BrokerIds& ids, nlohmann::json& spec);

}  // namespace millrace::kube_operator::strimzi
