#include "coordinator/storage/txn_log_reader.h"

#include <algorithm>

#include "coordinator/storage/txn_log_format.h"
#include "lib/wire/reader.h"

namespace millrace::coordinator::storage {
namespace {

constexpr std::size_t kLogReadSize = 128 << 10;
constexpr std::uint64_t kSectorSize = 512;
// How far behind damage valid records are looked for.
constexpr std::size_t kScanMax = 256 << 20;

bool all_zero(BytesView bytes) {
    return std::ranges::all_of(bytes, [](std::byte b) { return b == std::byte{}; });
}

// Bytes the record at the start of rest claims, or its head alone when the claim is nonsense.
std::uint64_t claimed_size(BytesView rest) {
    wire::Reader in(rest);
    in.uint64();
    const std::int32_t size = in.int32();
    return in.ok() && size > 0 ? static_cast<std::uint64_t>(size) + kRecordFrameSize
                               : kRecordHeadSize;
}

// offset is the place of rest in the file, to which the disk's sectors are aligned.
bool lost_a_sector(BytesView rest, std::uint64_t offset) {
    const std::uint64_t size = claimed_size(rest);
    if (size > rest.size()) {
        return true;
    }
    for (std::uint64_t at = 0; at < size;) {
        const std::uint64_t to = std::min(size, at + kSectorSize - (offset + at) % kSectorSize);
        if (all_zero(rest.subspan(at, to - at))) {
            return true;
        }
        at = to;
    }
    return false;
}

// How far behind the start of a record its last byte stands, by the size it claims.
std::uint64_t distance_to_end(BytesView rest) {
    return std::max<std::uint64_t>(claimed_size(rest), kRecordFrameSize) - 1;
}

// Whether a valid record stands there that was written after the records before it were durable.
bool has_record_of_later_batch(BytesView bytes) {
    for (std::size_t at = find_record(bytes, 0); at < bytes.size();) {
        const BytesView payload = read_record(bytes.subspan(at)).payload;
        const BatchMark mark = batch_mark(payload);
        if (mark == BatchMark::first || mark == BatchMark::none) {
            return true;
        }
        at = find_record(bytes, at + kRecordFrameSize + payload.size());
    }
    return false;
}

}  // namespace

Result<TxnLogReader> TxnLogReader::open(runtime::FileSystem& files, const std::string& path) {
    std::unique_ptr<runtime::File> file = TRY(files.open(path, runtime::OpenMode::read));
    const std::uint64_t size = TRY(file->size());
    TxnLogReader reader(std::move(file), path, size);
    const BytesView start = TRY(reader.ahead(kLogHeaderSize));
    if (start.size() < kLogHeaderSize || all_zero(start.first(kLogHeaderSize))) {
        TRY(reader.judge_rest());
        return reader;
    }
    if (!is_log_header(start)) {
        return fail(Errc::malformed, path + " is no transaction log of ZooKeeper");
    }
    reader.x_position = kLogHeaderSize;
    return reader;
}

Result<BytesView> TxnLogReader::ahead(std::size_t wanted) {
    const std::size_t skipped = x_position - x_buffer_start;
    if (x_buffer.size() - skipped < wanted && x_buffer_start + x_buffer.size() < x_size) {
        x_buffer.erase(x_buffer.begin(), x_buffer.begin() + static_cast<std::ptrdiff_t>(skipped));
        x_buffer_start = x_position;
        const std::size_t had = x_buffer.size();
        const std::uint64_t left = x_size - x_buffer_start;
        x_buffer.resize(std::min<std::uint64_t>(std::max(wanted, kLogReadSize), left));
        const std::size_t got =
            TRY(x_file->read_at(x_buffer_start + had, std::span(x_buffer).subspan(had)));
        if (had + got < x_buffer.size()) {
            // The writer has cut the padding off in the meantime.
            x_buffer.resize(had + got);
            x_size = x_buffer_start + x_buffer.size();
        }
    }
    return BytesView(x_buffer).subspan(x_position - x_buffer_start);
}

Result<std::optional<tree::TxnEntry>> TxnLogReader::next() {
    if (x_ended) {
        return std::nullopt;
    }
    BytesView bytes = TRY(ahead(kRecordHeadSize));
    const std::uint64_t claimed = std::min(claimed_size(bytes), x_size - x_position);
    bytes = TRY(ahead(claimed));
    const RecordView record = read_record(bytes);
    if (record.state != RecordState::valid) {
        TRY(judge_rest());
        return std::nullopt;
    }
    Result<tree::TxnEntry> entry = tree::TxnEntry::decode(record.payload);
    if (!entry) {
        return fail(entry.error().code,
                    fmt::format("{} at offset {}: {}", x_path, x_position, entry.error().message));
    }
    x_record_offset = x_position;
    x_position += kRecordFrameSize + record.payload.size();
    return *entry;
}

Result<std::uint64_t> TxnLogReader::end_of_zeros(std::uint64_t from) {
    Bytes piece(std::min<std::uint64_t>(kLogReadSize, x_size - std::min(from, x_size)));
    for (std::uint64_t at = from; at < x_size;) {
        const std::size_t got = TRY(x_file->read_at(at, piece));
        const BytesView bytes = BytesView(piece).first(got);
        if (got == 0) {
            break;
        }
        if (!all_zero(bytes)) {
            const auto found =
                std::ranges::find_if(bytes, [](std::byte b) { return b != std::byte{}; });
            return at + static_cast<std::uint64_t>(found - bytes.begin());
        }
        at += got;
    }
    return x_size;
}

Status TxnLogReader::judge_rest() {
    x_ended = true;
    const std::uint64_t zeros_end = TRY(end_of_zeros(x_position));
    if (zeros_end == x_size) {
        return {};
    }
    const BytesView head = TRY(ahead(kRecordHeadSize));
    const std::uint64_t claimed = claimed_size(head);
    const std::uint64_t last_byte = x_position + distance_to_end(head);
    const bool unfinished = TRY(end_of_zeros(last_byte)) == x_size;
    const bool lost = lost_a_sector(TRY(ahead(std::min(claimed, x_size - x_position))), x_position);
    // A record begins with up to seven zeros.
    const std::uint64_t from = zeros_end - std::min<std::uint64_t>(zeros_end - x_position, 7);
    Bytes rest(std::min<std::uint64_t>(x_size - from, kScanMax));
    rest.resize(TRY(x_file->read_at(from, rest)));
    const bool followed = has_record_of_later_batch(rest);
    if ((lost || unfinished) && !followed) {
        x_torn = true;
        return {};
    }
    x_damage = fmt::format("{} is corrupt at offset {}: a record does not match its checksum{}",
                           x_path, x_position, followed ? " and valid records follow it" : "");
    return fail(
        Errc::malformed,
        fmt::format(
            "{}. Restore the folder from a backup; or cut the file there, which loses what follows{}",
            x_damage,
            zeros_end - x_position >= kRecordHeadSize
                ? ". If the file was copied while a server was writing it, copy it again"
                : ""));
}

}  // namespace millrace::coordinator::storage
