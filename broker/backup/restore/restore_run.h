// Carries one restore from state to state. A later controller goes on from the stored state.
#pragma once

#include "broker/backup/restore/copy_watch.h"
#include "broker/backup/restore/metadata_import.h"

namespace millrace::broker::backup {

class RestoreRun {
 public:
    // It begins at once.
    RestoreRun(ControlContext& context, archive::Backup backup, kafka::RestoreOrder order);

    bool has_ended() const { return x_job.size() == 0; }
    // Adds the progress, and what the restore waits for.
    void describe(kafka::DescribeBackupResponse::Restore& out) const;

 private:
    Job<> run();
    Job<> step();
    Job<> update(std::function<void(kafka::RestoreOrder&)> edit);
    Job<> give_up(std::string why);
    bool adopts(const archive::Topic& topic) const;
    Job<> check();
    // Returns why the restore does not fit on the brokers, or an empty text.
    Job<std::string> find_shortage();
    std::vector<controller::TopicPlan> plans() const;
    Job<> load();
    Job<> prepare_cluster();
    Job<> raise_numbers();
    Job<> place_tiered(archive::PartitionId id, const archive::Topic& topic, TieredBytes& bytes);
    Job<TieredBytes> place_all_tiered();
    Job<> pin_origins();
    Job<> create_topic(const controller::TopicPlan& plan);
    Job<> create_topics();
    Job<> check_topic_exists();
    Job<OpenTransactions> read_transactions();
    Job<> replay_transactions(archive::PartitionId id, OpenTransactions& into);
    Job<> copy();
    Job<> open();

    ControlContext& x_context;
    archive::Backup x_backup;
    kafka::RestoreOrder x_order;
    std::optional<archive::Cut> x_cut;
    RestoredTopics x_topics;
    std::size_t x_purged_count = 0;
    MetadataNodes x_nodes;  // empty if one topic is restored
    std::shared_ptr<archive::Progress> x_progress = std::make_shared<archive::Progress>();
    // The first figures of the present state, from which the rate is taken.
    mutable std::optional<std::pair<Instant, std::int64_t>> x_first_progress;
    std::string x_problem;
    jobs::Jobs x_job;
};

}  // namespace millrace::broker::backup
