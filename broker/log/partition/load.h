// Opens the directory of a partition, with the small files beside its segments.
#pragma once

#include "broker/log/format/load_hints.h"
#include "lib/base/result.h"

namespace millrace::broker::log {

class LogParts;

// Queues the files of an empty log.
Status create_log(LogParts& log);
// Reads the log, and recovers it if the hints say so. Blocks.
Status load_log(LogParts& log, const LoadHints& hints);

}  // namespace millrace::broker::log
