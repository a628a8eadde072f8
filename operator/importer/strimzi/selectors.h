// Rewrites label selectors that find pods by Strimzi's labels, which our pods do not have.
#pragma once

#include "operator/importer/strimzi/source.h"
#include "operator/resources/node.h"

namespace millrace::kube_operator::strimzi {

// The pods that a template is for.
struct PodGroup {
    std::string cluster;
    resources::Role role = resources::Role::broker;
};

// `copy` is the value of `source`: an affinity or a list of topology spread constraints. Each
// selector in it that has labels of Strimzi gets a note.
void translate_selectors(const Source& source, const PodGroup& pods, nlohmann::json& copy);

}  // namespace millrace::kube_operator::strimzi
