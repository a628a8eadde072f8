// Runs blocking reads of a log on a read thread of its directory. The thread works on a view: a
// log state of its own with copies of some segments, which it may search while the log goes on.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "broker/log/log_config.h"
#include "lib/base/result.h"

namespace millrace::broker::log {

struct LogState;

struct LookUpRange {
    // The view has the segments that hold these offsets, and those between them. It ends where the
    // last of them ends.
    std::int64_t first_offset = 0;
    std::int64_t last_offset = kNoLimit;
    // See ReadQueue::Kind. The size of an urgent read does not matter.
    bool is_urgent = false;
    bool is_large = false;
    // The view also knows the aborted transactions of the segments behind the range.
    bool with_aborted = false;
    // If it is set and returns false when a thread is free, the work is skipped.
    std::function<bool()> is_wanted = nullptr;
};

// Runs on a read thread, and must not change a file. The view is taken when a thread is free, and
// has no producers.
using LookUpWork = std::move_only_function<Status(LogState& view)>;
// Runs on the loop in a later turn, unless the log directory has been destroyed. By then the log
// has taken over the indexes that the work has loaded or rebuilt, and the damage that it has found.
// Errors: those of the work (after io_error the log is offline); conflict (the log was truncated,
// replaced or removed meanwhile: find it again, and retry); shutting_down; busy.
using LookUpDone = std::move_only_function<void(const Status&)>;

void look_up(LogState& log, LookUpRange range, LookUpWork work, LookUpDone then);

// Loads the indexes and the first timestamps of segments. A missing segment file is no error.
void load_indexes(LogState& log, LookUpRange range, LookUpDone then);

}  // namespace millrace::broker::log
