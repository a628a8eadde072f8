// Finds the IDs that Strimzi gives to the nodes of its pools, and keeps them for our brokers.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "operator/importer/strimzi/source.h"

namespace millrace::kube_operator::strimzi {

struct IdRange {
    std::int64_t start = 0;
    std::int64_t end = 0;
};

struct NodePool {
    Source resource;  // a KafkaNodePool, or a Kafka that has none
    Source spec;      // its spec, or spec.kafka
    bool has_brokers = true;
    bool has_controllers = false;
    std::vector<std::int64_t> ids{};  // Strimzi's IDs, in ascending order
    bool ids_are_guessed = false;     // neither the status nor an annotation names them
    std::string name{};               // of the BrokerPool
    std::optional<IdRange> range{};   // nodeIdRange; unset if the default fits
};

// Our broker ID for each of Strimzi's broker IDs.
using BrokerIds = std::map<std::int64_t, std::int64_t>;

// spec.replicas, within 0 to 1000.
std::int64_t replicas_of(const Source& spec);

// Fills `ids`, as Strimzi's NodeIdAssignor does. `listeners` are those of the pools' Kafka.
void find_node_ids(std::vector<NodePool>& pools, const Source& listeners);

// Fills `range` of the pools. A range has no gaps, so brokers are renumbered where their
// IDs have gaps, unless `keeps_ids` is set.
BrokerIds set_id_ranges(std::vector<NodePool>& pools, const Source& listeners, bool keeps_ids);

}  // namespace millrace::kube_operator::strimzi
