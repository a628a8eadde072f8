// Reads a compacted log and the other replica before a repair changes anything, and finds what the
// repair has to leave out (dead_records.h). It blocks, and works a piece at a time.
//
// It first walks over the damaged segment. If the other replica has sent exactly what was lost,
// nothing else is read. Otherwise it walks over the log, and fetches the batches of the other
// replica only where one of the two may have removed something that the other one needs.
#pragma once

#include <map>
#include <span>

#include "broker/log/format/dead_records.h"
#include "broker/log/segment/merged_walk.h"

namespace millrace::broker::log {

// Identifies the batches that a walk has taken from the other replica.
struct TakenBatches {
    std::uint64_t digest = 0;

    void add(const BatchHeader& header);
    bool operator==(const TakenBatches&) const = default;
};

class RepairSurvey {
 public:
    // The sources are all segments of the log. The arguments outlive the survey.
    RepairSurvey(std::span<const RepairSource> sources, std::size_t damaged,
                 const RepairRules& rules, PeerBatches& peer);

    // Returns whether the survey is complete. Errors: those of MergedWalk and DeadRecords.
    Result<bool> advance();

    // The results hold only if the repair takes the same batches.
    const TakenBatches& taken() const { return x_taken; }
    RepairEdits take_edits() { return std::move(x_edits); }
    // Damage that was found in other segments, by their base offsets.
    const std::map<std::int64_t, BatchFault>& faults() const { return x_faults; }

 private:
    Result<bool> measure();
    Result<bool> compare();
    Status begin_step();
    void count_lost_offsets();
    Status pass_gap(std::int64_t end_offset);
    Status pass_batch(const WholeBatch& batch);

    std::span<const RepairSource> x_sources;
    std::size_t x_damaged;
    const RepairRules& x_rules;
    PeerBatches& x_peer;
    std::optional<MergedWalk> x_walk;
    std::uint64_t x_piece_bytes = 0;

    bool x_is_measured = false;
    bool x_was_compacted = false;
    std::uint64_t x_repaired_bytes = 0;
    // The offsets below it may be followed by a tombstone or a marker that is lost.
    std::int64_t x_compared_end = 0;
    TakenBatches x_taken;
    TakenBatches x_taken_again;

    std::size_t x_at = 0;
    std::optional<MergedWalk::Step> x_step;  // it may have to wait for a fetch
    Bytes x_step_bytes;
    std::int64_t x_passed_end = 0;
    std::int64_t x_lost_offsets = 0;  // damaged here, and without a record in the other replica
    DeadRecords x_dead;
    RepairEdits x_edits;
    std::map<std::int64_t, BatchFault> x_faults;
};

// The error for a repair whose walks have taken different batches.
std::unexpected<Error> peer_has_changed();

}  // namespace millrace::broker::log
