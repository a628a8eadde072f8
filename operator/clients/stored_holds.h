// What is done at the coordinators before restored brokers start. A copy of the volumes contains the
// override of millrace.retention.hold that ended an earlier hold, which would beat the brokers' files.
#pragma once

#include <functional>

#include "operator/clients/topic_watches.h"

namespace millrace::kube_operator::server {

// Removes the value "false" from the cluster default and from these brokers, which do not run. Calls
// back within a few seconds, with an error unless it is certain that no such value is left.
void remove_stored_releases(const runtime::Runtime& runtime, const zk::ConnectString& coordinators,
                            const TopicWatches::Access& access, const reconcile::NodeIds& brokers,
                            std::move_only_function<void(Status)> then);

// Errors: conflict if the chroot has topics, and others if that is not known within a few seconds.
void check_chroot_is_empty(const runtime::Runtime& runtime, const zk::ConnectString& coordinators,
                           const TopicWatches::Access& access,
                           std::move_only_function<void(Status)> then);

}  // namespace millrace::kube_operator::server
