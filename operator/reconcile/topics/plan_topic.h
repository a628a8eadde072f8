// One KafkaTopic as a pure function: what is created, altered or deleted, and what differs.
#pragma once

#include "operator/reconcile/model/plan.h"
#include "operator/reconcile/model/setting_values.h"
#include "operator/reconcile/topics/team_access.h"

namespace millrace::kube_operator::reconcile {

// A topic as the brokers describe it.
struct ObservedTopic {
    std::string topic_id;
    std::int64_t partitions = 0;
    std::int64_t replicas = 0;                   // of the partition with the most
    std::map<std::string, std::string> config;   // only what was set for this topic
    bool is_uneven = false;                      // some partitions have fewer replicas
    std::map<std::string, SettingType> types{};  // of the keys in config
};

struct CreateTopic {
    std::string name;
    std::int64_t partitions = -1;  // -1: the default of the cluster
    std::int64_t replicas = -1;
    std::map<std::string, std::string> config;
};
struct AddPartitions {
    std::string name;
    std::int64_t total = 0;
};
// Sets the keys with a value, removes those without.
struct AlterTopicConfig {
    std::string name;
    std::map<std::string, std::optional<std::string>> changes;
};
struct DeleteTopic {
    std::string name;
};
struct SetFinalizer {
    bool present = false;
};
// ApplyObject and DeleteObject are about the Rebalance that changes the replication factor. It is
// in the namespace of the cluster.
using TopicAction = std::variant<CreateTopic, AddPartitions, AlterTopicConfig, DeleteTopic,
                                 SetFinalizer, Announce, ApplyObject, DeleteObject>;

inline constexpr std::string_view kTopicFinalizer = "millrace.dev/topic";

struct TopicInput {
    api::KafkaTopic topic;
    std::optional<api::KafkaCluster> cluster;  // the one referred to, if it exists
    bool cluster_reachable = false;
    std::string new_broker;  // a broker of the cluster that has not served yet; empty: none
    std::optional<ObservedTopic> observed;  // none: the brokers know no such topic
    std::string mirrored_by;                // the link whose mirror the topic is; empty: none
    std::string expected_from;              // a link that has to create it; empty: none
    std::string mirror_stop{};              // why the mirror no longer follows; empty: it does
    NameAccess access;
    std::string name_proof;                  // for the status, once the resource holds its name
    std::vector<api::Rebalance> rebalances;  // those that the resource owns
    Environment environment;
};
struct TopicPlan {
    std::vector<TopicAction> actions;
    api::KafkaTopicStatus status;
};
TopicPlan plan_topic(const TopicInput& input);

inline std::string topic_name(const api::KafkaTopic& topic) {
    return topic.spec.topic_name.empty() ? topic.metadata.name : topic.spec.topic_name;
}

}  // namespace millrace::kube_operator::reconcile
