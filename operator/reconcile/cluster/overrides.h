// Finds the dynamic settings of brokers that the operator has not set and that contradict the spec.
// They are reported and never removed, since an administrator may have set them on purpose.
#pragma once

#include "operator/reconcile/cluster/broker_nodes.h"

namespace millrace::kube_operator::reconcile {

inline constexpr const char* kSettingsOverridden = "SettingsOverridden";

// Sets or withdraws the condition SettingsOverridden. It stays while a broker that may have the
// override does not answer.
void report_overrides(const ClusterInput& input, const std::vector<PoolNodes>& pools,
                      ClusterPlan& plan);

}  // namespace millrace::kube_operator::reconcile
