// Reads the objects of a cluster's web console from the caches.
#pragma once

#include "operator/state/caches.h"

namespace millrace::kube_operator::server {

reconcile::ConsoleView read_console(const Caches& caches, const api::KafkaCluster& cluster);

}  // namespace millrace::kube_operator::server
