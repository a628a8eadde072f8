// When a resource is reconciled again if no watch reports a change.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

inline constexpr Duration kWhileUnsettled = 1s;  // the resource is not ready, or is rolling
inline constexpr Duration kWhileSettled = 10s;

Duration requeue_after(const ClusterPlan& plan);
Duration requeue_after(const EnsemblePlan& plan);

}  // namespace millrace::kube_operator::reconcile
