#include "broker/log/segment/segment_walk.h"

#include <algorithm>

#include "broker/log/format/careful_read.h"

namespace millrace::broker::log {

namespace {

constexpr std::size_t kSearchBytes = 256 << 10;
constexpr std::size_t kLengthPosition = 8;
// The values of records can look like headers. The search checks at most this many times the bytes
// that it covers, so that such values cannot make it quadratic.
constexpr std::uint64_t kCheckedFactorMax = 16;

// A quick test that zeros and most other bytes fail.
bool may_be_header(BytesView bytes) {
    return bytes.size() >= kLegacyHeaderBytes && bytes[kMagicPosition] <= std::byte{2} &&
           std::ranges::any_of(bytes.subspan(kLengthPosition, 4),
                               [](std::byte one) { return one != std::byte{0}; });
}

}  // namespace

std::int64_t offset_limit_of(std::int64_t base_offset) {
    constexpr std::int64_t kOffsets = std::int64_t{1} << 31;
    return std::min(base_offset, std::numeric_limits<std::int64_t>::max() - kOffsets) + kOffsets;
}

Result<std::optional<std::uint64_t>> find_intact_batch(const std::shared_ptr<runtime::File>& file,
                                                       std::uint64_t from, std::uint64_t limit,
                                                       std::int64_t first_offset,
                                                       std::int64_t end_offset) {
    std::uint64_t checked = 0;
    Bytes window;
    for (std::uint64_t start = from; start < limit; start += kSearchBytes) {
        window.resize(std::min<std::uint64_t>(kSearchBytes + kBatchHeaderBytes, limit - start));
        const auto count = file->read_at(start, window);
        if (!count && count.error().code == Errc::not_found) {
            break;
        }
        window.resize(count ? *count : TRY(read_past_damage(*file, start, window)));
        for (std::size_t at = 0; at < std::min(kSearchBytes, window.size()); ++at) {
            const BytesView rest = BytesView(window).subspan(at);
            const auto header = may_be_header(rest) ? parse_batch_header(rest) : std::nullopt;
            if (!header || header->base_offset < first_offset ||
                header->last_offset() >= end_offset || header->size > limit - start - at ||
                checked + header->size > kCheckedFactorMax * (limit - from)) {
                continue;
            }
            checked += header->size;
            BatchCursor candidate(file, start + at, limit, kBatchHeaderBytes);
            candidate.verify_checksums();
            if (TRY(candidate.next_intact())) {
                return start + at;
            }
        }
    }
    return std::nullopt;
}

BatchCursor SegmentWalk::cursor_at(std::uint64_t position, std::int64_t first_offset) {
    BatchCursor walk = x_segment.cursor(position);
    walk.expect_offsets(first_offset, offset_limit_of(x_segment.base_offset()));
    return walk;
}

Result<std::optional<BatchHeader>> SegmentWalk::next() {
    x_follows_damage = false;
    for (;;) {
        const auto header = TRY(x_cursor.next_intact());
        if (header || !x_cursor.fault()) {
            return header;
        }
        const BatchFault fault = *x_cursor.fault();
        (void)x_segment.note_damage(fault);
        const auto found =
            TRY(find_intact_batch(x_segment.log_file(), fault.position + 1, x_segment.size(),
                                  fault.offset, offset_limit_of(x_segment.base_offset())));
        x_cursor = cursor_at(found.value_or(x_segment.size()), fault.offset);
        x_follows_damage = true;
        if (x_on_damage) {
            const auto resumed = TRY(x_cursor.peek(x_cursor.position()));
            x_on_damage(fault.offset,
                        resumed ? resumed->base_offset : offset_limit_of(x_segment.base_offset()));
        }
    }
}

}  // namespace millrace::broker::log
