// The metrics of the health of disks: the reserve, unfinished writes and the scrub.
#pragma once

#include <span>

#include "broker/log/directory/log_directory.h"
#include "lib/metrics/metric_text.h"

namespace millrace::broker::server {

// The directories are online.
void write_disk_metrics(std::span<log::LogDirectory* const> directories, runtime::MetricText& out);

}  // namespace millrace::broker::server
