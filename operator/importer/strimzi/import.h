// Converts Strimzi resources (kafka.strimzi.io, v1alpha1 to v1) into ours.
#pragma once

#include <cstdint>
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "operator/importer/conversion/losses.h"

namespace millrace::kube_operator::strimzi {

struct Options {
    std::string namespace_name{};  // for each cluster and the resources beside it; empty: unchanged
    // Brokers are not renumbered, even if their IDs have gaps, and losses are not mere notes.
    bool takes_over = false;
};

// Notes and errors have the form "Kind name: path: text".
struct Outcome {
    std::vector<nlohmann::json> resources;
    // ClusterLinks. They are printed as comments, because they need preparation at the source.
    std::vector<nlohmann::json> proposals;
    std::vector<std::string> notes;        // one for each field that was changed or left out
    std::vector<std::string> errors;       // if there are any, the resources must not be applied
    std::vector<conversion::Loss> losses;  // of a take-over
    // Strimzi's IDs, by "namespace/name" of the BrokerPool
    std::map<std::string, std::vector<std::int64_t>> node_ids;
};

// `objects` are those of kube::parse_manifest. Pass the outcome to check_resources.
Outcome import_resources(const std::vector<nlohmann::json>& objects, const Options& options);

}  // namespace millrace::kube_operator::strimzi
