// Gives up the records that a segment of a stopped broker has lost. Batches without records take
// their offsets, so the log keeps its start and its end, and other replicas can repair from it.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "lib/runtime/file_system.h"

namespace millrace::broker::log {

struct GiveUpOrder {
    std::string directory;  // an entry of log.dirs, which is locked and has no journal
    std::string partition;  // the name of its directory
    std::int64_t base_offset = 0;
    bool is_dry_run = false;
};

struct GivenUp {
    bool was_damaged = false;                                   // otherwise nothing is changed
    std::vector<std::pair<std::int64_t, std::int64_t>> ranges;  // first and last offsets
    std::string kept_path;                                      // of the old file, if any
};

// Blocks. Errors: not_found (the log has no such segment), conflict, io_error, disk_full.
Result<GivenUp> give_up_records(runtime::FileSystem& files, const GiveUpOrder& order);

}  // namespace millrace::broker::log
