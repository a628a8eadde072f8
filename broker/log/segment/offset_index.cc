#include "broker/log/segment/offset_index.h"

#include <fmt/format.h>

#include "lib/wire/fixed_writer.h"
#include "lib/wire/reader.h"

namespace millrace::broker::log {

Status OffsetIndex::adopt(std::uint64_t file_bytes, std::uint64_t log_bytes) {
    TRY(x_file.adopt(file_bytes));
    if (const auto entry = TRY(last())) {
        if (entry->offset <= x_base_offset || entry->position >= log_bytes) {
            return fail(Errc::malformed, fmt::format("{} does not fit its segment", x_file.path()));
        }
    }
    return {};
}

OffsetPosition OffsetPosition::decode(BytesView entry, std::int64_t base_offset) {
    wire::Reader in(entry);
    const std::int32_t relative = in.int32();
    return {base_offset + relative, in.uint32()};
}

Status OffsetIndex::append(const OffsetPosition& entry) {
    wire::FixedWriter<kEntryBytes> out;
    out.put(static_cast<std::int32_t>(entry.offset - x_base_offset)).put(entry.position);
    return x_file.append(out.view());
}

Result<OffsetPosition> OffsetIndex::before(std::size_t count) const {
    const auto precedes = [this](BytesView first, BytesView second) {
        return decode(first).offset < decode(second).offset &&
               decode(first).position < decode(second).position;
    };
    // A walk from the start of the segment is slow, and right whatever the index says.
    if (count == 0 || !TRY(x_file.is_in_order(count - 1, precedes))) {
        return OffsetPosition{x_base_offset, 0};
    }
    return decode(TRY(x_file.entry(count - 1)));
}

Result<OffsetPosition> OffsetIndex::floor(std::int64_t offset) const {
    return before(
        TRY(x_file.count_while([&](BytesView entry) { return decode(entry).offset <= offset; })));
}

Result<OffsetPosition> OffsetIndex::floor_position(std::uint64_t position) const {
    return before(TRY(
        x_file.count_while([&](BytesView entry) { return decode(entry).position <= position; })));
}

}  // namespace millrace::broker::log
