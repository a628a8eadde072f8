// Finds the settings that the servers run with, as the charts' scripts and Bitnami's images do. A
// source that cannot be read is reported as a loss.
#pragma once

#include "operator/importer/bitnami/workload.h"

namespace millrace::kube_operator::bitnami {

// Both results lack the settings that have no value, and the credentials that come from Secrets.

// server.properties with secretConfig since version 24 of the chart, and variables before.
Settings kafka_settings(const Workload& kafka);
// zoo.cfg or the variables, and the options of the JVM.
Settings zookeeper_settings(const Workload& zookeeper);

}  // namespace millrace::kube_operator::bitnami
