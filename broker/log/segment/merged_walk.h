// Walks over a segment as a repair would leave it: every intact batch of its own, and the batches
// of another replica for the offsets of each damaged stretch. It blocks, and changes nothing.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "broker/log/files/log_file.h"
#include "broker/log/format/leader_epochs.h"
#include "broker/log/format/peer_batches.h"
#include "broker/log/format/retention.h"

namespace millrace::broker::log {

// A segment as it was when the repair began.
struct RepairSource {
    std::shared_ptr<LogFile> file;
    SegmentFacts facts;
    std::int64_t end_offset = 0;  // below that of the facts if a truncation is pending
    std::optional<std::uint64_t> damage_position;
};

// What a repair knows about the whole log.
struct RepairRules {
    LeaderEpochs epochs;
    std::int64_t log_start = 0;
    bool may_have_gaps = false;  // the log is or was compacted
};

class MergedWalk {
 public:
    struct Step {
        std::optional<WholeBatch> batch;  // none at the end; valid until the next call or fetch
        bool is_taken = false;            // from the other replica
        // Directly before the batch or the end, the other replica has compacted damaged offsets.
        bool follows_lost_offsets = false;
        // From here up to the batch or the end, this replica had no records before the damage.
        std::int64_t gap_offset = 0;
    };

    // The arguments outlive the walk.
    MergedWalk(const RepairSource& source, const RepairRules& rules, PeerBatches& peer);

    // Errors: would_block (see PeerBatches::from), conflict (the batches of the other replica do
    // not fit), io_error.
    Result<Step> next();

    // These describe the part that was walked.
    const std::optional<BatchFault>& first_fault() const { return x_first_fault; }
    // The offset behind the last damaged stretch.
    std::int64_t taken_end() const { return x_take_until; }
    // The starts of epochs that lay in the damage, and that the log does not know.
    const std::vector<EpochStart>& found_epochs() const { return x_found_epochs; }

 private:
    BatchCursor cursor_at(std::uint64_t position, std::size_t window_bytes) const;
    Result<std::optional<WholeBatch>> next_own();
    Result<std::string_view> find_doubt(const BatchHeader& header);
    Status skip_damage(const BatchFault& fault);
    Result<std::optional<WholeBatch>> next_taken();
    Status check_epoch(const BatchHeader& header);

    const RepairSource& x_source;
    const RepairRules& x_rules;
    PeerBatches& x_peer;
    bool x_is_own_over = false;
    bool x_is_resuming = false;  // the cursor stands directly behind a damaged stretch
    bool x_has_lost_offsets = false;
    std::int64_t x_next_offset;
    std::int64_t x_take_until;
    BatchCursor x_cursor;
    std::optional<BatchFault> x_first_fault;
    std::vector<EpochStart> x_found_epochs;
};

}  // namespace millrace::broker::log
