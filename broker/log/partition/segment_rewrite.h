// Writes the new version of one segment for a repair, as .cleaned files. The old file is kept
// under another name. All but install runs on a disk lane, a piece at a time.
#pragma once

#include <memory>

#include "broker/log/files/space_ledger.h"
#include "broker/log/partition/log_parts.h"
#include "broker/log/segment/repair_survey.h"

namespace millrace::broker::log {

class SegmentRewrite {
 public:
    // The references outlive the rewrite. The disk must also have room for later_bytes, which the
    // rest of the repair will keep.
    SegmentRewrite(LogParts& log, const RepairSource& source, const RepairRules& rules,
                   const RepairEdits& edits, PeerBatches& peer, std::uint64_t later_bytes);

    // Returns whether all files are complete and synced. Errors: disk_full, too_large, and those
    // of MergedWalk.
    Result<bool> advance();
    // Removes the files of a rewrite that was not installed. The next start would do so too.
    void discard();

    const MergedWalk& walk() const { return x_walk; }
    const TakenBatches& taken() const { return x_taken; }
    // These two need a rewrite that is complete and not installed.
    std::shared_ptr<Segment> copy_for_view() const { return x_output->copy_for_view(); }
    std::int64_t end_offset() const { return x_end_offset; }  // behind its last batch

    // On the loop. Queues the renames, and puts the new segment into the log with the transaction
    // index of the old one. An error leaves the log unusable.
    Status install(LogParts& log);

 private:
    Result<bool> prepare();
    Result<bool> write_piece();
    Status write_edited(const WholeBatch& batch);
    Status write(const BatchHeader& header, BytesView bytes);

    runtime::FileSystem& x_files;
    const std::int32_t x_index_interval_bytes;
    const std::shared_ptr<FileQueue> x_log_queue;
    const std::shared_ptr<FileQueue> x_output_queue;  // never started; for one thread at a time
    const RepairSource& x_source;
    const RepairRules& x_rules;
    const RepairEdits& x_edits;
    const std::uint64_t x_later_bytes;
    MergedWalk x_walk;
    TakenBatches x_taken;
    std::int64_t x_end_offset;
    std::shared_ptr<Segment> x_output;
    SpaceClaim x_room;
    bool x_has_old_file = false;
};

}  // namespace millrace::broker::log
