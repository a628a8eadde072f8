// Tells whether the journal's bytes would change an intact batch of a segment. No crash leaves such
// a batch, so somebody has replaced the segment. A batch that differs only in what a torn write
// can leave in its offset and its leader epoch counts as the same.
#pragma once

#include <cstdint>
#include <memory>

#include "lib/base/result.h"
#include "lib/runtime/file_system.h"

namespace millrace::broker::log {

class ForeignBatches {
 public:
    explicit ForeignBatches(std::int64_t segment_base = 0)
        : x_segment_base(segment_base), x_walked_offset(segment_base) {}

    std::int64_t segment_base() const { return x_segment_base; }
    // Walks over the headers before the position, because it may lie inside a batch. A later call
    // goes on from there. Blocks. Errors: io_error.
    Result<bool> would_change(const std::shared_ptr<runtime::File>& segment, std::uint64_t position,
                              BytesView bytes);

 private:
    std::int64_t x_segment_base;
    std::uint64_t x_walked = 0;    // a batch begins here
    std::int64_t x_walked_offset;  // the offset that follows the batches before it
};

}  // namespace millrace::broker::log
