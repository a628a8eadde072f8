#include "cli/verify/verify_indexes.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/format/file_names.h"
#include "lib/wire/reader.h"

namespace millrace::cli {
namespace {

namespace log = broker::log;

constexpr std::size_t kOffsetEntryBytes = 8;    // relative offset, position
constexpr std::size_t kTimeEntryBytes = 12;     // timestamp, relative offset
constexpr std::size_t kAbortedEntryBytes = 34;  // version, producer, first, last and stable offset

// Unsigned arithmetic, because a damaged entry may make the sum overflow.
std::int64_t absolute_offset(std::int64_t base, std::int32_t relative) {
    return static_cast<std::int64_t>(static_cast<std::uint64_t>(base) +
                                     static_cast<std::uint64_t>(relative));
}

}  // namespace

Result<IndexReader> IndexReader::open(runtime::FileSystem& files, std::string path,
                                      std::size_t entry_bytes) {
    IndexReader reader;
    reader.x_path = std::move(path);
    reader.x_entry_bytes = entry_bytes;
    Result<FileWindow> file = FileWindow::open(files, reader.x_path);
    if (!file && file.error().code == Errc::not_found) {
        return reader;
    }
    reader.x_file = TRY(std::move(file));
    // The first entry may be all zeros: the first offset of the segment, at position or time 0.
    if (reader.x_file->size() >= entry_bytes && TRY(reader.entry()).empty()) {
        reader.advance();
    }
    return reader;
}

Result<BytesView> IndexReader::entry() {
    if (!x_file || !x_fault.empty()) {
        return BytesView();
    }
    const BytesView bytes = TRY(x_file->read(x_position, x_entry_bytes));
    return bytes.size() < x_entry_bytes || is_zeros(bytes) ? BytesView() : bytes;
}

void IndexReader::refuse(std::string_view why) {
    if (x_fault.empty()) {
        x_fault = fmt::format("{} at position {}: {}", x_path, x_position, why);
    }
}

Status IndexReader::finish() {
    if (!x_file) {
        return {};
    }
    if (!TRY(entry()).empty()) {
        refuse("the entry points behind the end of the segment");
    }
    constexpr std::size_t kPieceBytes = 64 << 10;
    for (std::uint64_t at = x_position; at < x_file->size() && x_fault.empty(); at += kPieceBytes) {
        if (!is_zeros(TRY(x_file->read(at, kPieceBytes)))) {
            refuse("the entry is zeroed or incomplete");
        }
    }
    return {};
}

Result<std::uint64_t> search_start_of(runtime::FileSystem& files, const std::string& directory,
                                      std::int64_t base_offset, std::int64_t offset) {
    const std::string name = log::segment_file_name(base_offset, log::kOffsetIndexSuffix);
    IndexReader index =
        TRY(IndexReader::open(files, runtime::join_path(directory, name), kOffsetEntryBytes));
    std::uint64_t position = 0;
    for (BytesView bytes; !(bytes = TRY(index.entry())).empty(); index.advance()) {
        wire::Reader entry(bytes);
        if (absolute_offset(base_offset, entry.int32()) > offset) {
            break;
        }
        position = entry.uint32();
    }
    return position;
}

Result<IndexCheck> IndexCheck::open(runtime::FileSystem& files, const std::string& directory,
                                    std::int64_t base_offset) {
    const auto open_index = [&](std::string_view suffix, std::size_t entry_bytes) {
        return IndexReader::open(
            files, runtime::join_path(directory, log::segment_file_name(base_offset, suffix)),
            entry_bytes);
    };
    IndexCheck check;
    check.x_base_offset = base_offset;
    check.x_next_offset = base_offset;
    check.x_offsets = TRY(open_index(log::kOffsetIndexSuffix, kOffsetEntryBytes));
    check.x_times = TRY(open_index(log::kTimeIndexSuffix, kTimeEntryBytes));
    check.x_aborted = TRY(open_index(log::kTxnIndexSuffix, kAbortedEntryBytes));
    return check;
}

Status IndexCheck::add(const log::BatchHeader& header, std::uint64_t position,
                       bool aborts_records) {
    TRY(check_offsets(position));
    TRY(check_times(header));
    TRY(check_aborted(header, aborts_records));
    x_next_offset = header.next_offset();
    return {};
}

// A read that starts at the position of an entry must not miss its offset. The offset need not be
// in that very batch: Kafka's followers make one entry for all the batches of a fetch.
Status IndexCheck::check_offsets(std::uint64_t batch_position) {
    for (BytesView bytes; !(bytes = TRY(x_offsets.entry())).empty();) {
        wire::Reader entry(bytes);
        const std::int64_t offset = absolute_offset(x_base_offset, entry.int32());
        const std::uint64_t position = entry.uint32();
        if (position > batch_position) {
            break;
        }
        if (position < batch_position) {
            x_offsets.refuse(fmt::format("no batch begins at byte {} of the segment", position));
        } else if (offset < x_next_offset || offset <= x_indexed_offset) {
            x_offsets.refuse(
                fmt::format("offset {} is not at byte {} of the segment", offset, position));
        }
        x_indexed_offset = offset;
        x_offsets.advance();
    }
    return {};
}

// An entry has the largest timestamp up to the batch that holds its offset.
Status IndexCheck::check_times(const log::BatchHeader& header) {
    x_max_timestamp = std::max(x_max_timestamp, header.max_timestamp);
    for (BytesView bytes; !(bytes = TRY(x_times.entry())).empty();) {
        wire::Reader entry(bytes);
        const std::int64_t timestamp = entry.int64();
        const std::int64_t offset = absolute_offset(x_base_offset, entry.int32());
        if (offset > header.last_offset()) {
            break;
        }
        if (offset < x_next_offset || timestamp != x_max_timestamp) {
            x_times.refuse(fmt::format("timestamp {} is not the largest one up to offset {}",
                                       timestamp, offset));
        }
        x_times.advance();
    }
    return {};
}

Status IndexCheck::check_aborted(const log::BatchHeader& header, bool aborts_records) {
    bool is_listed = false;
    for (BytesView bytes; !(bytes = TRY(x_aborted.entry())).empty();) {
        wire::Reader entry(bytes);
        const std::int16_t version = entry.int16();
        const std::int64_t producer = entry.int64();
        const std::int64_t first = entry.int64();
        const std::int64_t last = entry.int64();
        const std::int64_t stable = entry.int64();
        if (last > header.last_offset()) {
            break;
        }
        // Compaction may have removed the marker of an entry.
        const bool is_in_gap = last >= x_next_offset && last < header.base_offset;
        is_listed =
            last == header.base_offset && header.control() && producer == header.producer_id;
        if (version != 0 || first < 0 || first > last || (!is_listed && !is_in_gap)) {
            x_aborted.refuse(fmt::format("no transaction of producer {} was aborted at offset {}",
                                         producer, last));
        } else if (stable < 0 || stable > last + 1) {
            x_aborted.refuse(
                fmt::format("the last stable offset cannot be {} at offset {}", stable, last));
        }
        x_aborted.advance();
    }
    if (aborts_records && !is_listed) {
        x_aborted.refuse(fmt::format(
            "the transaction that was aborted at offset {} is missing, so its records would be "
            "served as committed",
            header.base_offset));
    }
    return {};
}

Result<std::vector<std::string>> IndexCheck::finish() {
    if (x_indexed_offset >= x_next_offset) {
        x_offsets.refuse(fmt::format(
            "the entry before it has offset {}, which is not in the segment", x_indexed_offset));
    }
    std::vector<std::string> faults;
    for (IndexReader* index : {&x_offsets, &x_times, &x_aborted}) {
        TRY(index->finish());
        if (!index->fault().empty()) {
            faults.push_back(index->fault());
        }
    }
    return faults;
}

}  // namespace millrace::cli
