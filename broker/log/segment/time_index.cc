#include "broker/log/segment/time_index.h"

#include <fmt/format.h>

#include "lib/wire/fixed_writer.h"
#include "lib/wire/reader.h"

namespace millrace::broker::log {

Status TimeIndex::adopt(std::uint64_t file_bytes) {
    TRY(x_file.adopt(file_bytes));
    if (const auto entry = TRY(last())) {
        const TimestampOffset first = decode(TRY(x_file.entry(0)));
        if (entry->timestamp < first.timestamp || entry->timestamp == 0 ||
            entry->offset < x_base_offset) {
            return fail(Errc::malformed, fmt::format("{} does not fit its segment", x_file.path()));
        }
    }
    return {};
}

TimestampOffset TimestampOffset::decode(BytesView entry, std::int64_t base_offset) {
    wire::Reader in(entry);
    const std::int64_t timestamp = in.int64();
    return {timestamp, base_offset + in.int32()};
}

Status TimeIndex::append(const TimestampOffset& entry) {
    const auto previous = TRY(last());
    if (entry.timestamp < 0 || (previous && entry.timestamp <= previous->timestamp)) {
        return {};
    }
    wire::FixedWriter<kEntryBytes> out;
    out.put(entry.timestamp).put(static_cast<std::int32_t>(entry.offset - x_base_offset));
    return x_file.append(out.view());
}

Result<TimestampOffset> TimeIndex::before(std::int64_t timestamp) const {
    return last_where([=](auto entry) { return entry.timestamp < timestamp; }, {-1, x_base_offset});
}

}  // namespace millrace::broker::log
