#include "broker/log/directory/foreign_batches.h"

#include <algorithm>

#include "broker/log/format/batch_header.h"
#include "broker/log/segment/segment_walk.h"

namespace millrace::broker::log {

namespace {

// No checksum covers the base offset and the length, and a torn write can leave zeros in them.
bool differs_from_batch(BytesView batch, std::uint64_t batch_position, BytesView bytes,
                        std::uint64_t position) {
    const std::uint64_t end = std::min(batch_position + batch.size(), position + bytes.size());
    for (std::uint64_t at = std::max(batch_position, position); at < end; ++at) {
        const std::byte found = batch[at - batch_position];
        const bool may_be_torn = at - batch_position < kBatchPrefixBytes && found == std::byte{};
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
    x_walked = x_walked <= position ? x_walked : 0;
    for (std::uint64_t from = x_walked; from < end;) {
        BatchCursor cursor(segment, from, size);
        while (from < end) {
            const auto header = TRY(cursor.next_intact());
            if (!header || header->base_offset < x_segment_base ||
                header->base_offset >= offset_limit) {
                break;
            }
            if (cursor.position() <= position) {
                x_walked = from = cursor.position();
                continue;
            }
            const BytesView batch = TRY(cursor.batch());
            if (!batch_checksum_ok(batch)) {
                break;
            }
            if (differs_from_batch(batch, from, bytes, position)) {
                return true;
            }
            from = cursor.position();
        }
        if (from < end) {
            from = TRY(find_intact_batch(segment, from + 1, size, x_segment_base, offset_limit))
                       .value_or(size);
        }
    }
    return false;
}

}  // namespace millrace::broker::log
