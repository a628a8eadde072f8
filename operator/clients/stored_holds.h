// Removes overrides of millrace.retention.hold from the coordinators before brokers start. A backup
// contains the override that ended an earlier hold, and it would beat the brokers' files.
#pragma once

#include "operator/clients/topic_watches.h"

namespace millrace::kube_operator::server {

// Removes the value "false" from the cluster default and from these brokers, which do not run. Calls
// back within a few seconds. A failure is only logged, because brokers must also start where the
// operator cannot reach their coordinators; the plan then removes the override once they serve.
void remove_stored_releases(const runtime::Runtime& runtime, const zk::ConnectString& coordinators,
                            const TopicWatches::Access& access, const reconcile::NodeIds& brokers,
                            runtime::Task then);

}  // namespace millrace::kube_operator::server
