// Checks imported resources as the API server does when they are created.
#pragma once

#include "operator/importer/strimzi/import.h"

namespace millrace::kube_operator::strimzi {

// Adds an error for each field that the schemas and CEL rules of our CRDs refuse, and for two
// resources of the same name. Resources of other API groups are checked only for the latter.
void check_resources(Outcome& outcome);

}  // namespace millrace::kube_operator::strimzi
