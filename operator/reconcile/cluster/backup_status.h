// status.backup and the conditions BackedUp and BackupWarning, of a cluster or an ensemble.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// Both change the status once a minute at most, unless the reason or the spec changes. They come
// after the plan of the restore.
void report_backup(const ClusterInput& input, ClusterPlan& plan);
void report_backup(const EnsembleInput& input, EnsemblePlan& plan);

}  // namespace millrace::kube_operator::reconcile
