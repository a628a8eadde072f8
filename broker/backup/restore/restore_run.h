// Carries one restore from state to state. A later controller goes on from the stored state.
#pragma once

#include "broker/backup/restore/restore_survey.h"

namespace millrace::broker::backup {

// Pins the tiered segments that a restore leaves in an origin. Errors: also already_exists.
Job<> pin_origin(archive::Backup origin, kafka::RestoreOrder order, std::string own_id);

class RestoreRun {
 public:
    // It begins at once.
    RestoreRun(ControlContext& context, archive::Backup backup, kafka::RestoreOrder order);

    // It also ends when its order is cancelled. A new run then cleans up.
    bool has_ended() const;
    // Adds the progress, and what the restore waits for.
    void describe(kafka::DescribeBackupResponse::Restore& out) const;

 private:
    Job<> run();
    Job<> step();
    Job<> update(std::function<void(kafka::RestoreOrder&)> edit);
    Job<> give_up(std::string why);
    Job<> release_pin();
    Job<> check();
    Job<> prepare_cluster();
    Job<> raise_numbers();
    Job<> adopt(archive::PartitionId id, const bucket::Manifest& manifest);
    Job<> create_topic(const controller::TopicPlan& plan);
    Job<> create_topics();
    Job<> check_topic_exists();
    Job<OpenTransactions> read_transactions();
    Job<> replay_transactions(archive::PartitionId id, OpenTransactions& into);
    Job<> check_stall(CopyWatch& copies);
    Job<std::size_t> bring_offsets(const OpenTransactions& transactions);
    Job<> copy();
    Job<> open();
    Job<std::vector<std::string>> find_created_topics();
    Job<> delete_topics(std::vector<std::string> names);
    Job<> undo();

    ControlContext& x_context;
    archive::Backup x_backup;
    kafka::RestoreOrder x_order;
    RestoreSurvey x_survey{x_context, x_backup, x_order};
    Instant x_stall_checked_at = x_context.broker.loop().now();
    std::shared_ptr<archive::Progress> x_progress = std::make_shared<archive::Progress>();
    // The first figures of the present state, from which the rate is taken.
    mutable std::optional<std::pair<Instant, std::int64_t>> x_first_progress;
    std::string x_problem;
    jobs::Jobs x_job;
};

}  // namespace millrace::broker::backup
