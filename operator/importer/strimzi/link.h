// Proposes the ClusterLink that copies the records of a KRaft cluster, which cannot be taken over.
#pragma once

#include <optional>

#include "operator/importer/strimzi/cluster.h"

namespace millrace::kube_operator::strimzi {

// Returns nothing for a cluster in ZooKeeper mode, or if no listener fits. A note says what to do.
std::optional<nlohmann::json> propose_link(const Cluster& cluster);

}  // namespace millrace::kube_operator::strimzi
