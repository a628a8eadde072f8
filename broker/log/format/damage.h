// What a log tells about its damaged segments, and what it needs to repair one.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "lib/base/bytes.h"
#include "lib/base/result.h"
#include "lib/runtime/disk_pool.h"

namespace millrace::broker::log {

// The first damage that is known in a segment.
struct SegmentDamage {
    std::int64_t segment_base_offset = 0;
    std::string file;
    std::uint64_t position = 0;
    std::int64_t offset = 0;  // the first offset that may be unreadable; at least the log start
};

struct RepairJob {
    using Fetched = std::function<void(Result<Bytes>)>;

    std::int64_t segment_base_offset = 0;
    runtime::DiskLane lane{};
    // Gets committed batches of another replica from an offset on; the last one may be cut short.
    std::function<void(std::int64_t offset, Fetched then)> fetch;
    // Called once, on the loop. After an error the damaged segment is as it was. Errors: busy (the log is
    // being compacted or synced; try again soon), conflict (the log has changed, or the other
    // replica has other records), disk_full, too_large, io_error, and those of fetch.
    std::function<void(const Status&)> then;
};

}  // namespace millrace::broker::log
