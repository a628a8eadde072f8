// Frees the space of what a start would remove from a log directory anyway, before the start needs
// that space for the journal's records or for recovery.
#pragma once

#include <string>

#include "lib/base/result.h"
#include "lib/runtime/file_system.h"

namespace millrace::broker::log {

// Removes -delete directories, superseded -future directories, .deleted and .cleaned files, and an
// unfinished file of the journal. What cannot be removed is logged and stays. Blocks. The caller
// holds the directory's lock, and has not loaded its logs. Errors: those of the disk.
Status remove_leftovers(runtime::FileSystem& files, const std::string& directory);

// Empties the offset index and the time index of a log's last segment, which every recovery builds
// again. Blocks. Errors: those of the disk.
Status empty_last_indexes(runtime::FileSystem& files, const std::string& folder);

}  // namespace millrace::broker::log
