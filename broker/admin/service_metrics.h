// The metrics of what a registered broker serves: partitions, topics, requests, groups.
#pragma once

#include <functional>

#include "broker/api/call/services.h"
#include "lib/metrics/metric_text.h"

namespace millrace::broker::server {

// Writes the series of partitions and topics from a copy of their figures. That takes long with
// many partitions, and may run on any thread.
using LongSeries = std::move_only_function<void(runtime::MetricText&)>;

// Reads memory only. Time and text grow with the partitions: 4 series for each replica, 13 more for each leader.
[[nodiscard]] LongSeries write_service_metrics(const api::Services& services,
                                               runtime::MetricText& out);

}  // namespace millrace::broker::server
