// The metrics of the queues that this broker leads, and of its share sessions.
#pragma once

#include "broker/queue/delivery/queues.h"
#include "lib/metrics/metric_text.h"

namespace millrace::broker::server {

void write_queue_metrics(const queue::Queues& queues, runtime::MetricText& out);

}  // namespace millrace::broker::server
