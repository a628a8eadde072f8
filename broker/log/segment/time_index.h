// <base>.timeindex: largest timestamp so far -> last offset of the batch that holds it. Timestamps strictly grow.
#pragma once

#include "broker/log/segment/index_file.h"

namespace millrace::broker::log {

struct TimestampOffset {
    std::int64_t timestamp = -1;  // milliseconds
    std::int64_t offset = -1;
    static TimestampOffset decode(BytesView entry, std::int64_t base_offset);
    bool precedes(const TimestampOffset& next) const {
        return timestamp < next.timestamp && offset <= next.offset;
    }
    auto operator<=>(const TimestampOffset&) const = default;
};

class TimeIndex : public SparseIndex<TimestampOffset, 12> {
 public:
    using SparseIndex::SparseIndex;

    // Errors: malformed when the entries cannot be those of this segment.
    Status adopt(std::uint64_t file_bytes);

    // Does nothing unless the timestamp is above that of the last entry.
    Status append(const TimestampOffset& entry);
    // The last entry with a timestamp below; {-1, base offset} when there is none.
    Result<TimestampOffset> before(std::int64_t timestamp) const;
};

}  // namespace millrace::broker::log
