// The commands that erase: purge takes a topic out of all cuts, and retire deletes a whole backup.
#pragma once

#include "broker/backup/format/cut_check.h"
#include "broker/backup/format/selection.h"

namespace millrace::broker::archive {

// The cluster whose controller runs the command. The id is empty without one.
struct OwnCluster {
    std::string id = {};
    bool takes_cuts = false;
    bool has_level = false;  // millrace.backup.version
    std::set<kafka::Uuid> topics = {};
    // Is told when the checks have passed, before the first object is changed.
    std::function<void(const std::string& cluster_id)> on_begin = [](const std::string& /*id*/) {};
};

// A cluster with tiered topics answers the roll call even if it is idle, or has no backup any more.
Job<> check_no_answer(bucket::StoreAccess& store, runtime::Loop& loop, std::string directory);

bool is_erasure(const Command& command);
// It can be run again after a failure. Errors: also not_found; invalid_argument (the topic or the
// cluster exists, or a restore needs it).
Job<kafka::RunBackupCommandResponse> run_erasure(bucket::StoreAccess& store, runtime::Loop& loop,
                                                 OwnCluster own, Command command,
                                                 std::shared_ptr<Progress> progress);

}  // namespace millrace::broker::archive
