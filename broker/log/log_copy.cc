#include "broker/log/log_copy.h"

#include <fmt/format.h>

#include "broker/log/batch_header.h"

namespace millrace::broker::log {

namespace {

Result<Bytes> batch_at(PartitionLog& log, std::int64_t offset) {
    const ReadResult piece = TRY(log.read({offset, log.log_end_offset(), 1, true}));
    return piece.size == 0 ? Result<Bytes>(Bytes()) : bytes_of(piece);
}

}  // namespace

Result<Bytes> bytes_of(const ReadResult& piece) {
    Bytes bytes(piece.size);
    if (TRY(piece.file->read_at(piece.position, bytes)) != bytes.size()) {
        return fail(Errc::io_error,
                    fmt::format("the segment at offset {} ends early", piece.segment_base_offset));
    }
    return bytes;
}

Status clear_copy(const PartitionLog& current, PartitionLog& copy) {
    if (copy.size_bytes() == 0 && copy.log_start_offset() == current.log_start_offset() &&
        copy.log_end_offset() == current.log_start_offset()) {
        return {};
    }
    return copy.truncate_fully_and_start_at(current.log_start_offset());
}

Status truncate_copy(PartitionLog& current, PartitionLog& copy) {
    const std::int64_t epoch_end = current.end_of_epoch(copy.latest_epoch()).end_offset;
    TRY(copy.truncate_to(epoch_end < 0 ? current.log_end_offset() : epoch_end));
    const std::int64_t last = copy.log_end_offset() - 1;
    if (last < current.log_start_offset() || copy.log_start_offset() > current.log_start_offset()) {
        return clear_copy(current, copy);
    }
    const Bytes copied = TRY(batch_at(copy, last));
    const Bytes original = TRY(batch_at(current, last));
    return !copied.empty() && copied == original ? Status{} : clear_copy(current, copy);
}

Status follow_bounds(const PartitionLog& current, PartitionLog& copy) {
    if (copy.log_end_offset() < current.log_start_offset()) {
        TRY(clear_copy(current, copy));
    }
    copy.set_high_watermark(current.high_watermark());
    return copy.advance_log_start_offset(current.log_start_offset());
}

Status append_to_copy(PartitionLog& copy, BytesView batches) {
    const std::int64_t end = copy.log_end_offset();
    // The log start offset may lie inside the first batch.
    const auto first = parse_batch_header(batches);
    if (first && first->base_offset < end && copy.log_start_offset() == end) {
        TRY(copy.truncate_fully_and_start_at(first->base_offset));
    }
    const AppendResult result = copy.append_as_follower(batches, INT32_MAX);
    if (!result.ok() || copy.log_end_offset() <= end) {
        return fail(Errc::malformed, fmt::format("offset {} cannot be copied: {}", end,
                                                 result.ok() ? "no whole batch" : result.message));
    }
    return {};
}

}  // namespace millrace::broker::log
