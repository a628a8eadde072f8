// The state of the snapshots in a bucket: /v1/backup, and metrics.
#pragma once

#include "coordinator/backup/bucket_backup.h"
#include "lib/http/admin_http.h"
#include "lib/metrics/metrics.h"

namespace millrace::coordinator::server {

// The node and the backup must outlive the server and the registry.
void add_bucket_routes(Node& node, const backup::BucketBackup& bucket, runtime::AdminHttp& http);
void register_bucket_metrics(Node& node, const backup::BucketBackup& bucket,
                             runtime::Metrics& metrics);

}  // namespace millrace::coordinator::server
