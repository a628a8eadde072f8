// The metrics of backups and restores.
#pragma once

#include "broker/api/call/backups.h"
#include "lib/base/time.h"
#include "lib/metrics/metric_text.h"

namespace millrace::broker::server {

// What the controller knows. It writes nothing for the answer of another broker, and nothing while
// the backup is off, has no conflict, and all restores are done.
void write_backup_state(const kafka::DescribeBackupResponse& backup, WallTime now,
                        runtime::MetricText& out);

// What this broker has done. With the backup off, it writes only the bytes of a restore, if any.
void write_backup_work(const api::BackupFigures& figures, bool is_enabled, Instant now,
                       runtime::MetricText& out);

}  // namespace millrace::broker::server
