// What the API handlers work on. The server owns all of it and implements the interfaces that reach outside the process.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/api/call/loggers.h"
#include "broker/api/call/request_statistics.h"
#include "broker/api/call/suspect_gate.h"
#include "broker/controller/partition_requests.h"
#include "broker/drivers/features.h"
#include "broker/drivers/offload.h"
#include "broker/events/event.h"
#include "broker/metadata/metadata_cache.h"
#include "broker/metadata/topic_creation.h"
#include "broker/quota/client_quotas.h"
#include "broker/replica/epoch_gate.h"
#include "broker/replica/fetch_sessions.h"
#include "broker/replica/replica_set.h"
#include "broker/settings/broker_config.h"
#include "lib/kafka/error_code.h"
#include "lib/kafka/response_of.h"
#include "lib/runtime/loop.h"

namespace millrace::broker::queue {
class Queues;
}  // namespace millrace::broker::queue

namespace millrace::broker::replica {
class Replication;
}  // namespace millrace::broker::replica

namespace millrace::broker::api {

using kafka::ErrorCode;

class Backups;
class DelegationTokens;
class GroupService;
class Links;
class ShareService;
class TransactionService;
struct Authorization;

// What one topic of a changing request came to.
struct TopicOutcome {
    std::string topic;
    kafka::ErrorCode error = kafka::ErrorCode::none;
    std::string message;  // for people; empty with none
    kafka::Uuid topic_id;
    std::int32_t partitions = -1;
    std::int16_t replication_factor = -1;
};
using TopicOutcomes = std::function<void(std::vector<TopicOutcome>)>;
using PartitionOutcomes = std::function<void(std::vector<controller::PartitionOutcome>)>;

inline constexpr const char* kMutationQuotaExceeded = "The throttling quota has been exceeded.";

struct CreateOptions {
    bool validate_only = false;
    std::int32_t timeout_ms = 60'000;  // how long to wait for leaders; 0: not at all
    bool automatic = false;            // made by a Metadata request: an existing topic is no error
    // Asked for each valid topic with the number of its new partitions; false: THROTTLING_QUOTA_EXCEEDED.
    std::function<bool(std::size_t)> admit = [](std::size_t) { return true; };
    events::Asker by = {};
};

// Changes of the settings of an entity. No value: the setting is taken away.
using ConfigChanges = std::map<std::string, std::optional<std::string>>;

inline settings::ConfigMap after_changes(settings::ConfigMap own, const ConfigChanges& changes) {
    for (const auto& [key, value] : changes) {
        own.erase(key);
        if (value) {
            own.emplace(key, *value);
        }
    }
    return own;
}

// Cluster-wide matters that go through the coordinators. All callbacks run on the loop, in a later turn.
class Cluster {
 public:
    virtual ~Cluster() = default;

    // Whether this broker is the controller now.
    virtual bool is_controller() const = 0;
    // Leader epochs below this are from before the last restore of the coordinators. It is 0 without
    // such a restore, and only the controller knows it.
    virtual std::int32_t restored_epoch() const = 0;
    // `suspects` are the partitions for which a request of this controller may elect a suspect here.
    virtual void read_election_facts(std::int32_t controller_id, std::int64_t broker_epoch,
                                     std::vector<kafka::TopicPartition> suspects,
                                     std::function<void(ElectionFacts)> then) = 0;
    virtual void create_topics(std::vector<controller::TopicSpec> topics, CreateOptions options,
                               TopicOutcomes then) = 0;
    virtual void add_partitions(std::vector<controller::MorePartitions> topics,
                                CreateOptions options, TopicOutcomes then) = 0;
    virtual void delete_topics(std::vector<std::string> topics, std::int32_t timeout_ms,
                               TopicOutcomes then, const events::Asker& by = {}) = 0;
    // The own settings of an entity (controller::paths::topic_entity, …) as the coordinators gave them; empty when it has none.
    virtual const controller::ConfigMap& config_of(const std::string& entity) const = 0;
    // Whether the settings of this topic may allow more than anybody has ordered, because some have yet to be read.
    virtual bool is_config_in_doubt(const std::string& entity) const = 0;
    // Asks the coordinators for an entity's settings, so that config_of shows what was written before this call, by whichever
    // broker. Without an answer the settings known so far stay.
    virtual void refresh_config(std::string entity, std::function<void()> then) = 0;
    // Reads the settings of entities that are new here, until the coordinators have answered. When the session ends before, then is
    // never called.
    virtual void load_configs(const std::vector<std::string>& entities,
                              std::function<void()> then) = 0;
    // then runs when the changes that any broker announced before this call are in force here, or the coordinators have failed to answer.
    virtual void catch_up_configs(std::function<void()> then) = 0;
    // replace: settings that are not named are taken away (the old AlterConfigs).
    virtual void alter_config(std::string entity, ConfigChanges changes, bool replace,
                              std::function<void(kafka::ErrorCode, std::string)> then,
                              const events::Asker& by = {}) = 0;
    // A fresh producer id. Errors: coordinator_load_in_progress while a block is being fetched in vain.
    virtual void new_producer_id(std::function<void(kafka::ErrorCode, std::int64_t)> then) = 0;

    // Leaders on demand, when this broker is the controller; each partition gets an outcome. It waits until the metadata show the
    // leader.
    virtual void elect_leaders(controller::ElectionKind kind,
                               const std::set<kafka::TopicPartition>& partitions,
                               std::int32_t timeout_ms, PartitionOutcomes then,
                               const events::Asker& by) = 0;
    // Other replicas for partitions, when this broker is the controller. The outcome comes when the way there is written, not its end.
    // Without may_resize, a target with another replication factor is refused.
    virtual void alter_reassignments(const controller::WantedReplicas& wanted, bool may_resize,
                                     PartitionOutcomes then, const events::Asker& by) = 0;
    // Partitions on their way, as the controller of this broker knows them.
    virtual std::map<kafka::TopicPartition, controller::PartitionAssignment> reassignments()
        const = 0;
    // Raises or lowers feature levels, when this broker is the controller. `then` gets the outcome
    // of the whole request with its message, and may run at once.
    virtual void update_features(const kafka::UpdateFeaturesRequest& request,
                                 std::function<void(kafka::ErrorCode, std::string)> then) = 0;
    // Asks the coordinators about their quorum. `then` may run at once.
    virtual void describe_quorum(
        std::function<void(const kafka::DescribeQuorumResponse&)> then) = 0;

    // Requests of the controller and of brokers to the controller; answered when applied.
    virtual void controlled_shutdown(
        const kafka::ControlledShutdownRequest& request,
        std::function<void(kafka::ControlledShutdownResponse)> then) = 0;
    virtual void alter_partition(const kafka::AlterPartitionRequest& request,
                                 std::function<void(kafka::AlterPartitionResponse)> then) = 0;
    virtual void allocate_producer_ids(
        const kafka::AllocateProducerIdsRequest& request,
        std::function<void(kafka::AllocateProducerIdsResponse)> then) = 0;
};

struct Services {
    runtime::Loop& loop;
    const settings::BrokerConfig& config;
    std::int32_t broker_id;
    std::string cluster_id;
    // czxid of this broker's node; requests of the controller name it.
    std::function<std::int64_t()> broker_epoch;
    // Highest epoch seen of any controller; a request with a lower one is refused.
    std::int32_t controller_epoch = 0;
    Features& features;
    replica::ReplicaSet& replicas;
    replica::Replication& replication;
    controller::MetadataCache& metadata;
    GroupService& groups;
    TransactionService& transactions;
    ShareService& share;
    queue::Queues& queues;
    Cluster& cluster;
    Offload& offload;
    // Null without authorizer.class.name. Handlers ask through access.h.
    Authorization* authorization = nullptr;
    // Null without delegation.token.secret.key.
    DelegationTokens* tokens = nullptr;
    // Null where no server runs the handlers.
    Links* links = nullptr;
    Backups* backups = nullptr;
    replica::FetchSessions fetch_sessions;
    quota::ClientQuotas quotas{
        {config.values().quota_samples, config.values().quota_sample},
        {config.values().mutation_quota_samples, config.values().mutation_quota_sample}};
    // Called after an UpdateMetadata has been taken in.
    std::function<void()> on_metadata;
    // Whether a log from before the start may take its first leadership.
    std::function<bool(const replica::Partition&, replica::EpochGate::Offer)> admits =
        [](const replica::Partition&, replica::EpochGate::Offer) { return true; };
    SuspectGate suspects;
    // Whether the broker could go on with these settings; an error refuses the change that leads to them.
    std::function<Status(const Config&)> check_settings = [](const Config&) { return Status(); };
    // When the log has said last why an internal topic cannot be made.
    std::map<std::string, Instant> internal_topic_refused_at;
    RequestStatistics requests;
    Loggers loggers;
    events::Sink events = {};
    const events::Recorder* recorder = nullptr;  // of these events; the server sets both
};

}  // namespace millrace::broker::api
