// Rebalance (rbl): one redistribution of the partitions of a KafkaCluster, from its plan to its end.
#pragma once

#include "operator/api/metadata.h"
#include "operator/api/shared_fields.h"

namespace millrace::kube_operator::api {

// Moves of one proposal; a larger plan takes several. With the longest topic names the resource stays below 1 MB.
inline constexpr std::int64_t kProposalMovesMax = 2000;

struct RebalanceSpec {
    std::string cluster;
    std::string mode;  // Full, AddBrokers, RemoveBrokers, Leaders, Disks or Replicas
    std::vector<std::int64_t> brokers;
    std::string topic;                     // for the mode Replicas
    std::optional<std::int64_t> replicas;  // the same
    std::string approval;                  // Manual or Auto
    std::int64_t approved_revision = 0;
    std::string action;  // Run or Stop
    MoveLimits limits;
    std::vector<std::string> excluded_topics{};  // names; one that ends with * is a prefix
    std::optional<std::int64_t> bytes_max{};     // that the plan may copy; none: no limit
    std::string reason{};
};

struct PartitionMove {
    std::string topic;
    std::int64_t partition = 0;
    std::vector<std::int64_t> from;
    std::vector<std::int64_t> to;
    std::string directory{};  // in the mode Disks: the log directory that it goes to
};

struct BrokerLoad {
    std::int64_t id = 0;
    std::int64_t replicas = 0;
    std::int64_t leaders = 0;
    std::int64_t bytes = 0;
    std::optional<std::int64_t> bytes_in{};
    std::optional<std::int64_t> bytes_out{};
    std::optional<std::int64_t> busy_percent{};
    std::optional<std::int64_t> fill_percent{};
};

struct Proposal {
    std::int64_t revision = 0;  // counts from 1
    std::int64_t bytes = 0;
    std::string before;
    std::string after;
    std::string blocked;
    bool is_partial = false;
    std::vector<PartitionMove> moves;
    std::string load{};  // Measured, Estimated or Unknown
    std::string load_problem{};
    std::vector<BrokerLoad> brokers_before{};
    std::vector<BrokerLoad> brokers_after{};
};

struct RebalanceProgress {
    std::string moves;  // "120/400"
    std::int64_t bytes_left = 0;
    std::int64_t throttle = 0;  // as set on the brokers, bytes a second
    std::optional<std::int64_t> seconds_left{};
    // Where the measurement of the speed began: RFC 3339, and bytes_left then.
    std::string measured_since{};
    std::int64_t measured_from = 0;
};

struct RebalanceStatus {
    std::int64_t observed_generation = 0;
    std::string phase;  // Planning, Blocked, Proposed, Executing, Stopped, Completed
    Proposal proposal;
    RebalanceProgress progress;
    std::vector<Condition> conditions;
};

struct Rebalance {
    Metadata metadata;
    RebalanceSpec spec;
    RebalanceStatus status;
};

void describe(FieldVisitor& visitor, RebalanceSpec& spec);
void describe(FieldVisitor& visitor, RebalanceStatus& status);

}  // namespace millrace::kube_operator::api
