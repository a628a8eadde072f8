#include "broker/log/partition/segment_rewrite.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "broker/log/files/file_writer.h"
#include "broker/log/format/file_names.h"
#include "broker/log/segment/survivors.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

constexpr std::size_t kRewritePieceBytes = 1 << 20;
// Other logs that sync on this disk wait for at most this much of the new files.
constexpr std::uint64_t kRewriteSyncBytes = 8 << 20;

}  // namespace

SegmentRewrite::SegmentRewrite(LogParts& log, const RepairSource& source, const RepairRules& rules,
                               const RepairEdits& edits, PeerBatches& peer,
                               std::uint64_t later_bytes)
    : x_files(log.context().files),
      x_directory(log.directory()),
      x_index_interval_bytes(log.config().index_interval_bytes),
      x_log_queue(log.queue()),
      x_output_queue(
          std::make_shared<FileQueue>(log.context().writer.open_files(), log.directory())),
      x_source(source),
      x_rules(rules),
      x_edits(edits),
      x_later_bytes(later_bytes),
      x_walk(source, rules, peer),
      x_end_offset(source.facts.base_offset) {}

Result<bool> SegmentRewrite::advance() {
    if (x_stage == Stage::keep_old) {
        return keep_piece();
    }
    const Status status = x_stage == Stage::prepare ? prepare() : write_piece();
    TRY(x_output_queue->drain());
    TRY(Status(status));
    return false;
}

Status SegmentRewrite::prepare() {
    // Earlier work may still have to rename files of the same names. Its renames must be durable,
    // because a start discards a .swap file that lies beside a .cleaned one.
    TRY(x_log_queue->drain());
    TRY(x_files.sync_directory(x_directory));
    const std::string kept_path = runtime::join_path(x_directory, kUnfinishedCopyFile);
    TRY(ignore_missing(x_files.remove(kept_path)));
    const Status exists = x_source.file->check_exists();
    TRY(ignore_missing(exists));
    const std::uint64_t size = x_source.facts.size;
    const std::uint64_t for_appends = size / 4;
    const std::uint64_t needed = (exists ? 2 * size : size) + for_appends + x_later_bytes;
    if (const std::uint64_t free = TRY(x_files.free_bytes(x_directory)); free < needed) {
        return fail(Errc::disk_full,
                    fmt::format("the new segment and the copies of the old ones need {} bytes, and "
                                "{} are free",
                                needed, free));
    }
    x_output = TRY(Segment::create(*x_output_queue, x_source.facts.base_offset,
                                   x_source.facts.modified_millis, std::string(kCleanedSuffix)));
    if (exists) {
        x_kept = TRY(x_files.open(kept_path, runtime::OpenMode::truncate));
    }
    x_stage = Stage::write;
    return {};
}

Status SegmentRewrite::write_piece() {
    for (std::uint64_t read = 0; read < kRewritePieceBytes;) {
        const MergedWalk::Step step = TRY(x_walk.next());
        if (!step.batch) {
            TRY(x_output->seal());
            for (const auto& file : x_output->files_to_sync(true)) {
                TRY(file->sync_data());
            }
            x_stage = Stage::keep_old;
            return {};
        }
        if (step.is_taken) {
            x_taken.add(step.batch->header);
        }
        read += step.batch->header.size;
        TRY(write_edited(*step.batch));
    }
    return {};
}

Status SegmentRewrite::write_edited(const WholeBatch& batch) {
    BatchHeader header = batch.header;
    // A compressed message of the old formats bears the offset of the last message inside it.
    const std::int64_t first_offset = header.magic < 2 ? x_end_offset : header.base_offset;
    if (!x_edits.touch(first_offset, header.next_offset())) {
        return write(header, batch.bytes);
    }
    const bool is_dead = x_edits.dead_batches.contains(header.base_offset);
    const bool keeps_producer = !is_dead && !x_edits.committed_batches.contains(header.base_offset);
    if (header.leader_epoch < 0) {  // followers take no batch of magic 2 without an epoch
        header.leader_epoch = std::max(x_rules.epochs.epoch_at(header.base_offset), 0);
    }
    const Bytes thinned = TRY(thin_out(
        header, batch.bytes,
        [&](std::int64_t offset) { return !is_dead && !x_edits.is_dead(offset); }, keeps_producer));
    return write(parse_batch_header(thinned).value(), thinned);
}

Status SegmentRewrite::write(const BatchHeader& header, BytesView bytes) {
    if (x_output->size() + bytes.size() > std::numeric_limits<std::int32_t>::max()) {
        return fail(Errc::too_large, "the new segment would be larger than 2 GiB");
    }
    const BatchPieces pieces{header, bytes, {}};
    TRY(x_output->append(std::span(&pieces, 1), x_index_interval_bytes,
                         x_source.facts.modified_millis));
    x_end_offset = header.next_offset();
    return sync_when_due(*x_output->log_file(), bytes.size());
}

Result<bool> SegmentRewrite::keep_piece() {
    if (!x_kept) {
        return true;
    }
    Bytes piece(std::min<std::uint64_t>(kRewritePieceBytes, x_source.facts.size - x_kept_bytes));
    piece.resize(TRY(x_source.file->read_at(x_kept_bytes, piece)));
    if (piece.empty()) {
        TRY(x_kept->sync_data());
        x_kept.reset();
        x_has_copy = true;
        return true;
    }
    TRY(x_kept->write_at(x_kept_bytes, piece));
    x_kept_bytes += piece.size();
    TRY(sync_when_due(*x_kept, piece.size()));
    return false;
}

Status SegmentRewrite::sync_when_due(runtime::File& file, std::uint64_t bytes) {
    x_unsynced_bytes += bytes;
    if (x_unsynced_bytes < kRewriteSyncBytes) {
        return {};
    }
    x_unsynced_bytes = 0;
    return file.sync_data();
}

void SegmentRewrite::discard() {
    if (x_output) {
        (void)x_output->remove_files();
        (void)x_files.remove(runtime::join_path(x_directory, kUnfinishedCopyFile));
    }
}

// The old offset and time indexes go first, so that no crash leaves them beside the new file. A
// start builds missing ones.
Status SegmentRewrite::install(LogParts& log) {
    const std::int64_t base_offset = x_source.facts.base_offset;
    SegmentFiles files = x_output->sealed_files();
    files.modified_millis = x_source.facts.modified_millis;
    x_output.reset();
    if (x_has_copy) {
        const std::string name = replaced_file_name(base_offset, log.loop().wall_now().millis);
        TRY(log.queue()->rename(std::string(kUnfinishedCopyFile), name));
        log_warning("log",
                    "{} is the segment as it was before the repair; remove it if it is not needed",
                    log.path_of(name));
    }
    TRY(log.queue()->remove(segment_file_name(base_offset, kOffsetIndexSuffix)));
    TRY(log.queue()->remove(segment_file_name(base_offset, kTimeIndexSuffix)));
    TRY(log.queue()->sync_folder());
    const auto segment =
        Segment::adopt(*log.queue(), base_offset, files, std::string(kCleanedSuffix));
    segment->txn_index() = log.segments().at(base_offset).txn_index();
    log.segments().replace(segment);
    TRY(segment->change_suffix(""));
    return log.queue()->sync_folder();
}

}  // namespace millrace::broker::log
