// Makes imported resources start on the claims of the Strimzi clusters that they replace.
#pragma once

#include "operator/importer/strimzi/import.h"

namespace millrace::kube_operator::strimzi {

// outcome: what import_resources made of the objects, with takes_over. A cluster that cannot be
// taken over is an error.
void add_take_over(const std::vector<nlohmann::json>& objects, Outcome& outcome);

}  // namespace millrace::kube_operator::strimzi
