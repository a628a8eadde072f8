#include "broker/log/partition/segment_rewrite.h"

#include <algorithm>
#include <limits>

#include "broker/log/files/file_writer.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/lost_files.h"
#include "broker/log/segment/survivors.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

constexpr std::size_t kRewritePieceBytes = 1 << 20;

}  // namespace

SegmentRewrite::SegmentRewrite(LogParts& log, const RepairSource& source, const RepairRules& rules,
                               const RepairEdits& edits, PeerBatches& peer,
                               std::uint64_t later_bytes)
    : x_files(log.context().files),
      x_index_interval_bytes(log.config().index_interval_bytes),
      x_log_queue(log.queue()),
      x_output_queue(
          std::make_shared<FileQueue>(log.context().writer.open_files(), log.directory())),
      x_source(source),
      x_rules(rules),
      x_edits(edits),
      x_later_bytes(later_bytes),
      x_walk(source, rules, peer),
      x_end_offset(source.facts.base_offset),
      x_room(log.context().writer.space()) {}

Result<bool> SegmentRewrite::advance() {
    auto is_complete = x_output ? write_piece() : prepare();
    TRY(x_output_queue->drain());
    return is_complete;
}

Result<bool> SegmentRewrite::prepare() {
    // Earlier work may still have to rename files of the same names. Its renames must be durable,
    // because a start discards a .swap file that lies beside a .cleaned one.
    TRY(x_log_queue->drain());
    TRY(x_log_queue->in_folder(
        [&](const std::string& folder) { return x_files.sync_directory(folder); }));
    const Status exists = x_source.file->check_exists();
    x_has_old_file = exists || exists.error().code != Errc::not_found;
    TRY(x_room.ask(x_source.facts.size + x_later_bytes));
    x_output = TRY(Segment::create(*x_output_queue, x_source.facts.base_offset,
                                   x_source.facts.modified_millis, std::string(kCleanedSuffix)));
    return false;
}

Result<bool> SegmentRewrite::write_piece() {
    for (std::uint64_t read = 0; read < kRewritePieceBytes;) {
        const MergedWalk::Step step = TRY(x_walk.next());
        if (!step.batch) {
            TRY(x_output->seal_and_sync());
            return true;
        }
        if (step.is_taken) {
            x_taken.add(step.batch->header);
        }
        read += step.batch->header.size;
        TRY(write_edited(*step.batch));
    }
    return false;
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
    TRY(x_room.spend(bytes.size()));
    x_end_offset = header.next_offset();
    return x_output->append_paced({header, bytes, {}}, x_index_interval_bytes,
                                  x_source.facts.modified_millis);
}

void SegmentRewrite::discard() {
    if (x_output) {
        (void)x_output->remove_files();
    }
}

// The old offset and time indexes go first, so that no crash leaves them beside the new file. A
// start builds missing ones. The new file is durable as .swap before the old one loses its name.
Status SegmentRewrite::install(LogParts& log) {
    const std::int64_t base_offset = x_source.facts.base_offset;
    SegmentFiles files = x_output->sealed_files();
    files.modified_millis = x_source.facts.modified_millis;
    x_output.reset();
    TRY(log.queue()->remove(segment_file_name(base_offset, kOffsetIndexSuffix)));
    TRY(log.queue()->remove(segment_file_name(base_offset, kTimeIndexSuffix)));
    TRY(log.queue()->sync_folder());
    const auto segment =
        Segment::adopt(*log.queue(), base_offset, files, std::string(kCleanedSuffix));
    TRY(segment->change_suffix(std::string(kSwapSuffix)));
    segment->txn_index() = log.segments().at(base_offset).txn_index();
    log.segments().replace(segment);
    TRY(log.queue()->sync_folder());
    const std::string name = replaced_file_name(base_offset, log.now_millis());
    TRY(x_source.file->rename(name));
    if (x_has_old_file) {
        log_warning("log",
                    "{} is the segment as it was before the repair; remove it if it is not needed",
                    log.path_of(name));
    }
    TRY(segment->change_suffix(""));
    TRY(save_segment_list(log));
    return log.queue()->sync_folder();
}

}  // namespace millrace::broker::log
