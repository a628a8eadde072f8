// The metrics of cluster links and of their topics.
#pragma once

#include <vector>

#include "lib/kafka/links.h"
#include "lib/metrics/metric_text.h"

namespace millrace::broker::server {

// Writes nothing without links. It reads only its arguments, so it may run on any thread.
void write_link_metrics(const std::vector<kafka::DescribeLinksResponse::Link>& links,
                        runtime::MetricText& out);

}  // namespace millrace::broker::server
