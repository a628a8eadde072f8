// Converts the listeners of a Kafka into those of a KafkaCluster.
#pragma once

#include "operator/importer/strimzi/listener_addresses.h"
#include "operator/importer/strimzi/source.h"

namespace millrace::kube_operator::strimzi {

// `kafka` is spec.kafka. Its listeners are a list, or the object with plain, tls and external that
// releases before 0.20 had. The result is a list with at least one listener.
nlohmann::json import_listeners(const Source& kafka, const Brokers& brokers);

}  // namespace millrace::kube_operator::strimzi
