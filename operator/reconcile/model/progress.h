// The conditions Reconciling and Stalled, from which kstatus (Flux, Helm) tells whether a resource
// is done. They summarize the rest of a status, so they are set last. At most one is present.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// The reason of Stalled that mark_stalled() sets for a rollout. It takes precedence over others.
inline constexpr std::string_view kNoProgress = "NoProgress";

// For a KafkaUser, a ClusterLink, a Rebalance or a BrokerPool without a cluster.
void mark_progress(std::vector<api::Condition>& conditions, std::int64_t generation, WallTime now);

// These include the ClusterNodes and the pools of the plan. Pools share their cluster's rollout.
void mark_progress(EnsemblePlan& plan, WallTime now);
void mark_progress(ClusterPlan& plan, WallTime now);

// Also records the generation as observed, because kstatus reads no condition before that.
void mark_progress(api::KafkaTopicStatus& status, std::int64_t generation, WallTime now);

}  // namespace millrace::kube_operator::reconcile
