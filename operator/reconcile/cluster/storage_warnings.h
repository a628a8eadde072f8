// The conditions for what brokers report of their logs and their bucket. Those brokers still serve,
// so the cluster stays ready.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

inline constexpr const char* kRecordsWarning = "RecordsWarning";
inline constexpr const char* kBucketWarning = "BucketWarning";
inline constexpr const char* kExpiryWarning = "ExpiryWarning";

// Each condition names its gravest trouble, and ends only when all brokers answer or are lost.
void report_storage_warnings(const ClusterInput& input, std::vector<api::Condition>& conditions);

}  // namespace millrace::kube_operator::reconcile
