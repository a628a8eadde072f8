// Holds retention and compaction after a take-over or a restore until a person confirms them.
//
// Brokers are started with the hold in their file. A confirmation ends it without a restart, by
// the cluster default "false", which is removed once no running broker has that file.
#pragma once

#include "operator/reconcile/cluster/broker_nodes.h"

namespace millrace::kube_operator::reconcile {

inline constexpr const char* kRetentionHeld = "RetentionHeld";

// Call it before the brokers are built. It sets holds_retention of the nodes, status.retentionHold
// and the condition RetentionHeld, and adds the requests and the marks of the claims.
void plan_retention_hold(const ClusterInput& input, std::vector<PoolNodes>& pools,
                         ClusterPlan& plan);

// Takes the starts of held brokers out of a finished plan, because an override that beats their
// files may still be stored. The condition RetentionHeld names the obstacle.
void defer_held_starts(const ClusterInput& input, std::string_view obstacle, ClusterPlan& plan);

}  // namespace millrace::kube_operator::reconcile
