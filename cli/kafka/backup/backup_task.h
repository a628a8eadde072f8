// The command line of `millrace backup`, and what it asks for.
#pragma once

#include <optional>
#include <string>

#include "cli/frame/options.h"
#include "lib/base/time.h"
#include "lib/kafka/backup.h"
#include "lib/kafka/backup_terms.h"

namespace millrace::cli {

struct BackupTask {
    std::optional<kafka::BackupAction> action;  // absent: status
    kafka::RunBackupCommandRequest request;
    std::string connection;  // the options that name the cluster, for a shell; empty with a bucket
    std::optional<Duration> timeout;
    bool prints_json = false;
    bool waits = false;
    bool asks = false;
    bool is_dry_run = false;
};

const Usage& backup_usage();

// Errors: invalid_argument, also for an option that the action does not take.
Result<BackupTask> backup_task_of(const Options& options);

}  // namespace millrace::cli
