// What whoever compacts a log is given and tells in the end.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "lib/base/result.h"
#include "lib/base/time.h"
#include "lib/runtime/disk_pool.h"

namespace millrace::broker::log {

struct CompactionReport {
    std::uint64_t bytes_read = 0;
    std::uint64_t bytes_written = 0;
    double key_memory_use = 0;  // from 0 to 1
    Duration took{};
};

struct CompactionJob {
    runtime::DiskLane lane;  // nobody else's meanwhile
    std::uint64_t key_memory_bytes = 0;
    double load_factor = 0;         // of that memory
    std::uint64_t piece_bytes = 0;  // read at a time
    // Records may inflate to so much, or to a thousand times what was read. Beyond it they are an attack on the machine's time.
    std::uint64_t inflated_bytes_max = std::uint64_t{64} << 30;
    // So many bytes were read and written since the last call: how long to wait. Asked again after some seconds at most.
    // Without an answer, the compaction ends with conflict.
    std::function<std::optional<Duration>(std::uint64_t bytes)> pause = nullptr;
    // Told once, on the loop. Errors: conflict (the log was cut, closed or deleted meanwhile), disk_full, too_large, those of damaged
    // records, io_error, which has taken the log offline.
    std::function<void(const Result<CompactionReport>&)> then = nullptr;
};

}  // namespace millrace::broker::log
