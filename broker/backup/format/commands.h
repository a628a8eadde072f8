// The commands that need only the bucket: list, verify and unpin. The controller and the
// command line both run them.
#pragma once

#include "broker/backup/format/cut_check.h"
#include "broker/backup/format/keyring.h"
#include "broker/backup/format/selection.h"

namespace millrace::broker::archive {

// own_cluster_id is empty without a cluster. Damage that verify finds is no error. With keys,
// verify also opens the metadata.
Job<kafka::RunBackupCommandResponse> run_command(bucket::StoreAccess& store, runtime::Loop& loop,
                                                 std::string own_cluster_id, Command command,
                                                 std::shared_ptr<Progress> progress,
                                                 Keyring* keys = nullptr, Currency own = {});

}  // namespace millrace::broker::archive
