// What the leader of a mirror partition does with the answers of the source: append, wait or stop.
// It never cuts the log, because an accident at the source must not reach the copy. A pure core.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "broker/link/partition/mirror_record.h"
#include "broker/log/format/batch_header.h"
#include "broker/log/format/leader_epochs.h"

namespace millrace::broker::mirror {

// The log of the mirror partition.
struct OwnLog {
    std::int64_t start = 0;
    std::int64_t end = 0;
    const log::LeaderEpochs& epochs;
    bool has_begun = false;  // the link has seen the source's partition
    bool skips_lost = false;

    bool is_empty() const { return start == end; }
    // What the source has deleted by now was not there for the link to copy, or has been given up.
    bool is_new() const { return (end == 0 && !has_begun) || (is_empty() && skips_lost); }
};

// Whether the log of this partition ends with records that an order has cut before.
bool is_cut_undone(const MirrorRecord& record, std::int32_t partition, const OwnLog& log);

// Compares a batch with the first one that the source gives for its last offset. What compaction
// may have changed or removed is no difference.
std::optional<Stop> difference(const log::BatchHeader& ours, const log::BatchHeader& theirs);

class Copy {
 public:
    struct Append {
        BytesView records;  // whole batches with correct checksums; it may be empty
        // An empty log first restarts here, because its start lies inside the first batch.
        std::optional<std::int64_t> restart_at = std::nullopt;
    };
    struct StartAt {  // the log is new, and the source's begins there
        std::int64_t offset = 0;
    };
    struct Wait {
        std::string problem;  // empty if the next request may follow at once
    };
    using Step = std::variant<Append, StartAt, Wait, Stop>;

    struct Position {
        std::int64_t offset = 0;
        std::int32_t last_epoch = -1;

        bool operator==(const Position&) const = default;
    };
    // Of a partition, without an error.
    struct Response {
        log::EpochEnd diverging = {};
        std::int64_t high_watermark = 0;
        BytesView records = {};
        std::size_t checked_bytes = 0;  // the checksums in these first bytes are right
        std::int64_t log_start = -1;
    };
    struct Rules {
        std::int32_t epoch_floor = 0;
        // How long the copy has been behind, if the source may have removed tombstones in that time.
        std::optional<std::int64_t> overdue_ms = std::nullopt;
    };

    // The last batch of a log that had records when this broker became its leader.
    void set_last_batch(const log::BatchHeader& header) { x_last = header; }
    // Another connection or leader serves the partition. The last batch is compared again.
    void reconnected();
    // An order has ended a divergence from this offset on. Only an equal batch refutes it.
    void doubt_from(std::int64_t offset) { x_parted_at = offset; }

    Position position(const OwnLog& log) const;
    // The step's Append must be performed before the next call.
    Step answered(const Response& answer, const OwnLog& log, const Rules& rules);
    // The source has answered OFFSET_OUT_OF_RANGE, and then given its range.
    Step range_known(std::int64_t start, std::int64_t end, const OwnLog& log);
    // Whether the source is known to have the last batch of the copy.
    bool is_verified(const OwnLog& log) const { return !verifies(log) && !x_parted_at; }

 private:
    bool verifies(const OwnLog& log) const;
    // Returns nothing if the batch may follow `next_offset` and `epoch`.
    std::optional<Step> judge(const log::BatchHeader& header, const Position& next,
                              const Response& answer, const Rules& rules);
    std::optional<Step> verify_end(const log::BatchHeader& theirs, std::int64_t start,
                                   const OwnLog& log);
    Step take_batches(const Response& answer, const OwnLog& log, const Rules& rules);

    std::optional<log::BatchHeader> x_last;
    bool x_is_verified = false;
    std::optional<std::int64_t> x_parted_at;
    bool x_asks_at_end = false;   // the last batch is above the source's high watermark
    bool x_omits_epoch = false;   // the source has no record of leader epochs
    int x_ranges_in_vain = 0;     // in a row
    bool x_doubts_epoch = false;  // the last answer began with an epoch that went back
};

}  // namespace millrace::broker::mirror
