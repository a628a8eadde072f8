// The maintenance windows of a rollout.
#pragma once

#include "lib/base/time.h"
#include "operator/api/shared_fields.h"

namespace millrace::kube_operator::reconcile {

// When the next window opens. None while one is open, and when there is no window at all.
std::optional<WallTime> next_window(const std::vector<api::MaintenanceWindow>& windows,
                                    WallTime now);

}  // namespace millrace::kube_operator::reconcile
