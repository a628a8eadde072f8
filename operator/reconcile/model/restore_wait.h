// What waits while a KafkaCluster starts from a backup.
#pragma once

#include "operator/api/kafka_cluster.h"

namespace millrace::kube_operator::reconcile {

inline constexpr const char* kWaitingForRestore = "WaitingForRestore";
inline constexpr const char* kRestoreIgnored = "RestoreIgnored";  // a condition, and its reason

// Whether the brokers are at work on a restore.
bool is_restoring(const api::RestoreStatus& restore);
// Whether a restore is wanted and has changed nothing yet, or has failed.
bool is_restore_pending(const api::RestoreStatus& restore);

// Whether the cluster is closed to clients, or will be once it has brokers.
bool awaits_restore(const api::KafkaCluster& cluster);

// The condition Ready of a topic or a user that waits for that; none: it need not.
std::optional<api::Condition> restore_wait(const api::KafkaCluster& cluster);

}  // namespace millrace::kube_operator::reconcile
