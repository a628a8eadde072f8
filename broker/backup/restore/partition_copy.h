// Restores one partition on its leader, for one leader epoch. The log says how far earlier leaders
// have come, so nothing else is remembered.
#pragma once

#include "broker/backup/context/backup_context.h"
#include "broker/backup/restore/intact_reader.h"

namespace millrace::broker::backup {

struct CopyPlan {
    archive::Backup backup;
    archive::PartitionId source;
    kafka::Uuid topic_id;  // differs from the source's if one topic is restored
    Shared<archive::Image> image;
    std::int32_t leader_epoch = -1;
    std::int32_t epoch_floor = 0;
    bool adopts_tiered = false;
    bool stays_mirror = false;  // its open transactions are ended by its source
    std::set<std::int64_t> committed = {};
    LostRanges lost = {};  // of this partition
    // These two tell __consumer_offsets which topics are left out.
    Shared<archive::Cut> cut = nullptr;
    std::set<std::string> excluded = {};
    std::shared_ptr<archive::PieceBlocks> blocks = nullptr;

    bool is_renamed() const { return topic_id != source.topic_id; }
};

// How many partitions of a broker are copied at a time.
struct CopyTurns {
    static constexpr std::size_t kAll = 32;
    static constexpr std::size_t kLarge = 3;
    jobs::Turns all;
    jobs::Turns large;
};

class PartitionCopy {
 public:
    // Both references outlive this object, which begins at once.
    PartitionCopy(BackupContext& context, CopyTurns& turns, CopyPlan plan);

    // The restore that follows a cancelled one has the same topic ids, and a higher floor.
    bool is_for(std::int32_t epoch_floor, std::int32_t leader_epoch) const {
        return x_plan.epoch_floor == epoch_floor && x_plan.leader_epoch == leader_epoch;
    }
    // Also raises the start of the log, once that is possible.
    kafka::CopyReport::Partition report();

 private:
    Result<replica::Partition*> led() const;
    Job<replica::Partition*> wait_until_open();
    Job<> run();
    Job<> attempt();
    Job<> await_adoption();
    Job<> copy_records();
    Job<> append(SharedBytes batches);
    Job<> fill(std::int64_t from, std::int64_t to);
    Job<> reach_end();
    Job<> repeat_cut_over();
    Job<std::set<std::string>> left_out_topics() const;
    Job<> dismiss_members();
    Job<> end_transactions();
    Job<> append_endings(std::vector<Bytes> batches);

    BackupContext& x_context;
    CopyTurns& x_turns;
    CopyPlan x_plan;
    std::int64_t x_end = archive::restored_end(*x_plan.image);
    std::int64_t x_start = std::min(x_plan.image->start_offset, x_end);
    std::string x_problem;
    std::optional<Instant> x_lacks_room_since;
    jobs::Jobs x_job;
};

}  // namespace millrace::broker::backup
