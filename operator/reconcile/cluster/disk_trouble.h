// Why a cluster with a full or hanging disk is not ready.
#pragma once

#include <optional>
#include <vector>

#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/reports.h"

namespace millrace::kube_operator::reconcile {

// Names the first log directory that takes no records.
std::optional<api::Condition> disk_trouble(const std::vector<BrokerReport>& reports);

}  // namespace millrace::kube_operator::reconcile
