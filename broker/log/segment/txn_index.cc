#include "broker/log/segment/txn_index.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/wire/reader.h"
#include "lib/wire/writer.h"

namespace millrace::broker::log {

namespace {

void write_entry(wire::Writer& out, const AbortedEntry& entry) {
    out.int16(0);
    out.int64(entry.producer_id);
    out.int64(entry.first_offset);
    out.int64(entry.last_offset);
    out.int64(entry.last_stable_offset);
}

}  // namespace

Status TxnIndex::create_if_empty() {
    return x_count == 0 ? x_file->create() : Status{};
}

Status TxnIndex::append(const AbortedEntry& entry) {
    wire::Writer out;
    write_entry(out, entry);
    TRY(create_if_empty());
    TRY(x_file->write_at(x_count * kEntryBytes, out.view()));
    ++x_count;
    return {};
}

Status TxnIndex::replace(const std::vector<AbortedEntry>& entries) {
    wire::Writer out;
    for (const AbortedEntry& entry : entries) {
        write_entry(out, entry);
    }
    TRY(x_file->replace(out.view()));
    x_count = entries.size();
    return {};
}

Result<std::vector<AbortedEntry>> TxnIndex::read(std::size_t position, std::size_t count) const {
    std::vector<AbortedEntry> entries;
    if (position >= x_count) {
        return entries;
    }
    Bytes bytes(std::min(count, x_count - position) * kEntryBytes);
    const auto size = x_file->read_at(position * kEntryBytes, bytes);
    if (x_file->harm() == LogFile::Harm::missing) {  // a write may have filled it with zeros
        return fail(Errc::malformed, fmt::format("{} was removed", path()));
    }
    if (TRY(size) != bytes.size()) {
        return fail(Errc::malformed, fmt::format("{} is shorter than it was", path()));
    }
    wire::Reader in(bytes);
    while (in.remaining() >= kEntryBytes) {
        const std::int16_t version = in.int16();
        if (version != 0) {
            return fail(Errc::malformed,
                        fmt::format("{} has an entry of version {}", path(), version));
        }
        entries.push_back({.producer_id = in.int64(),
                           .first_offset = in.int64(),
                           .last_offset = in.int64(),
                           .last_stable_offset = in.int64()});
    }
    return entries;
}

Result<std::size_t> TxnIndex::position_of(std::int64_t offset) const {
    std::size_t low = 0;
    std::size_t high = x_count;
    // The search begins with the last entry: most consumers are beyond it.
    for (std::size_t middle = high - 1; low < high; middle = low + (high - low) / 2) {
        const auto entries = TRY(read(middle, 1));
        if (!entries.empty() && entries.front().last_offset < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

Status TxnIndex::reset() {
    x_count = 0;
    return x_file->remove();
}

Status TxnIndex::truncate(std::size_t keep) {
    if (keep == 0) {
        return reset();
    }
    if (keep < x_count) {
        x_count = keep;
        TRY(x_file->truncate(x_count * kEntryBytes));
    }
    return {};
}

}  // namespace millrace::broker::log
