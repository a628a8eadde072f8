// Appends read no file. A log that was shut down cleanly is opened without looking into its active
// segment, so a thread reads what appends need to know about it when the first one comes.
#pragma once

#include "broker/log/log_state.h"

namespace millrace::broker::log {

// Whether an append should wait for load_active_end. One that does not wait is correct too, but may
// begin a new segment.
bool needs_active_end(const LogState& state);
// Reads the ends of the active segment's indexes and its first timestamp. Calls then on the loop,
// in a later turn and whatever the outcome. It may be null.
void load_active_end(LogState& state, runtime::Task then);

}  // namespace millrace::broker::log
