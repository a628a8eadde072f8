// The repair of one damaged segment. It keeps every intact batch, and takes only the offsets of the
// damaged stretches from another replica. The log serves and takes appends meanwhile.
//
// 1. For a compacted log, a survey finds what would come back to life (repair_survey.h). Earlier
//    segments that hold such records are rewritten without them, oldest first.
// 2. The new segment is written and synced (segment_rewrite.h).
// 3. What is derived from the batches is built again from the new segment on (state_rebuild.h).
// 4. In one turn of the loop, the derived files and then the rename of the segment are queued.
//
// The damage stays until that rename, so a repair that a crash or the other replica interrupts is
// simply begun again.
#pragma once

#include <deque>
#include <memory>
#include <optional>

#include "broker/log/format/damage.h"
#include "broker/log/partition/segment_rewrite.h"
#include "broker/log/partition/state_rebuild.h"
#include "broker/log/partition/truncation.h"

namespace millrace::broker::log {

class SegmentRepair : public std::enable_shared_from_this<SegmentRepair> {
 public:
    // The repair keeps itself alive until job.then is called.
    static void start(LogParts& log, RepairJob job);

    SegmentRepair(LogParts& log, RepairJob job);

 private:
    using Work = std::function<Result<bool>()>;  // returns whether it is complete
    using Next = Status (SegmentRepair::*)(LogParts&);

    // Repeats the work on the lane, and fetches for it, until it is complete.
    void run(const Work& work, Next next);
    void go_on(const Result<bool>& is_complete, Work work, Next next);
    void fetch(Work work, Next next);

    Status surveyed(LogParts& log);
    Status rewrite_next(LogParts& log);
    Status rewritten(LogParts& log);
    void mark_dirty(LogParts& log);
    Status rebuilt(LogParts& log);
    bool can_reopen(const LogParts& log) const;
    void plan_final_cut(LogParts& log, Next next);
    Status install(LogParts& log);
    Status install_files(LogParts& log);
    void end(const Status& status);

    const RepairSource& damaged() const { return x_sources[x_damaged]; }
    bool is_cut() const { return damaged().end_offset < damaged().facts.end_offset; }

    const std::weak_ptr<LogParts> x_log;
    SegmentClaims::Claim x_claim;
    runtime::DiskPool& x_disk;
    const RepairJob x_job;
    const std::uint64_t x_generation;  // of the log; a truncation changes it
    const std::optional<std::int64_t> x_pending_cut;
    const RepairRules x_rules;
    std::vector<RepairSource> x_sources;
    std::size_t x_damaged = 0;

    PeerBatches x_peer;
    std::optional<RepairSurvey> x_survey;
    RepairEdits x_edits;
    std::deque<std::size_t> x_edited;  // the sources before the damaged one that are still to do
    std::unique_ptr<SegmentRewrite> x_rewrite;
    std::optional<StateRebuild> x_rebuild;
    bool x_awaits_checkpoints = false;
    std::optional<TruncationPlan> x_cut;
};

}  // namespace millrace::broker::log
