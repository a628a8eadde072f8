// The number of groups that this broker coordinates, by type and state.
#pragma once

#include "broker/group/coordinator.h"
#include "lib/metrics/metric_text.h"

namespace millrace::broker::server {

// Visits each group once.
void write_group_metrics(const group::Coordinator& groups, runtime::MetricText& out);

}  // namespace millrace::broker::server
