// KafkaCluster (kcl): what the brokers of all pools have in common. The brokers themselves come from BrokerPools.
#pragma once

#include "lib/kafka/features.h"
#include "operator/api/backup.h"
#include "operator/api/bucket.h"
#include "operator/api/console.h"
#include "operator/api/listener.h"
#include "operator/api/metadata.h"
#include "operator/api/registry.h"
#include "operator/api/shared_fields.h"
#include "operator/api/team_fields.h"

namespace millrace::kube_operator::api {

// When partitions move without a Rebalance of the user's, beside scaling.
struct AutoBalancing {
    std::optional<std::int64_t> node_loss_s;  // a broker lost for so long is drained; none: never
    std::optional<std::int64_t> interval_s;   // between two checks for imbalance; none: no check
    std::optional<std::int64_t> bytes_max;    // that one check may copy; none: no limit
    std::vector<std::string> excluded_topics;
    std::string mode{};  // Off or empty, Propose or Auto
    std::int64_t after_s = 600;
    std::int64_t threshold_percent = 20;
    std::optional<std::int64_t> bytes_per_day{};
    std::int64_t busy_high_percent = 70;
    std::int64_t busy_low_percent = 50;
    std::int64_t scale_down_after_s = 86400;

    bool is_on() const { return mode == "Propose" || mode == "Auto"; }
};

// How brokers get in at coordinators that the operator does not run. The Secrets are the user's; an empty name of one means none.
struct CoordinatorAccess {
    std::string trusted_secret;       // with the CA of the coordinators; none: plain text
    std::string trusted_entry;        // empty: ca.crt
    ListenerCertificate certificate;  // that brokers show
    std::string authentication;       // digest-md5; empty: no login
    std::string login_secret;         // with the entries username and password

    bool has_tls() const { return !trusted_secret.empty(); }
    bool needs_secrets() const { return has_tls() || !login_secret.empty(); }
    bool proves_identity() const { return !certificate.secret.empty() || !login_secret.empty(); }
};

// The values of spec.features.
inline constexpr std::string_view kFeaturesAll = "All";
inline constexpr std::string_view kFeaturesNone = "None";

struct FeaturesStatus {
    kafka::FeatureLevels levels;
    bool is_lowering = false;  // a level is lowered, and the brokers have not cleaned up yet

    bool operator==(const FeaturesStatus&) const = default;
};

// On a KafkaCluster: the RetentionHoldStatus::id of the hold that is to end.
inline constexpr std::string_view kAnnotationConfirmRetention = "millrace.dev/confirm-retention";

struct RetentionHoldStatus {
    std::string id;     // empty: there is no hold
    std::string cause;  // TakeOver, Restore or Brokers
    std::optional<std::int64_t> retention_bytes;
    std::optional<std::int64_t> compaction_bytes;
    bool is_partial = false;  // a figure lacks a broker
};

struct KafkaClusterSpec {
    std::string ensemble;  // name of a CoordinatorEnsemble; or
    std::string connect;   // a connect string of any ZooKeeper
    CoordinatorAccess access;
    std::string chroot;  // empty: /<namespace>-<name>
    std::string image;
    std::map<std::string, std::string> config;  // keys of server.properties
    std::string structured_key;  // a key of config whose value is a list or an object
    std::string features;        // kFeaturesAll or kFeaturesNone; empty: the levels are left alone
    std::vector<ListenerSpec> listeners;
    ServiceTemplates services;
    ClusterSecurity security;
    std::string topic_deletion_policy;  // Delete or Retain
    std::string topic_drift_policy;     // Revert or Report
    std::vector<AllowedNamespace> allowed_namespaces;
    Rollout rollout;
    LostNodes lost_nodes;
    bool rebalance_on_scale_up = true;
    AutoBalancing balancing;
    MoveLimits move_limits;  // of the moves that scaling causes
    ConsoleSpec console;
    bool paused = false;
    std::string rack_key;  // the label of Nodes that gives brokers their rack; empty: none
    Bucket bucket{};
    Backup backup{};
    RestoreFrom restore_from{};
    RegistrySpec registry{};
    bool stopped = false;
};

struct KafkaClusterStatus {
    std::int64_t observed_generation = 0;
    std::string cluster_id;
    std::optional<std::int64_t> controller_id;
    std::string version;
    std::string image;            // of the nodes; used as long as the spec names none
    std::string chroot;           // in use; empty until the operator has seen the cluster
    std::string brokers_summary;  // "3/3"
    std::int64_t offline_partitions = 0;
    std::int64_t under_replicated = 0;
    FeaturesStatus features;
    RetentionHoldStatus retention_hold;
    std::vector<ListenerStatus> listeners;
    std::vector<std::string> route_kinds;      // of which the cluster may have objects
    std::vector<std::int64_t> used_ids;        // every broker.id ever given
    std::int64_t internal_topic_replicas = 0;  // chosen with the first brokers; 0: not yet
    std::vector<std::int64_t> balanced_ids;    // brokers that need no rebalance for being new
    std::string balance_checked_at;            // RFC 3339; empty: never
    bool admin_tls = false;
    std::string rack_key;  // the last spec.rack_key that has passed its check
    RolloutStatus rollout;
    std::vector<Condition> conditions;
    Bucket bucket{};  // the last spec.bucket that was accepted and that brokers may still use
    BackupStatus backup{};
    RestoreStatus restore{};
    RegistryStatus registry{};
    std::optional<std::int64_t> starting_id{};  // whose turn it is in a start
    std::string starting_since{};
    std::vector<std::int64_t>
        start_order{};  // from the beginning of a stop to the end of the start
};

struct KafkaCluster {
    Metadata metadata;
    KafkaClusterSpec spec;
    KafkaClusterStatus status;
};

void describe(FieldVisitor& visitor, KafkaClusterSpec& spec);
void describe(FieldVisitor& visitor, KafkaClusterStatus& status);

}  // namespace millrace::kube_operator::api
