// Converts what Strimzi's resources say about pods into podTemplate, claimTemplate and resources.
#pragma once

#include "operator/importer/strimzi/selectors.h"
#include "operator/importer/strimzi/source.h"

namespace millrace::kube_operator::strimzi {

// The places that describe one group of pods.
struct PodSources {
    Source own;     // spec of a KafkaNodePool, spec.kafka or spec.zookeeper
    Source shared;  // spec.kafka for a KafkaNodePool; otherwise the same as `own`

    // A section of a pool's template replaces the same section of its Kafka's template.
    Source section(const std::string& name) const {
        return own["template"][name].or_else(shared["template"][name]);
    }

    // Early releases had affinity and tolerations beside the template.
    Source pod_field(const std::string& name) const {
        return section("pod")[name].or_else(own[name]);
    }
};

// Converts only what lets pods start on the same Kubernetes nodes. The coordinators that replace
// the controller role of brokers get no more: rules that keep brokers apart would make each
// coordinator need a Kubernetes node without a broker.
void import_placement(const PodSources& sources, nlohmann::json& spec);

void import_pods(const PodSources& sources, const PodGroup& pods, nlohmann::json& spec);

}  // namespace millrace::kube_operator::strimzi
