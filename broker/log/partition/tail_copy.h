// Saves the end of a log before a truncation, one segment at a time, so that a long tail needs
// room for only one segment. It is implemented in stray.cc.
#pragma once

#include <functional>
#include <string>

#include "broker/log/partition/partition_log.h"

namespace millrace::broker::log {

// Copies the records of the last segment below `end` from new_end on into the stray directory
// `folder`, unless it has them already. `then` gets the offset from which they are saved. What the
// disk cannot read is left out. Errors: disk_full, io_error, and those of look_up.
void copy_last_segment(PartitionLog& log, std::int64_t new_end, std::int64_t end,
                       std::string folder, std::function<void(const Result<std::int64_t>&)> then);

}  // namespace millrace::broker::log
