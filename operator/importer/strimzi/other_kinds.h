// Says what to do with the resources that the import does not convert.
#pragma once

#include "operator/importer/strimzi/cluster.h"

namespace millrace::kube_operator::strimzi {

void advise_on(const Source& resource, const std::vector<Cluster>& clusters);

}  // namespace millrace::kube_operator::strimzi
