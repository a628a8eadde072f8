// Turns resources of Strimzi (kafka.strimzi.io, up to release 0.45) into ours.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

namespace millrace::kube_operator::strimzi {

// documents: objects, or Lists of them as kubectl prints them. notes gets a line for each thing that was left out or changed,
// "Kind name: path: what".
std::vector<nlohmann::json> import_resources(const std::vector<nlohmann::json>& documents,
                                             std::vector<std::string>& notes);

}  // namespace millrace::kube_operator::strimzi
