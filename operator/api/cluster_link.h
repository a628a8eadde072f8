// ClusterLink (clk): copies topics of another Kafka cluster into a KafkaCluster, with their offsets.
#pragma once

#include "operator/api/listener.h"
#include "operator/api/metadata.h"

namespace millrace::kube_operator::api {

// The values of spec.state.
enum class LinkGoal : std::uint8_t { unknown, mirroring, paused, promoted, failed_over };
LinkGoal link_goal_of(std::string_view word);

inline constexpr std::int64_t kStoppedPartitionsMax = 20;  // that a status lists
inline constexpr std::int64_t kLinkMessageMax = 1024;      // characters

struct LinkLogin {
    std::string type;  // oauth, aws-msk-iam or a password login; empty: no SASL
    std::string name;  // of the user, or the ID of the OAuth client
    std::string secret;
    std::string secret_entry;
    std::string token_url;
    std::string scope;
    std::string trusted_secret;  // for token_url
    std::string trusted_entry;
    std::string region{};
};

struct LinkSource {
    std::string bootstrap;
    std::string trusted_secret;  // empty: the public CAs
    std::string trusted_entry;
    ListenerCertificate certificate;
    bool verifies_host_name = true;
    LinkLogin login;
    bool has_tls = false;
};

struct LinkCutOver {
    std::string topics;                  // a pattern
    LinkGoal state = LinkGoal::unknown;  // promoted or failed_over
};

struct LinkAttachment {
    std::string topics;  // a pattern
    bool sets_aside_tail = false;
};

struct ClusterLinkSpec {
    std::string cluster;
    LinkSource source;
    std::string topics;
    std::string groups;  // empty: no offsets are copied
    bool copies_acls = false;
    bool copies_quotas = false;
    bool follows_log_start = true;
    bool is_reverse = false;
    std::optional<std::int64_t> rate;
    std::optional<std::int64_t> connections;
    std::optional<std::int64_t> replicas;
    std::optional<std::int64_t> quiet_ms;
    LinkGoal state = LinkGoal::unknown;
    std::vector<LinkCutOver> cut_overs;
    std::string deletion_policy;  // Delete or Retain
    std::string excluded_topics{};
    bool copies_schemas = true;
    bool skips_lost = false;
    std::string on_source_deletion{};  // Stop, Detach or Delete; empty: Stop
    bool sets_aside_tail = false;      // with is_reverse
    std::vector<LinkAttachment> attachments{};
};

struct StoppedPartition {
    std::string topic;
    std::int64_t partition = 0;
    std::string message;
};

// What the brokers report. A figure that is unknown is absent.
struct LinkFigures {
    std::optional<std::int64_t> topics;
    std::optional<std::int64_t> writable_topics;
    std::optional<std::int64_t> lag_records;
    std::optional<std::int64_t> lag_s;
    std::optional<std::int64_t> bytes_per_second;
    std::optional<std::int64_t> seconds_left;
    std::optional<std::int64_t> late_records;
    std::optional<std::int64_t> aborted_transactions;
    std::optional<std::int64_t> stopped_count;
    std::vector<StoppedPartition> stopped;
};

struct ClusterLinkStatus {
    std::int64_t observed_generation = 0;
    std::string state;  // empty: the brokers have no such link
    std::string source_cluster_id;
    LinkFigures figures;
    std::vector<std::string> failed_over;  // the patterns of spec.cutOvers that were carried out
    std::vector<std::string> attached{};   // likewise for spec.attach
    std::string settings_version;
    std::vector<Condition> conditions;
};

struct ClusterLink {
    Metadata metadata;
    ClusterLinkSpec spec;
    ClusterLinkStatus status;
};

void describe(FieldVisitor& visitor, ClusterLinkSpec& spec);
void describe(FieldVisitor& visitor, ClusterLinkStatus& status);

}  // namespace millrace::kube_operator::api
