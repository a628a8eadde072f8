#include "broker/log/directory/log_copy.h"

#include <fmt/format.h>

#include "broker/log/format/batch_header.h"
#include "broker/log/partition/log_parts.h"
#include "broker/log/partition/lost_files.h"
#include "broker/log/partition/replay.h"
#include "lib/base/check.h"

namespace millrace::broker::log {

void read_piece(PartitionLog& log, std::int64_t offset, std::uint32_t max_bytes,
                std::function<void(Result<CopiedPiece>)> then) {
    const auto read = [offset, max_bytes](LogView& view) -> Result<CopiedPiece> {
        const std::int64_t end = view.segments().end_offset();
        if (offset < view.segments().local_start_offset() || offset > end) {
            return fail(Errc::conflict, "the records were deleted meanwhile");
        }
        const ReadResult piece = TRY(view.read_verified({.offset = offset,
                                                         .upper_bound = end,
                                                         .max_bytes = max_bytes,
                                                         .whole_batch_min = true}));
        Bytes batches(piece.size);
        if (piece.size > 0 && TRY(piece.file->read_at(piece.position, batches)) != piece.size) {
            return fail(Errc::io_error, fmt::format("the segment at offset {} ends early",
                                                    piece.segment_base_offset));
        }
        return CopiedPiece{std::move(batches), end};
    };
    look_up_value(log.parts(), {.first_offset = offset}, read, std::move(then));
}

Status clear_copy(const PartitionLog& current, PartitionLog& copy) {
    if (copy.size_bytes() == 0 && !is_marked_as_tiered(copy) &&
        copy.log_start_offset() == current.log_start_offset() &&
        copy.log_end_offset() == current.log_start_offset()) {
        return {};
    }
    return copy.truncate_fully_and_start_at(current.log_start_offset());
}

bool reaches_local_start(const PartitionLog& current, const PartitionLog& copy) {
    if (!current.has_remote_part()) {
        return !copy.has_remote_part() || copy.local_start_offset() <= current.log_start_offset();
    }
    return copy.log_start_offset() <= current.log_start_offset() &&
           copy.local_start_offset() <= current.local_start_offset() &&
           copy.log_end_offset() >= current.local_start_offset();
}

void read_remote_base(PartitionLog& log, std::function<void(Result<RemoteBase>)> then) {
    const auto read = [](LogView& view) -> Result<RemoteBase> {
        const LogView::Source& source = view.source();
        const std::int64_t end = view.segments().local_start_offset();
        const auto producers = read_producer_snapshot(source.files, source.directory, end);
        if (!producers) {
            return fail(Errc::busy, "the first segment has no usable producer snapshot yet");
        }
        return RemoteBase{view.segments().start_offset(), end, source.epochs,
                          encode_producer_snapshot(*producers)};
    };
    look_up_value(log.parts(), {.last_offset = 0}, read, std::move(then));
}

std::int64_t common_end(const PartitionLog& current, const PartitionLog& copy) {
    const std::int64_t epoch_end = current.end_of_epoch(copy.epochs().latest()).end_offset;
    return epoch_end < 0 ? current.log_end_offset() : epoch_end;
}

Status follow_bounds(const PartitionLog& current, PartitionLog& copy) {
    if (copy.log_end_offset() < current.log_start_offset()) {
        TRY(clear_copy(current, copy));
    }
    if (current.is_suspect()) {  // the checkpoint before the renames must have the mark
        copy.set_suspect(true);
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

Status complete_copy(const PartitionLog& current, PartitionLog& copy) {
    const LogParts& from = current.parts();
    LogParts& log = copy.parts();
    CHECK(copy.log_end_offset() == current.log_end_offset());
    if (from.topic_id()) {
        TRY(copy.set_topic_id(*from.topic_id()));
    }
    log.segments().set_start(current.log_start_offset());
    TRY(current.has_remote_part()
            ? log.tier().write_mark({current.log_start_offset(), copy.ends().first_segment})
            : log.tier().remove_mark());
    log.segments().set_high_watermark(current.high_watermark());
    log.segments().set_cleaned_to(current.cleaned_to());
    TRY(set_inherited_reach(log, from.doubts().inherited_reach));
    if (from.segments().compaction_reach() > 0) {
        log.segments().set_compaction_reach(from.segments().compaction_reach());
        TRY(list_segment(log, log.segments().begin()->first));
    }
    if (current.is_suspect()) {
        copy.set_suspect(true);
    } else {
        log.durability().trust();
    }
    // The records tell nothing of an epoch without appends, or of a producer whose batches are deleted.
    log.producers().copy_from(from.producers());
    if (log.epochs().entries() != from.epochs().entries()) {
        log.epochs() = from.epochs();
        log.durability().save_epochs();
    }
    return {};
}

}  // namespace millrace::broker::log
