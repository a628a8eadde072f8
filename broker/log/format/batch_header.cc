#include "broker/log/format/batch_header.h"

#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>

#include "broker/log/format/careful_read.h"
#include "broker/log/format/epoch_check.h"
#include "lib/wire/crc32c.h"
#include "lib/wire/reader.h"

namespace millrace::broker::log {

namespace {

constexpr std::uint32_t kLegacyBodyMin = 14;  // crc, magic, attributes, key and value length

std::optional<BatchHeader> parse_legacy(BytesView bytes, BatchHeader header) {
    // Of a compressed set the offset is that of the last inner message, which is all a log needs to order sets.
    wire::Reader in(bytes.subspan(kBatchPrefixBytes));
    header.crc = in.uint32();
    in.skip(1);
    header.attributes = in.int8() & (kCompressionMask | kLogAppendTimeBit);  // no others were known
    if (header.magic == 1) {
        header.max_timestamp = in.int64();
        header.base_timestamp = header.max_timestamp;
    }
    header.record_count = 1;
    if (!in.ok()) {
        return std::nullopt;
    }
    return header;
}

}  // namespace

std::int32_t advance_sequence(std::int32_t sequence, std::int32_t by) {
    constexpr std::int64_t kSequences = std::int64_t{1} << 31;
    return static_cast<std::int32_t>((std::int64_t{sequence} + by) % kSequences);
}

std::int32_t BatchHeader::last_sequence() const {
    return base_sequence < 0 ? -1 : advance_sequence(base_sequence, last_offset_delta);
}

std::optional<BatchHeader> parse_batch_header(BytesView bytes) {
    if (bytes.size() < kLegacyHeaderBytes) {
        return std::nullopt;
    }
    wire::Reader in(bytes);
    BatchHeader header;
    header.base_offset = in.int64();
    const std::int32_t length = in.int32();
    header.leader_epoch = in.int32();
    header.magic = in.int8();
    // Not the greatest either: the offset behind a batch must be one too.
    if (header.base_offset < 0 || header.base_offset == std::numeric_limits<std::int64_t>::max() ||
        length < static_cast<std::int32_t>(kLegacyBodyMin) ||
        length > std::numeric_limits<std::int32_t>::max() - 64) {
        return std::nullopt;
    }
    header.size = static_cast<std::uint32_t>(length) + kBatchPrefixBytes;
    if (header.magic == 0 || header.magic == 1) {
        header.leader_epoch = -1;
        return parse_legacy(bytes, header);
    }
    if (header.magic != 2 || header.size < kBatchHeaderBytes || bytes.size() < kBatchHeaderBytes) {
        return std::nullopt;
    }
    header.crc = in.uint32();
    header.attributes = in.int16();
    header.last_offset_delta = in.int32();
    header.base_timestamp = in.int64();
    header.max_timestamp = in.int64();
    header.producer_id = in.int64();
    header.producer_epoch = in.int16();
    header.base_sequence = in.int32();
    header.record_count = in.int32();
    if (header.last_offset_delta < 0 || header.record_count < 0 ||
        header.base_offset >= std::numeric_limits<std::int64_t>::max() - header.last_offset_delta) {
        return std::nullopt;
    }
    return header;
}

bool batch_checksum_ok(BytesView batch) {
    const auto header = parse_batch_header(batch);
    if (!header || header->size != batch.size()) {
        return false;
    }
    if (header->magic == 2) {
        return wire::crc32c(batch.subspan(kCrcCoveredFrom)) == header->crc;
    }
    const BytesView covered = batch.subspan(kMagicPosition);
    const auto sum = ::crc32(0, reinterpret_cast<const Bytef*>(covered.data()),
                             static_cast<uInt>(covered.size()));
    return static_cast<std::uint32_t>(sum) == header->crc;
}

std::optional<BatchHeader> parse_intact_batch(BytesView bytes) {
    const auto header = parse_batch_header(bytes);
    const bool is_whole = header && header->size <= bytes.size();
    return is_whole && batch_checksum_ok(bytes.first(header->size)) ? header : std::nullopt;
}

std::optional<TransactionMarker> parse_marker(BytesView batch) {
    const auto header = parse_batch_header(batch);
    if (!header || !header->control() || header->compressed()) {
        return std::nullopt;
    }
    wire::Reader in(batch.subspan(kBatchHeaderBytes));
    (void)in.varint();   // length
    (void)in.int8();     // attributes
    (void)in.varlong();  // timestamp delta
    (void)in.varint();   // offset delta
    constexpr std::int32_t kKeyBytes = 4;
    constexpr std::int32_t kValueBytesMin = 6;
    if (in.varint() < kKeyBytes) {
        return std::nullopt;
    }
    (void)in.int16();  // version of the key; later ones only add fields
    const std::int16_t type = in.int16();
    const std::int32_t value_bytes = in.varint();
    (void)in.int16();  // version of the value
    TransactionMarker marker;
    marker.coordinator_epoch = in.int32();
    marker.commit = type == 1;
    if (!in.ok() || value_bytes < kValueBytesMin || (type != 0 && type != 1)) {
        return std::nullopt;
    }
    return marker;
}

BatchCursor::BatchCursor(std::shared_ptr<runtime::File> file, std::uint64_t position,
                         std::uint64_t limit, std::size_t window_bytes)
    : x_file(std::move(file)),
      x_position(position),
      x_limit(limit),
      x_window_bytes(std::max(window_bytes, kBatchHeaderBytes)) {}

Result<BytesView> BatchCursor::window(std::uint64_t position, std::size_t size) {
    const bool inside = position >= x_buffer_at && position + size <= x_buffer_at + x_buffer.size();
    if (!inside) {
        const std::uint64_t wanted = std::max<std::uint64_t>(size, x_window_bytes);
        // The start of a batch that the last window has cut off is not read again.
        const std::uint64_t end = x_buffer_at + x_buffer.size();
        const std::size_t kept = position >= x_buffer_at && position < end ? end - position : 0;
        std::shift_left(x_buffer.begin(), x_buffer.end(),
                        static_cast<std::ptrdiff_t>(x_buffer.size() - kept));
        x_buffer_at = position;
        x_buffer.resize(std::min(wanted, x_limit - position));
        auto read = read_up_to_damage(*x_file, position + kept, std::span(x_buffer).subspan(kept));
        x_buffer.resize(kept + (read ? read->size : 0));
        if (const ReadablePart part = TRY(std::move(read)); x_buffer.size() < size) {
            x_read_error = part.damage;
        }
    }
    const std::size_t from = position - x_buffer_at;
    return BytesView(x_buffer).subspan(from, std::min(size, x_buffer.size() - from));
}

void BatchCursor::expect_offsets(std::int64_t first, std::int64_t end) {
    x_checks_offsets = true;
    x_next_offset = first;
    x_end_offset = end;
}

void BatchCursor::expect_epochs(const LeaderEpochs& epochs, bool is_strict) {
    x_epochs = &epochs;
    x_is_strict = is_strict;
}

Result<std::optional<BatchHeader>> BatchCursor::peek(std::uint64_t position) {
    if (position >= x_limit) {
        return std::nullopt;
    }
    const std::size_t wanted = std::min<std::uint64_t>(kBatchHeaderBytes, x_limit - position);
    if (position >= x_buffer_at && position + wanted <= x_buffer_at + x_buffer.size()) {
        return parse_batch_header(BytesView(x_buffer).subspan(position - x_buffer_at, wanted));
    }
    Bytes bytes(wanted);
    bytes.resize(TRY(read_up_to_damage(*x_file, position, bytes)).size);
    return parse_batch_header(bytes);
}

// A base offset that has become too high looks like a gap of compaction, until the next batch
// begins below its end.
Result<bool> BatchCursor::is_overtaken(const BatchHeader& header) {
    if (header.base_offset == x_next_offset) {
        return false;
    }
    const auto following = TRY(peek(x_position + header.size));
    return following && following->base_offset > x_next_offset &&
           following->base_offset < header.next_offset();
}

Result<bool> BatchCursor::is_epoch_damaged(const BatchHeader& header) {
    if (!contradicts_epochs(*x_epochs, header)) {
        return false;
    }
    BatchNeighbors neighbors{.after = TRY(peek(x_position + header.size))};
    if (!has_damaged_epoch(*x_epochs, header, neighbors, x_is_strict)) {
        return false;
    }
    if (neighbors.after && neighbors.after->leader_epoch < header.leader_epoch &&
        neighbors.after->leader_epoch == x_epochs->epoch_at(header.base_offset)) {
        return true;
    }
    // Only the batch before it can still clear it, and nothing points backwards in a file.
    BatchCursor from_start(x_file, 0, x_position);
    while (const auto earlier = TRY(from_start.next_intact())) {
        neighbors.before = from_start.at_end() ? earlier : std::nullopt;
    }
    return has_damaged_epoch(*x_epochs, header, neighbors, x_is_strict);
}

// Returns what is wrong with the batch at the position of the walk; empty when nothing is.
Result<std::string_view> BatchCursor::find_fault(const std::optional<BatchHeader>& header) {
    if (!header) {
        return "the bytes are not the header of a batch";
    }
    if (header->size > x_limit - x_position) {
        return "the batch is longer than the rest of the file";
    }
    if (x_checks_offsets && (header->base_offset < x_next_offset ||
                             header->last_offset() >= x_end_offset || TRY(is_overtaken(*header)))) {
        return kWrongOffset;
    }
    if (x_verifies_checksums && !batch_checksum_ok(TRY(window(x_position, header->size)))) {
        return kWrongChecksum;
    }
    if (x_epochs != nullptr && TRY(is_epoch_damaged(*header))) {
        return kWrongEpoch;
    }
    return "";
}

Result<std::optional<BatchHeader>> BatchCursor::next_intact() {
    if (x_position >= x_limit) {
        return std::nullopt;
    }
    const std::size_t wanted = std::min<std::uint64_t>(kBatchHeaderBytes, x_limit - x_position);
    x_read_error.reset();
    const auto header = parse_batch_header(TRY(window(x_position, wanted)));
    if (const std::string_view reason = TRY(find_fault(header)); !reason.empty()) {
        x_fault = {x_position, x_next_offset, std::string(reason), x_read_error.has_value()};
        if (x_read_error) {
            x_fault->reason =
                x_read_error->code == Errc::not_found ? kMissingFile : x_read_error->message;
        }
        return std::nullopt;
    }
    x_batch = x_position;
    x_batch_size = header->size;
    x_position += header->size;
    x_next_offset = header->next_offset();
    return header;
}

Result<std::optional<BatchHeader>> BatchCursor::next() {
    const auto header = TRY(next_intact());
    if (!header && x_fault) {
        return report(*x_fault);
    }
    return header;
}

std::unexpected<Error> BatchCursor::report(const BatchFault& fault) const {
    if (x_reporter) {
        return fail(x_reporter(fault));
    }
    return fail(Errc::malformed, fmt::format("at position {} {}", fault.position, fault.reason));
}

Result<BytesView> BatchCursor::batch() {
    const BytesView bytes = TRY(window(x_batch, x_batch_size));
    if (bytes.size() != x_batch_size) {
        x_fault = {x_batch, x_next_offset, "the file ends inside the batch"};
        return report(*x_fault);
    }
    return bytes;
}

Result<bool> BatchCursor::confirm_checksum() {
    if (x_verifies_checksums || batch_checksum_ok(TRY(window(x_batch, x_batch_size)))) {
        return true;
    }
    const auto header = TRY(peek(x_batch));
    (void)report({x_batch, header ? header->base_offset : 0, std::string(kWrongChecksum)});
    return false;
}

}  // namespace millrace::broker::log
