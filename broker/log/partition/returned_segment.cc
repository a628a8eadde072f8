#include "broker/log/partition/returned_segment.h"

#include "broker/log/files/file_writer.h"
#include "broker/log/partition/log_parts.h"
#include "broker/log/partition/lost_files.h"

namespace millrace::broker::log {

ReturnedSegment::ReturnedSegment(PartitionLog& log, std::int64_t base_offset)
    : x_log(log.parts().weak()),
      x_queue(
          std::make_shared<FileQueue>(log.parts().context().writer.open_files(), log.directory())),
      x_index_interval_bytes(log.config().index_interval_bytes),
      x_now_millis(log.parts().now_millis()),
      x_generation(log.generation()),
      x_base_offset(base_offset),
      x_end_offset(log.ends().first_segment) {}

Status ReturnedSegment::create(std::int64_t base_offset) {
    if (x_segment != nullptr) {
        return {};
    }
    x_segment =
        TRY(Segment::create(*x_queue, base_offset, x_now_millis, std::string(kReturningSuffix)));
    return {};
}

Status ReturnedSegment::append(BytesView batches) {
    std::vector<BatchPieces> pieces;
    while (const auto header = parse_batch_header(batches)) {
        if (header->size > batches.size() || header->last_offset() >= x_end_offset) {
            break;
        }
        pieces.push_back({*header, {}, batches.first(header->size)});
        batches = batches.subspan(header->size);
    }
    if (pieces.empty()) {
        return {};
    }
    // The log start offset may have lain inside the first batch when it was uploaded.
    TRY(create(std::min(x_base_offset, pieces.front().header.base_offset)));
    TRY(x_segment->append(pieces, x_index_interval_bytes, x_now_millis));
    return x_queue->drain();
}

Status ReturnedSegment::finish(std::span<const AbortedEntry> aborted) {
    TRY(create(x_base_offset));
    for (const AbortedEntry& entry : aborted) {
        if (entry.last_offset < x_end_offset) {
            TRY(x_segment->txn_index().append(entry));
        }
    }
    TRY(x_segment->txn_index().create_if_empty());
    return x_segment->seal_and_sync();
}

void ReturnedSegment::discard() {
    if (x_segment != nullptr) {
        (void)x_segment->remove_files();
    }
}

Status ReturnedSegment::install(PartitionLog& log, BytesView snapshot) {
    LogParts& parts = log.parts();
    if (x_log.lock().get() != &parts || log.generation() != x_generation ||
        log.ends().first_segment != x_end_offset || !log.has_remote_part()) {
        return fail(Errc::conflict, "the log has changed while a segment was copied back");
    }
    if (!parts.life().is_working() || parts.claims().is_rewriting() || parts.life().is_paused()) {
        return fail(Errc::busy, "the log is being repaired or moved");
    }
    const std::int64_t base_offset = x_segment->base_offset();
    const Status installed = [&]() -> Status {
        const auto segment = Segment::adopt(*parts.queue(), base_offset, x_segment->sealed_files(),
                                            std::string(kReturningSuffix));
        TRY(segment->change_suffix(""));
        parts.segments().put(segment);
        TRY(list_segment(parts, base_offset));
        if (!snapshot.empty()) {
            TRY(parts.producers().store_snapshot(base_offset, snapshot));
        }
        TRY(parts.queue()->sync_folder());
        return parts.tier().write_mark({log.log_start_offset(), base_offset});
    }();
    x_segment.reset();
    return parts.life().offline_on_error(installed);
}

}  // namespace millrace::broker::log
