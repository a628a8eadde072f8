#include "broker/backup/context/log_chunk.h"

#include <fmt/format.h>

#include "lib/runtime/buffer_pool.h"
#include "lib/wire/crc32c.h"

namespace millrace::broker::backup {
namespace {

// The result has no batches yet.
Result<Chunk> compare_batch_before(log::LogView& view, const ChunkRequest& request) {
    if (!request.last_crc || request.offset <= view.segments().begin()->first) {
        return Chunk();
    }
    const log::ReadResult read = TRY(view.read({.offset = request.offset - 1,
                                                .upper_bound = request.offset,
                                                .whole_batch_min = true,
                                                .reads_deleted = true}));
    if (read.size == 0) {
        return Chunk{.is_uncompared = true};
    }
    const auto header = TRY(log::BatchCursor(read.file, read.position, read.position + read.size,
                                             log::kBatchHeaderBytes)
                                .next_intact());
    if (!header || header->crc == *request.last_crc) {
        return Chunk();
    }
    // Compaction changes a checksum only by removing records, or by noting when tombstones expire.
    const bool is_other =
        !request.may_be_compacted ||
        (header->magic >= 2 && header->record_count - 1 == header->last_offset_delta &&
         (header->attributes & log::kDeleteHorizonBit) == 0);
    return Chunk{.is_diverged = is_other, .is_uncompared = !is_other};
}

// Sets the end of the chunk. A gap at the end of a segment means that the next file is missing.
Result<std::vector<log::ReadResult>> find_ranges(log::LogView& view, const ChunkRequest& request,
                                                 Chunk& chunk) {
    std::vector<log::ReadResult> ranges;
    std::uint32_t room = archive::kPieceBytes;
    for (chunk.end_offset = request.offset; chunk.end_offset < request.end_offset && room > 0;) {
        log::ReadRequest wanted{.offset = chunk.end_offset,
                                .upper_bound = request.end_offset,
                                .max_bytes = room,
                                .whole_batch_min = ranges.empty(),
                                .reads_deleted = true};
        const log::ReadResult range = TRY(view.read(wanted));
        wanted.whole_batch_min = true;
        if (range.size == 0 && TRY(view.read(wanted)).size > 0) {
            break;
        }
        const std::int64_t next = range.size == 0 ? request.end_offset : range.segment_base_offset;
        if (next > chunk.end_offset && !request.may_be_compacted) {
            return fail(Errc::malformed,
                        fmt::format("the offsets {} to {} are missing in {}; make a replica that "
                                    "has them the leader, or delete the records below {}",
                                    chunk.end_offset, next - 1, view.source().directory, next));
        }
        chunk.end_offset = range.size == 0 ? request.end_offset : range.end_offset;
        room -= std::min(room, range.size);
        if (range.size > 0) {
            ranges.push_back(range);
        }
    }
    return ranges;
}

// Returns whether the batches are intact and follow each other without a gap.
bool walk_batches(const log::LogView& view, BytesView bytes, std::int64_t& next, Chunk& chunk) {
    bool is_plain = true;
    while (!bytes.empty()) {
        const auto header = log::parse_batch_header(bytes);
        if (!header || header->size > bytes.size()) {
            return false;
        }
        const std::int32_t epoch = view.source().epochs.epoch_at(header->base_offset);
        const bool is_old = header->magic < 2;
        const bool has_gap = (header->base_offset > next && !is_old) ||
                             (is_old ? view.config().cleanup_compact
                                     : header->record_count != header->last_offset_delta + 1);
        chunk.has_gaps |= has_gap;
        is_plain &= header->base_offset == next && (epoch < 0 || epoch == header->leader_epoch) &&
                    log::batch_checksum_ok(bytes.first(header->size));
        chunk.last_epoch = header->leader_epoch;
        chunk.last_crc = header->crc;
        next = header->next_offset();
        bytes = bytes.subspan(header->size);
    }
    return is_plain;
}

// The log itself judges whatever is unusual, and starts a repair if that is damage.
Status verify_range(log::LogView& view, log::ReadResult range) {
    const std::uint32_t size = range.size;
    TRY(view.verify(range, true));
    if (range.size != size) {
        return fail(Errc::malformed, fmt::format("{} is damaged at offset {}",
                                                 view.source().directory, range.end_offset));
    }
    return {};
}

Result<Chunk> read_on_thread(log::LogView& view, const ChunkRequest& request) {
    Chunk chunk = TRY(compare_batch_before(view, request));
    if (chunk.is_diverged) {
        return chunk;
    }
    const auto ranges = TRY(find_ranges(view, request, chunk));
    if (request.continues && !ranges.empty() && ranges.front().base_offset < request.offset) {
        return Chunk{.is_diverged = true};
    }
    std::size_t size = 0;
    for (const log::ReadResult& range : ranges) {
        size += range.size;
    }
    const SharedBuffer buffer =
        size < archive::kLargePieceBytes ? SharedBuffer(size) : runtime::pooled_buffer(size);
    std::int64_t next = request.offset;
    for (std::byte* at = buffer.data(); const log::ReadResult& range : ranges) {
        const std::span bytes(std::exchange(at, at + range.size), range.size);
        const auto count = range.file->read_at(range.position, bytes);
        if (!count) {
            TRY(verify_range(view, range));  // notes the damage for the repair
        }
        if (TRY(count) != range.size) {
            return fail(Errc::conflict, "the log was cut while it was read");
        }
        if (!walk_batches(view, bytes, next, chunk)) {
            TRY(verify_range(view, range));
        }
    }
    chunk.has_gaps |= next < chunk.end_offset;
    if (const std::int32_t epoch = view.source().epochs.epoch_at(chunk.end_offset - 1);
        epoch >= 0) {
        chunk.last_epoch = epoch;
    }
    chunk.batches = size == 0 ? SharedBytes() : buffer.share(0, size);
    chunk.checksum = wire::crc32c(chunk.batches.view());
    return chunk;
}

}  // namespace

Future<Chunk> read_chunk(log::PartitionLog& log, const ChunkRequest& request) {
    const auto chunk = std::make_shared<Chunk>();
    const auto read = [chunk, request](log::LogView& view) -> Status {
        *chunk = TRY(read_on_thread(view, request));
        return {};
    };
    const std::int64_t before = std::max<std::int64_t>(request.offset - 1, 0);
    return Future<Chunk>([&](const auto& done) {
        log.look_up({.first_offset = before,
                     .last_offset = std::max(request.end_offset - 1, before),
                     .is_large = true},
                    read, [chunk, done](const Status& status) {
                        done(status ? Result<Chunk>(std::move(*chunk)) : fail(status.error()));
                    });
    });
}

}  // namespace millrace::broker::backup
