// Converts the StatefulSet of Bitnami's zookeeper chart.
#pragma once

#include "operator/importer/bitnami/workload.h"

namespace millrace::kube_operator::bitnami {

struct EnsembleOptions {
    bool takes_over = false;
    bool serves_kafka = false;  // brokers in the same input use it
};

// The CoordinatorEnsemble, which has the name of the StatefulSet.
nlohmann::json import_zookeeper(const Workload& zookeeper, EnsembleOptions options);

}  // namespace millrace::kube_operator::bitnami
