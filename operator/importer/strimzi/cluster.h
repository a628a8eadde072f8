// Converts a Kafka and its KafkaNodePools into a CoordinatorEnsemble, a KafkaCluster and BrokerPools.
#pragma once

#include "operator/importer/strimzi/node_ids.h"
#include "operator/importer/strimzi/source.h"

namespace millrace::kube_operator::strimzi {

struct Cluster {
    Source kafka;  // does not exist if the input has only the pools
    std::string name;
    std::string namespace_name;  // of the result; may be empty
    std::vector<NodePool> pools{};
};

NodePool read_node_pool(const Source& resource);

// Whether `watched`, a watchedNamespace of the Entity Operator, is not the cluster's namespace.
bool is_team_namespace(const std::string& watched, const Cluster& cluster);

// Adds the converted resources to `made`. If the Kafka has no KafkaNodePools, a pool with the name
// `pool_name` is added to the cluster for its brokers.
void import_cluster(Cluster& cluster, const std::string& pool_name, bool takes_over,
                    std::vector<nlohmann::json>& made);

}  // namespace millrace::kube_operator::strimzi
