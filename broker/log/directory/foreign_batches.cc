#include "broker/log/directory/foreign_batches.h"

#include <algorithm>
#include <utility>

#include "broker/log/format/batch_header.h"
#include "broker/log/segment/segment_walk.h"

namespace millrace::broker::log {

namespace {

// No checksum covers the base offset, the length and the leader epoch, and a torn write can leave
// zeros in them. A sector that ends inside the base offset can leave anything there, so the offset
// counts only if it continues the batch before.
bool differs_from_batch(BytesView batch, std::uint64_t batch_position, bool continues,
                        BytesView bytes, std::uint64_t position) {
    const std::uint64_t end = std::min(batch_position + batch.size(), position + bytes.size());
    for (std::uint64_t at = std::max(batch_position, position); at < end; ++at) {
        const std::byte found = batch[at - batch_position];
        const bool may_be_torn = (at - batch_position < kMagicPosition && found == std::byte{}) ||
                                 (at - batch_position < sizeof(std::int64_t) && !continues);
        if (found != bytes[at - position] && !may_be_torn) {
            return true;
        }
    }
    return false;
}

}  // namespace

Result<bool> ForeignBatches::would_change(const std::shared_ptr<runtime::File>& segment,
                                          std::uint64_t position, BytesView bytes) {
    const std::uint64_t size = TRY(segment->size());
    const std::uint64_t end = std::min(size, position + bytes.size());
    const std::int64_t offset_limit = offset_limit_of(x_segment_base);
    if (x_walked > position) {
        *this = ForeignBatches(x_segment_base);
    }
    std::int64_t next_offset = x_walked_offset;
    for (std::uint64_t from = x_walked; from < end;) {
        BatchCursor cursor(segment, from, size);
        while (from < end) {
            const auto header = TRY(cursor.next_intact());
            if (!header || header->base_offset < x_segment_base ||
                header->base_offset >= offset_limit) {
                break;
            }
            const bool continues =
                std::exchange(next_offset, header->next_offset()) == header->base_offset;
            if (cursor.position() <= position) {
                x_walked_offset = next_offset;
                x_walked = from = cursor.position();
                continue;
            }
            const BytesView batch = TRY(cursor.batch());
            if (!batch_checksum_ok(batch)) {
                break;
            }
            if (differs_from_batch(batch, from, continues, bytes, position)) {
                return true;
            }
            from = cursor.position();
        }
        if (from < end) {
            next_offset = -1;
            from = TRY(find_intact_batch(segment, from + 1, size, x_segment_base, offset_limit))
                       .value_or(size);
        }
    }
    return false;
}

}  // namespace millrace::broker::log
