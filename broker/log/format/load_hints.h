// What a log directory tells a log when it opens it.
#pragma once

#include <cstdint>
#include <optional>

namespace millrace::broker::log {

// Whether the log or its caller syncs what the log has written while it was opened or closed.
enum class SyncBy {
    log,
    caller,  // syncs the volume, before the log is used or its recovery point is written down
};

// What the checkpoints of the log directory know about a folder.
struct LoadHints {
    bool clean = false;  // the directory was closed in order: nothing is scanned
    std::int64_t recovery_point = 0;
    std::int64_t log_start_offset = 0;
    std::int64_t high_watermark = 0;
    std::optional<std::int64_t> cleaned_to = std::nullopt;
    SyncBy sync_by = SyncBy::log;
    std::uint64_t jitter_seed = 0;  // random, for segment.jitter.ms
    bool is_untouched = false;  // no file has come or gone since the directory was closed in order
    bool must_have_segment = false;  // the folder was found, and is not being created
};

}  // namespace millrace::broker::log
