// What lets a log start and shrink on a disk that has no free byte and no spare file.
#pragma once

#include "broker/log/partition/log_parts.h"

namespace millrace::broker::log {

// Retention is about to drop the segments below this one. If a change that is queued before that
// finds no room, their files are removed ahead of it.
void delete_early_if_stalled(LogParts& log, std::int64_t base_offset);

// Compaction never touches the active segment, and on a full disk no append would close it. This
// closes it if it has more than so many bytes.
void roll_for_compaction(LogParts& log, std::uint64_t bytes);

// Queues the indexes and leader epochs for which the start has found no room.
void write_postponed_files(LogParts& log);

}  // namespace millrace::broker::log
