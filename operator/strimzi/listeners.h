// The listeners of a Strimzi Kafka as those of a KafkaCluster.
#pragma once

#include "operator/strimzi/source.h"

namespace millrace::kube_operator::strimzi {

// listeners: a list, or the object with plain, tls and external that releases before 0.20 had. The result is a list.
nlohmann::json import_listeners(const Source& listeners);

}  // namespace millrace::kube_operator::strimzi
