// Finds programs that run before a server and are not the chart's. They can change any setting, so
// each is reported as a loss.
#pragma once

#include "operator/importer/bitnami/workload.h"

namespace millrace::kube_operator::bitnami {

// Checks the command, the chart's scripts with extraInit, and mounts that replace or add scripts of
// the image.
void check_start(const Workload& server);

// Checks the init containers that can write this file of the server.
void check_writers_of(const Workload& server, const std::string& path);

}  // namespace millrace::kube_operator::bitnami
