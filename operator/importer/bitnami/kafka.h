// Converts the StatefulSet with the brokers of Bitnami's kafka chart.
#pragma once

#include "operator/importer/bitnami/workload.h"

namespace millrace::kube_operator::bitnami {

struct ClusterOptions {
    // The CoordinatorEnsemble that replaces their ZooKeeper; empty if that is not in the input.
    std::string ensemble{};
    bool takes_over = false;
    bool has_neighbors = false;  // the input has another Kafka, whose pool needs another name
};

// The KafkaCluster and its BrokerPool.
std::vector<nlohmann::json> import_kafka(const Workload& kafka, const Settings& settings,
                                         const ClusterOptions& options);

}  // namespace millrace::kube_operator::bitnami
