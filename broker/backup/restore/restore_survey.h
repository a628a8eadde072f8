// Finds out what an order would restore, and what prevents it. It changes nothing, and both a dry run
// and the restore itself work from it.
#pragma once

#include "broker/backup/restore/copy_watch.h"
#include "broker/backup/restore/intact_reader.h"
#include "broker/backup/restore/metadata_import.h"
#include "broker/backup/restore/restore_source.h"

namespace millrace::broker::backup {

struct RestorePlan {
    std::vector<std::string> sentences = {};
    std::vector<std::string> obstacles = {};  // the restore begins only without any
    LostRanges lost = {};
};

inline CutPart part_of(const kafka::RestoreOrder& order) {
    return {cut_of(order), order.source_topic_id, order.terms.brings_offsets};
}

class RestoreSurvey {
 public:
    // Gets the first manifest of a partition whose tiered segments stay where they are.
    using Adopter = std::function<Job<>(archive::PartitionId, const bucket::Manifest&)>;

    // The references outlive this object.
    RestoreSurvey(ControlContext& context, const archive::Backup& backup,
                  const kafka::RestoreOrder& order)
        : x_context(context), x_backup(backup), x_order(order) {}

    // Damage is an obstacle, and no error.
    Job<RestorePlan> plan(std::shared_ptr<archive::Progress> progress);

    // The functions below need this one, which does its work once. Errors: also those of damage,
    // and invalid_argument or unsupported if the order does not suit the cut.
    Job<> load();
    const archive::Cut& cut() const { return *x_cut; }
    const RestoredTopics& topics() const { return x_topics; }
    const MetadataNodes& nodes() const { return x_nodes; }  // empty if one topic is restored
    const RestoreFacts& facts() const { return x_facts; }
    std::vector<controller::TopicPlan> placements() const;
    Job<TieredBytes> read_tiered(const LostRanges& lost, Adopter adopter) const;

 private:
    log::LogConfig config_of(const archive::Topic& topic) const;
    bool adopts(const archive::Topic& topic) const;
    Job<> read_tiered_partition(archive::PartitionId id, const LostRanges& lost,
                                const Adopter& adopter, TieredBytes& bytes) const;
    Job<> check_records(archive::CutCheck& checks, RestorePlan& plan) const;
    Job<std::uint64_t> local_bytes(archive::PartitionId id, std::uint64_t copied) const;
    Job<> check_room(RestorePlan& plan) const;
    void check_earlier_attempt(RestorePlan& plan) const;

    ControlContext& x_context;
    const archive::Backup& x_backup;
    const kafka::RestoreOrder& x_order;
    Shared<archive::Cut> x_cut;
    RestoredTopics x_topics;
    MetadataNodes x_nodes;
    RestoreFacts x_facts;
};

}  // namespace millrace::broker::backup
