// Builds the producer state, its snapshots and the transaction indexes again from a repaired
// segment on. All of them may have been built across the damage, and the files do not say so.
//
// The replay runs on a disk lane and begins at the last snapshot before the segment. It ends at the
// first later snapshot that is right, at other damage, or at the log end.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "broker/log/partition/log_parts.h"
#include "broker/log/segment/segment_walk.h"

namespace millrace::broker::log {

class StateRebuild {
 public:
    // `repaired` is read in place of the segment with its base offset. With is_last, the log is
    // about to be cut behind it.
    StateRebuild(LogParts& log, std::shared_ptr<Segment> repaired, bool is_last);

    // On the lane. Returns whether it has read all that it knows of. Errors: io_error, busy.
    Result<bool> advance();
    // On the loop, after that. Returns false if the log has grown so much that advance must go on.
    bool catch_up(LogParts& log);
    // On the loop, in the same turn. Queues the files and replaces the producer state of the log.
    // An error leaves the log unusable.
    Status install(LogParts& log);

 private:
    enum class Outcome { running, agreed, met_damage, at_end };

    void look_at(LogParts& log);
    Status begin();
    Result<std::optional<ProducerState>> read_snapshot(std::int64_t offset) const;
    Status replay_piece();
    Status replay(const BatchHeader& header);
    void close_vanished(std::int64_t offset);
    Status end_segment();
    void note_snapshot(std::int64_t offset);
    Status install_snapshots(LogParts& log);

    runtime::FileSystem& x_files;
    const std::shared_ptr<FileQueue> x_log_queue;
    const std::string x_directory;
    const std::shared_ptr<Segment> x_repaired;
    const bool x_is_last;
    const std::int64_t x_log_start;
    const std::int64_t x_first;  // the base offset of the first segment
    const std::int64_t x_high_watermark;
    const bool x_may_have_gaps;
    const bool x_is_tiered;
    std::set<std::int64_t> x_open_in_log;  // the first offsets of its open transactions
    std::vector<TxnIndex> x_txn_indexes;   // empty unless the log has a remote part

    SegmentMap x_segments;  // copies
    std::set<std::int64_t> x_stored_snapshots;
    std::shared_ptr<const AppendTrail> x_trail;

    Outcome x_outcome = Outcome::running;
    std::optional<std::int64_t> x_at;  // the base offset of the segment that is read
    std::uint64_t x_position = 0;
    std::optional<SegmentWalk> x_walk;
    std::int64_t x_from = 0;  // the offset of the snapshot with which the replay began
    // Producers whose transaction is open in that snapshot, and has shown no batch yet.
    std::set<std::int64_t> x_unconfirmed;
    bool x_has_passed_log_start;
    ProducerState x_producers;
    bool x_is_tainted = false;  // the replay has passed damage before the repaired segment
    std::map<std::int64_t, std::vector<AbortedEntry>> x_aborted;  // by the base offset of a segment
    std::map<std::int64_t, Bytes> x_snapshots;
};

}  // namespace millrace::broker::log
