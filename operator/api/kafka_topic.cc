#include "operator/api/kafka_topic.h"

namespace millrace::kube_operator::api {

void describe(FieldVisitor& v, KafkaTopicSpec& spec) {
    describe_cluster_reference(v, spec.cluster, spec.cluster_namespace,
                               "The KafkaCluster that the topic belongs to. Cannot be changed.");
    v.text("topicName", spec.topic_name,
           {.doc = "The name of the topic in Kafka. Defaults to metadata.name. Cannot be "
                   "changed.",
            .pattern = "^[a-zA-Z0-9._-]{1,249}$",
            .length_max = 249});
    v.integer("partitions", spec.partitions,
              {.doc = "The number of partitions. It can be increased but not decreased. "
                      "Defaults to the brokers' num.partitions.",
               .min = 1,
               .max = 100000});
    v.integer("replicas", spec.replicas,
              {.doc = "The replication factor of the topic. Defaults to the brokers' "
                      "default.replication.factor.",
               .min = 1,
               .max = 32767});
    v.text_map("config", spec.config,
               {.doc = "Topic settings under their Kafka names, such as retention.ms. Values can "
                       "be strings, numbers or booleans.",
                .takes_any_value = true});
    v.text("managementPolicy", spec.management_policy,
           {.doc = "How the operator treats the topic. Managed (the default) creates the "
                   "topic and keeps it in line with the spec. Observe reports the topic's "
                   "state and changes nothing. Unmanaged ignores the topic.",
            .default_value = "Managed",
            .allowed = {"Managed", "Observe", "Unmanaged"}});
    v.text(
        "deletionPolicy", spec.deletion_policy,
        {.doc = "What happens to a managed topic when this resource is deleted. Delete "
                "deletes the topic and its data. Retain keeps the topic. Internal topics such as "
                "__consumer_offsets are always kept. Defaults to "
                "spec.topics.deletionPolicy of the KafkaCluster.",
         .allowed = {"Delete", "Retain"}});
    v.text("driftPolicy", spec.drift_policy,
           {.doc = "What happens when the topic is changed outside this resource. Revert "
                   "restores the declared settings. Report only lists the differences in "
                   "status.drift. Defaults to spec.topics.driftPolicy of the KafkaCluster.",
            .allowed = {"Revert", "Report"}});
}

std::int64_t applied_generation(const KafkaTopicStatus& status) {
    return status.applied_generation.value_or(
        status.observed_generation < 0 ? 0 : status.observed_generation);
}

void describe(FieldVisitor& v, KafkaTopicStatus& status) {
    v.integer("appliedGeneration", status.applied_generation,
              {.doc = "The last metadata.generation that was applied to the topic, or 0 if there "
                      "is none. It is absent when it equals observedGeneration."});
    v.text("topicName", status.topic_name,
           {.doc = "The name of the topic in Kafka.", .length_max = 249});
    v.text("topicId", status.topic_id,
           {.doc = "The topic ID that Kafka assigned.", .length_max = 22});
    v.integer("partitions", status.partitions, {.doc = "The current number of partitions."});
    v.integer("replicas", status.replicas, {.doc = "The current replication factor."});
    v.text_map("adoptedConfig", status.adopted_config,
               {.doc = "The settings that the topic had before this resource adopted it. They "
                       "are kept unless spec.config sets them."});
    v.objects("drift", status.drift,
              {.doc = "The differences between the spec and the topic in Kafka.",
               .items_max = 64,
               .map_keys = {"key"}},
              [](FieldVisitor& item, TopicDrift& drift) {
                  item.text("key", drift.key, {.doc = "The name of the setting that differs."});
                  item.text("desired", drift.desired,
                            {.doc = "The value in the spec.", .length_max = 4096});
                  item.text("actual", drift.actual,
                            {.doc = "The value in Kafka.", .length_max = 4096});
              });
    v.text("driftSummary", status.drift_summary,
           {.doc = "The names of the settings that differ, as one string for the output of "
                   "kubectl get.",
            .length_max = 1024});
    describe_name_proof(v, status.name_proof);
    describe_outcome(v, status.observed_generation, status.conditions);
}

}  // namespace millrace::kube_operator::api
