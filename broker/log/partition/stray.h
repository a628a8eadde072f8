// Keeps records that a start takes out of a log without an order. They go to a new directory
// "topic-partition.<id>-stray" beside that of the log, and only a person removes it.
#pragma once

#include <string>

#include "broker/log/partition/log_parts.h"
#include "lib/base/random.h"

namespace millrace::broker::log {

// To be called before a start removes records that may have been acknowledged. The mark is stored
// first, because after a crash the shortened log would look intact. Errors: io_error, disk_full.
Status mark_suspect(LogParts& log);

// Saves the segment `first` from a position on, and moves the segments between it and `last` out
// of the log. The caller must cut `first` there before it reads it again. The log becomes suspect.
// Blocks until all is durable, and returns the path of the directory. Errors: io_error, disk_full;
// no partial copy stays.
Result<std::string> set_records_aside(LogParts& log, Random& random, SegmentSet::Iterator first,
                                      std::uint64_t position, SegmentSet::Iterator last);

}  // namespace millrace::broker::log
