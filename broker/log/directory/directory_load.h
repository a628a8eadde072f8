// Opens a log directory: its small files, and the logs in its subdirectories.
#pragma once

#include <string>
#include <vector>

#include "broker/log/directory/directory_logs.h"
#include "broker/log/format/checkpoints.h"

namespace millrace::broker::log {

struct LoadedDirectory {
    MetaProperties meta;
    bool was_clean = false;
    std::vector<std::string> folders_to_remove;  // what unfinished deletions have left
};

// Replays the journal, and opens and recovers all logs. Blocks.
Result<LoadedDirectory> load_directory(DirectoryLogs& logs);
// Creates or removes the file which says that records are acknowledged before they are synced.
Status set_unsynced_mark(const DirectoryHome& home, bool is_wanted);

}  // namespace millrace::broker::log
