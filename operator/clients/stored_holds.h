// Removes overrides of millrace.retention.hold from the coordinators before brokers start. A backup
// contains the override that ended an earlier hold, and it would beat the brokers' files.
#pragma once

#include <functional>

#include "operator/clients/topic_watches.h"

namespace millrace::kube_operator::server {

// Removes the value "false" from the cluster default and from these brokers, which do not run. Calls
// back within a few seconds, with an error unless it is certain that no such value is left.
void remove_stored_releases(const runtime::Runtime& runtime, const zk::ConnectString& coordinators,
                            const TopicWatches::Access& access, const reconcile::NodeIds& brokers,
                            std::move_only_function<void(Status)> then);

}  // namespace millrace::kube_operator::server
