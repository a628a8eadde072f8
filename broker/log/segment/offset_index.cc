#include "broker/log/segment/offset_index.h"

#include <fmt/format.h>

#include "lib/wire/fixed_writer.h"
#include "lib/wire/reader.h"

namespace millrace::broker::log {

Status OffsetIndex::adopt(std::uint64_t file_bytes, std::uint64_t log_bytes) {
    TRY(x_file.adopt(file_bytes));
    const auto entry = TRY(last());
    if (entry && (entry->offset <= x_base_offset || entry->position >= log_bytes)) {
        return fail(Errc::malformed, fmt::format("{} does not fit its segment", x_file.path()));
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

Result<OffsetPosition> OffsetIndex::floor(std::int64_t offset) const {
    return last_where([=](auto entry) { return entry.offset <= offset; }, {x_base_offset, 0});
}

Result<OffsetPosition> OffsetIndex::floor_position(std::uint64_t position) const {
    return last_where([=](auto entry) { return entry.position <= position; }, {x_base_offset, 0});
}

}  // namespace millrace::broker::log
