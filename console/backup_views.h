// The answers about the backup and about restores, made from the sampled state. Pure.
#pragma once

#include "console/call.h"
#include "console/cluster_state.h"

namespace millrace::console {

// Says nothing about a cluster that is not known to have a backup or a restore.
void warn_of_backup(Call& call, const ClusterState& state);
// The state of the backup. It is null while the backup is off.
nlohmann::json backup_json(const ClusterBackup& backup);

// The backup, and a page of the restores with the unfinished ones first.
void show_backup(Call& call, const ClusterState& state);

}  // namespace millrace::console
