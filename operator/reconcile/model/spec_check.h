// Checks what the CRDs cannot: the keys and values of config, and the pod templates.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// Call it before planning. It puts what is wrong into NodeKnowledge::refused_settings, so that no
// running pod is touched. It removes forbidden entries from the pod templates, because a pod that
// is lost in the meantime is still replaced, and adds the operator's defaults to them.
void screen_specs(ClusterInput& input);
void screen_specs(EnsembleInput& input);

}  // namespace millrace::kube_operator::reconcile
