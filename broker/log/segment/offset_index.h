// <base>.index: last offset of a batch -> position where that batch starts, sparse, both relative to the segment.
#pragma once

#include "broker/log/segment/index_file.h"

namespace millrace::broker::log {

struct OffsetPosition {
    std::int64_t offset = 0;
    std::uint32_t position = 0;
    static OffsetPosition decode(BytesView entry, std::int64_t base_offset);
    bool precedes(const OffsetPosition& next) const {
        return offset < next.offset && position < next.position;
    }
    auto operator<=>(const OffsetPosition&) const = default;
};

// As an index interval: the batch gets an entry in any case. The first batch behind damage needs
// one, because no walk from an earlier entry reaches it.
inline constexpr std::int32_t kIndexAtOnce = -1;

class OffsetIndex : public SparseIndex<OffsetPosition, 8> {
 public:
    using SparseIndex::SparseIndex;

    // Errors: malformed when the entries cannot be those of this segment, as the zeros of a preallocated file after a crash.
    Status adopt(std::uint64_t file_bytes, std::uint64_t log_bytes);

    Status append(const OffsetPosition& entry);
    // The last entry at or below; the start of the segment when there is none.
    Result<OffsetPosition> floor(std::int64_t offset) const;
    Result<OffsetPosition> floor_position(std::uint64_t position) const;
};

}  // namespace millrace::broker::log
