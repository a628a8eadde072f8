// The repair of one damaged segment. It writes a new file from the intact batches of the old one
// and from batches of another replica where the old one is damaged. Only a file that is complete,
// verified and synced replaces the old one, by one rename, so neither a crash nor the loss of the
// other replica costs a record. The log serves and takes appends meanwhile.
#pragma once

#include <memory>
#include <optional>

#include "broker/log/cut.h"
#include "broker/log/damage.h"
#include "broker/log/log_state.h"

namespace millrace::broker::log {

class SegmentRepair : public std::enable_shared_from_this<SegmentRepair> {
 public:
    // The repair keeps itself alive until job.then is called.
    static void start(LogState& log, RepairJob job);

    SegmentRepair(LogState& log, SegmentMap::iterator damaged, RepairJob job);

 private:
    enum class Step { copy_own, fetch, install };
    using Work = Status (SegmentRepair::*)();

    // These run on the loop.
    void run(Work work);
    void go_on();
    void fetch();
    void plan_pending_cut(LogState& log);
    Status install(LogState& log);
    void end(const Status& status);

    // These run on the lane.
    Status prepare();
    Status copy_own();
    Status copy_fetched();
    Status check_fetched(const BatchHeader& header) const;
    Status write(const BatchHeader& header, BytesView batch);
    Status complete();

    const std::weak_ptr<LogState> x_log;
    runtime::DiskPool& x_disk;
    runtime::FileSystem& x_files;
    const RepairJob x_job;
    const std::string x_directory;
    const LogConfig x_config;
    const LeaderEpochs x_epochs;
    const std::uint64_t x_generation;  // of the log; a truncation changes it
    const std::optional<std::int64_t> x_pending_cut;
    const std::int64_t x_log_start;
    const bool x_may_have_gaps;  // the log is or was compacted
    const SegmentFacts x_old;
    const std::uint64_t x_damage_position;
    const std::int64_t x_end;  // the new segment holds the offsets below it

    std::shared_ptr<LogFile> x_old_file;  // null if it is missing
    // In the old file. It advances over fetched batches too: replicas store the same bytes, so
    // this is where the intact part resumes, unless they were compacted differently.
    std::uint64_t x_position = 0;
    std::int64_t x_next_offset;
    Bytes x_fetched;
    bool x_has_fetched = false;
    std::shared_ptr<FileQueue> x_output_queue;  // never started; for one thread at a time
    std::shared_ptr<Segment> x_output;
    std::uint64_t x_unsynced_bytes = 0;
    std::optional<CutPlan> x_cut;
    Step x_step = Step::copy_own;
    Status x_status;  // of the last work on the lane
};

}  // namespace millrace::broker::log
