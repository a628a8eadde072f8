// BrokerPool (bpl): a number of equal brokers of one KafkaCluster.
#pragma once

#include "operator/api/metadata.h"
#include "operator/api/shared_fields.h"
#include "operator/api/take_over.h"

namespace millrace::kube_operator::api {

// With the value "true" the deletion of a pool does not wait until its brokers are drained.
inline constexpr std::string_view kAnnotationSkipDrain = "millrace.dev/skip-drain";

inline constexpr std::int64_t kPoolReplicasMax = 100;

struct BrokerPoolSpec {
    std::string cluster;
    std::int64_t replicas = 1;
    std::vector<std::int64_t> remove_node_ids;  // the first to leave when replicas is lowered
    std::vector<std::int64_t> drain_node_ids;   // emptied and cordoned; they keep running
    std::int64_t first_id = 0;
    std::int64_t last_id = 999;
    std::map<std::string, std::string> config;  // wins over the cluster's
    std::string structured_key;  // a key of config whose value is a list or an object
    Storage storage;
    std::vector<Volume> volumes;
    std::string resources;  // JSON of the container's resources
    PodTemplate pod;
    std::vector<ExistingClaim> take_over{};
    std::optional<std::int64_t> replicas_min{};  // both are set with autoscale, and only then
    std::optional<std::int64_t> replicas_max{};
};

struct BrokerPoolStatus {
    std::int64_t observed_generation = 0;
    std::int64_t replicas = 0;
    std::int64_t ready_replicas = 0;
    std::string selector;
    std::vector<std::int64_t> node_ids;
    std::string node_ids_text;  // "0,1,2"
    std::vector<std::int64_t> draining;
    std::optional<std::int64_t> drain_bytes_left;
    std::optional<std::int64_t> drain_seconds_left;
    std::vector<Condition> conditions;
    std::optional<std::int64_t> autoscaled_replicas{};
    std::optional<std::int64_t> scaling_from{};
    std::optional<std::int64_t> recommended_replicas{};
    std::string recommendation{};
    std::vector<std::string> drained_claims{};
    std::map<std::string, std::string> grown_sizes{};  // by the ID of the volume
};

struct BrokerPool {
    Metadata metadata;
    BrokerPoolSpec spec;
    BrokerPoolStatus status;
};

void describe(FieldVisitor& visitor, BrokerPoolSpec& spec);
void describe(FieldVisitor& visitor, BrokerPoolStatus& status);

}  // namespace millrace::kube_operator::api
