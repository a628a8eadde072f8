// Decides about logs that lack records of the backup. The backup follows a log if an unclean
// election or an order to a link explains the loss. Otherwise it keeps them, and a person decides.
#pragma once

#include "broker/backup/context/control_context.h"
#include "broker/backup/format/cut_draft.h"
#include "broker/backup/format/tiered_part.h"

namespace millrace::broker::backup {

class ShrunkLogs {
 public:
    ShrunkLogs(ControlContext& context, archive::Backup backup)
        : x_context(context), x_backup(std::move(backup)) {}

    // Reads which partitions were waiting under the former controller.
    Job<> load();
    // The partitions of this state that the list may lack count as possible losses.
    void complete_from(const archive::Cut& state);
    // Takes the partitions that the draft of this state has kept or released.
    Job<> judge(Shared<archive::Cut> state, const archive::CutDraft& draft);
    // Call it when the judged state is in the bucket. Until then, the next controller has to wait too.
    Job<> forget_settled();
    // The next cut follows all logs that wait for a decision.
    void accept_all();
    const archive::Losses& losses() const { return x_losses; }
    const archive::KeptBatches& kept_batches() const { return x_kept; }
    std::size_t waiting_count() const;
    // Empty unless a log waits.
    std::string problem() const;

 private:
    bool is_undecided(const archive::PartitionId& id) const;
    void decide(const archive::Cut& state, const archive::PartitionId& id, const char* explanation);
    Job<> follow_order(const archive::Cut& state, const archive::ShrunkLog& log, Instant deadline);
    Job<> follow_election(const archive::Cut& state, const archive::ShrunkLog& log);
    void release(const archive::Cut& state, const archive::PartitionId& id);
    std::set<archive::PartitionId> unsettled() const;
    Job<> store(std::set<archive::PartitionId> partitions);

    ControlContext& x_context;
    archive::Backup x_backup;
    archive::Losses x_losses;
    archive::KeptBatches x_kept;
    std::set<archive::PartitionId> x_stored;  // those that the next controller would wait for
    // The list says nothing about a partition that was last compared before this leader epoch: it was
    // full, unreadable or deleted, or has gone back in time with the coordinators.
    std::int32_t x_listed_from = 0;
};

}  // namespace millrace::broker::backup
