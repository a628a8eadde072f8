// One compaction of one log. It notes the last offset of each key in the dirty part, writes what survives of all segments before its
// end into new ones, and puts those in the place of the old. Files are read and written on a disk lane, a piece at a time;
// between the pieces the loop looks whether the log is still the one that is being compacted.
//
// New segments are .cleaned files while they are written, then .swap files. Once these are durable a crash ends with the new
// segments, before with the old ones (tidy_folder).
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/format/compaction_job.h"
#include "broker/log/format/compaction_plan.h"
#include "broker/log/partition/log_parts.h"
#include "broker/log/partition/look_up.h"
#include "broker/log/segment/survivors.h"

namespace millrace::broker::log {

// What can be compacted now. If the plan lacks times, prepare_compaction loads them.
CompactionPlan compaction_plan_of(const LogParts& log);
void prepare_compaction(LogParts& log, LookUpDone then);
// Compacts that much, while appends and reads go on. The log must not be rewritten already.
void compact(LogParts& log, const CompactionPlan& plan, CompactionJob job);

class Compaction : public std::enable_shared_from_this<Compaction> {
 public:
    Compaction(LogParts& log, const CompactionPlan& plan, CompactionJob job);

    // Lives until the job is told of its end.
    void start();

 private:
    struct Source {
        SegmentFacts facts;
        std::shared_ptr<Segment> segment;  // looked at on the loop only
    };
    using Work = Status (Compaction::*)();
    using Next = Status (Compaction::*)(LogParts&);

    // On the loop.
    void run(Work work, Next next);
    Status perform(Work work);
    void run_paced(Work work, Next next);
    void go_on(Next next);
    void end(const Result<CompactionReport>& report);
    void release(const Result<CompactionReport>& report);
    bool is_current(const LogParts& log) const;
    Status collect(LogParts& log);
    Status open_source();
    void check_source_end(LogParts& log, std::int64_t reached, Next next);
    Status map_on(LogParts& log);
    Status begin_copying(LogParts& log);
    Status begin_group(LogParts& log);
    Status copy_on(LogParts& log);
    Status offer(LogParts& log);
    Status replace(LogParts& log);
    Status name_replacement(LogParts& log);

    // On the lane.
    Status prepare();
    Result<std::optional<BatchHeader>> next_batch();
    Status map_piece();
    bool is_piece_over() const;
    Status count(const BatchHeader& read, std::uint64_t inflated_bytes,
                 std::uint64_t written_bytes);
    Result<bool> map_batch(const BatchHeader& header, std::uint64_t& inflated_bytes);
    Status make_output();
    Status copy_piece();
    Status copy_batch(const BatchHeader& header);
    Status write_output(const Survivors::Kept& kept);
    Status store_output();
    Status sync_folder();

    std::weak_ptr<LogParts> x_log;
    SegmentClaims::Claim x_claim;
    runtime::Loop& x_loop;
    runtime::DiskPool& x_disk;
    runtime::FileSystem& x_files;
    const std::string x_directory;
    const LogConfig x_config;
    const LeaderEpochs x_epochs;
    const CompactionPlan x_plan;
    const CompactionJob x_job;
    const std::uint64_t x_generation;  // of the log; a cut changes it
    const Instant x_started;
    const std::int64_t x_now_millis;
    const HashKey x_secret;

    std::vector<Source> x_sources;
    std::vector<TxnIndex> x_txn_indexes;  // until x_aborted is read from them
    std::vector<AbortedEntry> x_aborted;
    std::size_t x_at = 0;                      // the source that is read
    std::optional<BatchCursor> x_cursor;       // none: at its end
    std::optional<std::int64_t> x_source_end;  // behind the last batch read of the source
    std::uint64_t x_moved = 0;                 // bytes read and written since the last pause
    std::uint64_t x_piece_inflated = 0;        // bytes of records since then
    std::uint64_t x_read = 0;                  // all bytes so far
    std::uint64_t x_inflated = 0;

    std::optional<KeyOffsets> x_keys;
    std::optional<TransactionTrail> x_transactions;  // of the dirty part
    std::int64_t x_keys_end = 0;                     // so far, then of all
    bool x_is_full = false;                          // of keys

    std::vector<std::size_t> x_groups;  // how many sources become one segment
    std::size_t x_next_group = 0;
    std::size_t x_group_first = 0;
    std::size_t x_group_end = 0;
    std::optional<Survivors> x_survivors;
    std::shared_ptr<FileQueue> x_output_queue;  // never started; for one thread at a time
    std::shared_ptr<FileQueue> x_log_queue;
    const bool x_uses_reserve;
    SpaceClaim x_room;
    std::shared_ptr<Segment> x_output;       // .cleaned
    std::shared_ptr<Segment> x_replacement;  // .swap

    Status x_status;  // of the last piece
    CompactionReport x_report;
};

}  // namespace millrace::broker::log
