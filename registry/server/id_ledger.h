// A second topic with the highest id of each context. It outlasts the loss of the schemas.
#pragma once

#include "lib/jobs/job.h"
#include "registry/server/options.h"
#include "registry/state/id_marks.h"

namespace millrace::registry {

// Ids only rise, so several jobs and replicas may use it at once.
class IdLedger {
 public:
    IdLedger(kafka::ClusterClient& cluster, const Options& options)
        : x_cluster(cluster), x_place{"__" + options.writer_name(), kafka::PartitionId(0)} {}

    const kafka::TopicPartition& place() const { return x_place; }
    const HighestIds& ids() const { return x_ids; }
    // A topic that is missing, or that this user may not read, counts as empty.
    jobs::Job<> read();
    // As many records as fit into a batch, for the ids that are higher than those of the ledger.
    std::vector<Record> lacking(const HighestIds& ids) const;
    void take(std::string_view key, std::string_view value);

 private:
    Status take_batches(BytesView bytes);

    kafka::ClusterClient& x_cluster;
    kafka::TopicPartition x_place;
    kafka::Uuid x_topic_id;
    std::int64_t x_position = 0;
    HighestIds x_ids;
};

}  // namespace millrace::registry
