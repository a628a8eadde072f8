// spec.restoreFrom of a KafkaCluster. Its first brokers are started with
// millrace.restore.expected, which closes only a cluster without topics. The restore is ordered
// only while the controller says that the cluster is closed.
#pragma once

#include "operator/reconcile/cluster/broker_nodes.h"
#include "operator/reconcile/cluster/restore_request.h"

namespace millrace::kube_operator::reconcile {

// Decides whether a spec.restoreFrom that is new applies, as far as that needs no broker. It sets
// status.restore of the input, before anything else is decided.
void screen_restore(ClusterInput& input);

// Whether the pass should ask the controller about backups.
bool needs_backup_view(const api::KafkaCluster& cluster);

// Why no broker may be started yet, for want of what the backup or the restore needs.
std::optional<api::Condition> backup_start_obstacle(const ClusterInput& input);

// Gives a broker, whose file is final, the key and what closes the cluster.
void give_broker_backup(const ClusterInput& input, const api::Bucket& bucket, bool is_frozen,
                        resources::Node& node);

// Call it after the brokers are built. It sets status.restore, and adds the order, the
// confirmation, the Events and the marks of the claims.
void plan_restore(const ClusterInput& input, const std::vector<PoolNodes>& pools,
                  ClusterPlan& plan);

// The condition Ready while clients are not served because of a restore.
std::optional<api::Condition> restore_readiness(const ClusterInput& input,
                                                const api::RestoreStatus& restore);

}  // namespace millrace::kube_operator::reconcile
