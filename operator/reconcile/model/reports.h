// What brokers and coordinators say of themselves.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "operator/api/kafka_cluster.h"
#include "operator/reconcile/model/setting_values.h"

namespace millrace::kube_operator::reconcile {

using NodeIds = std::vector<std::int64_t>;

// What a broker would delete and compact without its hold. A figure is none until it is measured.
struct HeldBytes {
    std::optional<std::int64_t> retention{};
    std::optional<std::int64_t> compaction{};
};

// What a broker says of itself and of the cluster, asked over its admin port.
struct BrokerReport {
    std::int64_t broker_id = 0;
    std::optional<std::int64_t> controller_id;
    std::string cluster_id;
    std::string version;
    std::int64_t leaders = 0;
    std::int64_t offline_partitions = 0;
    std::int64_t under_replicated = 0;
    std::optional<NodeIds> cordoned{};  // in rising order; none: its image knows no cordon
    bool knows_admin_tls = false;
    std::optional<api::FeaturesStatus> features{};  // none: its image has no feature levels
    std::optional<HeldBytes> held{};                // none: it does not hold retention
    std::set<kafka::Feature> lowering{};  // their level is 0, and the brokers still clean up
    bool knows_tier = false;              // its image has tiered storage
    // The names in the operator's certificate that it serves, with addresses as java_address()
    // spells them. None: it serves no such certificate, or its image does not tell.
    std::optional<std::set<std::string>> served_names{};
    std::set<std::string> full_directories{};  // paths of log directories
    std::set<std::string> hanging_directories{};
    std::int64_t damaged_segments = 0;
    std::int64_t logs_set_aside = 0;
    std::int64_t awaiting_replicas = 0;  // partitions; only the controller counts them
    bool knows_cloud_buckets = false;    // its image has identities, Azure, KMS keys and proxies
    std::string bucket_problem{};        // why its requests to the bucket keep failing
    std::string bucket_warnings{};       // about rules that expire, lock or version objects
    std::string tier_problem{};          // of one of its tiered partitions
    bool has_tiered_nothing = false;     // it knows that no partition has records in the bucket
    std::string expiry_hold{};           // why nothing expires
};

// The values that a broker has under one name of a setting, strongest first. Hidden ones are empty.
struct SettingLayers {
    SettingType type = SettingType::unknown;  // unknown: the broker has no such setting
    bool is_read_only = false;                // overrides have no effect
    std::optional<std::string> own{};         // the override for this broker
    std::optional<std::string> for_all{};     // the cluster default
    std::optional<std::string> file{};
    std::optional<std::string> fallback{};
};
// A broker's answer to DescribeConfigs, by name.
using BrokerSettings = std::map<std::string, SettingLayers>;

// What a member of an ensemble says of itself, and of the ensemble, while it serves.
struct MemberReport {
    std::int64_t node_id = 0;
    std::string version;
    bool leads = false;
    std::vector<std::int64_t> voters;     // in rising order
    std::vector<std::int64_t> observers;  // the same; only those that an operator has numbered
    std::set<std::int64_t> synced;        // as the leader counts them, itself among them
    // With whom it can hold an election; none: its image does not tell.
    std::optional<std::set<std::int64_t>> linked{};
    // Version of the configuration that names them; none: its image or its settings keep the members as they are.
    std::optional<std::int64_t> config;
    bool tells_observers = true;  // not so: its image keeps the observers as they are
    // Its sessions without TLS; none: its image cannot close its ports to plain text.
    std::optional<std::int64_t> plain_clients{};
};

// A number of partitions, and the first few by name.
struct PartitionSample {
    std::int64_t count = 0;
    std::vector<std::string> names;
};

// The controller's answer to GET /v1/restart-risk about a set of brokers; broker/controller/restart_risk.h explains the fields.
struct RestartRisk {
    std::int64_t registered = 0;
    std::int64_t replicas = 0;
    PartitionSample unavailable;
    PartitionSample acks_all_refused;
    PartitionSample single_replica;
    PartitionSample no_spare_replica;
    PartitionSample catching_up;
};

}  // namespace millrace::kube_operator::reconcile
