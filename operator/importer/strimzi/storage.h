// Converts Strimzi's `storage` into storage, volumes and claimTemplate of a pool or an ensemble.
#pragma once

#include "operator/importer/strimzi/source.h"

namespace millrace::kube_operator::strimzi {

// The first volume of a JBOD becomes spec.storage, and the n-th after it gets the ID n.
void import_broker_storage(const Source& storage, nlohmann::json& spec);

// Of a JBOD, an ensemble gets the volume that holds the KRaft metadata.
void import_coordinator_storage(const Source& storage, nlohmann::json& spec);

}  // namespace millrace::kube_operator::strimzi
