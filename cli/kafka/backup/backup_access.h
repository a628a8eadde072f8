// The two ways to a backup: through the controller of a cluster, or straight to the bucket.
#pragma once

#include <functional>

#include "broker/backup/format/keyring.h"
#include "cli/kafka/connection/admin_session.h"
#include "lib/kafka/backup.h"
#include "lib/object_store/configuration.h"

namespace millrace::cli {

// Is called now and then with the time since the start, and with -1 for what is unknown.
using BackupProgress =
    std::function<void(Duration elapsed, std::int64_t done_bytes, std::int64_t total_bytes)>;

// It comes first, because other brokers close the connection at a request about backups.
// Errors: unsupported, and those of the cluster.
Status check_has_backups(AdminSession& session);

// Errors: timed_out and connection_lost may pass; all others have the controller's message.
Result<kafka::DescribeBackupResponse> describe_backup(AdminSession& session, Duration at_most);

// These return when the command has ended. A refusal is an error.
Result<kafka::RunBackupCommandResponse> run_on_controller(AdminSession& session,
                                                          kafka::RunBackupCommandRequest request,
                                                          const BackupProgress& progress);
Result<kafka::RunBackupCommandResponse> run_on_bucket(const object_store::Configuration& bucket,
                                                      broker::archive::Keyring* keys,
                                                      kafka::RunBackupCommandRequest request,
                                                      const BackupProgress& progress);

}  // namespace millrace::cli
