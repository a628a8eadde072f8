// Converts the listeners of the brokers, and reports what their clients would lose.
#pragma once

#include "operator/importer/bitnami/workload.h"

namespace millrace::kube_operator::bitnami {

// service: the chart's Service, whose ports clients know. Null JSON if the input does not have it.
nlohmann::json import_listeners(const Workload& kafka, const Settings& settings,
                                const nlohmann::json& service);

}  // namespace millrace::kube_operator::bitnami
