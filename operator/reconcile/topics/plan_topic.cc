#include "operator/reconcile/topics/plan_topic.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/model/stop_state.h"

namespace millrace::kube_operator::reconcile {
namespace {

bool has_topic_finalizer(const api::KafkaTopic& topic) {
    return std::ranges::count(topic.metadata.finalizers, kTopicFinalizer) > 0;
}

std::string policy(const std::string& own, const std::string& of_cluster) {
    return own.empty() ? of_cluster : own;
}

// A registry that is disabled keeps its topics too.
bool is_of_registry(const TopicInput& input) {
    const std::string name = topic_name(input.topic);
    return input.cluster && input.cluster->spec.registry.is_given &&
           (name == api::kSchemasTopic || name == api::kSchemaIdsTopic);
}

bool deletes_topic(const TopicInput& input) {
    const api::KafkaTopicSpec& spec = input.topic.spec;
    return spec.management_policy == "Managed" && input.cluster &&
           !is_internal_topic(topic_name(input.topic)) && !is_of_registry(input) &&
           policy(spec.deletion_policy, input.cluster->spec.topic_deletion_policy) == "Delete";
}

using TopicConfig = std::map<std::string, std::string>;

// Reassignments set and remove them; nobody declares them.
bool is_throttle(std::string_view key) {
    return key.ends_with(".replication.throttled.replicas");
}

// The first look at a topic that was there before its resource: it may be used by programs that rely on its settings.
bool is_adoption(const TopicInput& input) {
    return input.observed && api::applied_generation(input.topic.status) == 0;
}

TopicConfig adopted_config(const TopicInput& input) {
    if (!is_adoption(input)) {
        return input.topic.status.adopted_config;
    }
    TopicConfig adopted = input.observed->config;
    std::erase_if(adopted, [&](const auto& entry) {
        return is_throttle(entry.first) || input.topic.spec.config.contains(entry.first);
    });
    return adopted;
}

TopicConfig wanted_config(const TopicInput& input) {
    TopicConfig wanted = input.topic.spec.config;
    if (is_of_registry(input)) {
        wanted.emplace("cleanup.policy", "compact");
    }
    wanted.merge(adopted_config(input));
    return wanted;
}

bool breaks_registry(const TopicInput& input) {
    const std::int64_t partitions = input.observed ? input.observed->partitions : 1;
    return is_of_registry(input) && input.topic.spec.management_policy == "Managed" &&
           (input.topic.spec.partitions.value_or(1) > partitions ||
            java::trim(wanted_config(input).at("cleanup.policy")) != "compact");
}

std::vector<api::TopicDrift> drift_of(const api::KafkaTopicSpec& spec, const TopicConfig& wanted,
                                      const ObservedTopic& observed) {
    std::vector<api::TopicDrift> drift;
    if (spec.partitions && *spec.partitions != observed.partitions) {
        drift.push_back(
            {"partitions", std::to_string(*spec.partitions), std::to_string(observed.partitions)});
    }
    if (spec.replicas && (*spec.replicas != observed.replicas || observed.is_uneven)) {
        drift.push_back({"replicas", std::to_string(*spec.replicas),
                         (observed.is_uneven ? "up to " : "") + std::to_string(observed.replicas)});
    }
    for (const auto& [key, value] : wanted) {
        const auto found = observed.config.find(key);
        const SettingType type = value_or(observed.types, key, SettingType::unknown);
        if (found == observed.config.end() || !is_same_value(type, found->second, value)) {
            drift.push_back({key, value, found == observed.config.end() ? "" : found->second});
        }
    }
    for (const auto& [key, value] : observed.config) {
        if (!wanted.contains(key) && !is_throttle(key)) {
            drift.push_back({key, "", value});
        }
    }
    return drift;
}

// Topics of several namespaces may have one name, and their Rebalances are in one namespace.
std::string replica_change_name(const api::KafkaTopic& topic) {
    constexpr std::size_t kStemMax = 230;
    const api::Metadata& owner = topic.metadata;
    const bool is_plain =
        owner.name.size() <= kStemMax && api::cluster_namespace(topic) == owner.namespace_name;
    return fmt::format("{}-replicas-{}", is_plain ? owner.name : owner.uid,
                       topic.spec.replicas.value_or(0));
}

// The Rebalance that gives the topic the replicas of its spec; null: none, or it is complete.
const api::Rebalance* find_replica_change(const TopicInput& input) {
    return find_by(input.rebalances, true, [&input](const api::Rebalance& one) {
        return one.metadata.name == replica_change_name(input.topic) &&
               one.status.phase != "Completed" && input.topic.spec.management_policy == "Managed";
    });
}

void change_replicas(const TopicInput& input, std::vector<TopicAction>& actions) {
    const std::string name = replica_change_name(input.topic);
    // One of this name that is complete has to go first.
    if (std::ranges::none_of(input.rebalances, [&name](const api::Rebalance& one) {
            return one.metadata.name == name && one.status.phase == "Completed";
        })) {
        actions.emplace_back(ApplyObject{
            resources::topic_rebalance(*input.cluster, name, input.topic.metadata,
                                       topic_name(input.topic), *input.topic.spec.replicas)});
    }
}

// Deletes the Rebalances that are complete or no longer wanted; the one that is left is what the topic waits for.
void follow_rebalances(const TopicInput& input, TopicPlan& plan, api::Condition& ready) {
    const api::Rebalance* wanted = find_replica_change(input);
    for (const api::Rebalance& one : input.rebalances) {
        if (&one != wanted && !one.metadata.deleting()) {
            plan.actions.emplace_back(
                DeleteObject{"Rebalance", one.metadata.name, one.metadata.uid});
        }
    }
    if (wanted == nullptr || ready.reason == "ChangeRefused") {
        return;
    }
    const bool is_blocked = wanted->status.phase == "Blocked";
    ready = not_ready(is_blocked ? "ChangeRefused" : "ChangingReplicas",
                      fmt::format("Rebalance {}{}", wanted->metadata.name,
                                  is_blocked ? ": " + wanted->status.proposal.blocked
                                             : " changes the number of replicas"));
}

// Switching tiering off deletes records if the topic has remote.log.delete.on.disable. The spec has
// to order that with both keys: an adopted value, or a line that was removed, is no order.
bool deletes_without_order(const TopicInput& input, const TopicConfig& wanted) {
    const std::string enable = "remote.storage.enable";
    const std::string deletes = "remote.log.delete.on.disable";
    const auto is_true = [](const TopicConfig& config, const std::string& key) {
        return java::parse_boolean(java::trim(value_or(config, key, ""))).value_or(false);
    };
    const TopicConfig& declared = input.topic.spec.config;
    return is_true(input.observed->config, enable) && !is_true(wanted, enable) &&
           is_true(wanted, deletes) && !(declared.contains(enable) && declared.contains(deletes));
}

// What can be done about the drift, as actions; and what cannot, as text.
std::string mend(const TopicInput& input, const std::vector<api::TopicDrift>& drift,
                 std::vector<TopicAction>& actions) {
    const std::string name = topic_name(input.topic);
    std::string refused;
    const TopicConfig settings = wanted_config(input);
    AlterTopicConfig alter{.name = name, .changes = {}};
    for (const api::TopicDrift& item : drift) {
        // spec.config and status.adoptedConfig may hold any key, which the brokers then refuse.
        const bool is_setting = settings.contains(item.key);
        if (item.key == "partitions" && !is_setting) {
            const std::int64_t wanted = *input.topic.spec.partitions;
            if (is_internal_topic(name)) {
                refused = fmt::format(
                    "the partition count of an internal topic must not change, or the brokers "
                    "would lose what it stores; set spec.partitions to {}, or remove the resource",
                    input.observed->partitions);
            } else if (wanted > input.observed->partitions) {
                actions.emplace_back(AddPartitions{name, wanted});
            } else {
                refused = fmt::format(
                    "the topic has {} partitions; Kafka cannot reduce the partition count",
                    input.observed->partitions);
            }
        } else if (item.key == "replicas" && !is_setting) {
            change_replicas(input, actions);
        } else {
            // An empty value is one too: whether the key is there decides.
            alter.changes[item.key] = optional_value(settings, item.key);
        }
    }
    if (deletes_without_order(input, settings)) {
        return "switching tiering off would delete the records that are only in the bucket; set "
               "remote.storage.enable to false in spec.config, and remote.log.delete.on.disable to "
               "false to copy them back or to true to delete them";
    }
    // All settings change in one request, so the brokers see those of tiering together.
    if (!alter.changes.empty()) {
        actions.emplace_back(std::move(alter));
    }
    return refused;
}

// Trouble becomes an Event once; that all is well again is seen in the status.
void tell(const TopicInput& input, TopicPlan& plan) {
    for (Announce& one : news(input.topic.status.conditions, plan.status.conditions, "")) {
        if (one.warning) {
            plan.actions.emplace_back(std::move(one));
        }
    }
}

// Whether the topic is, or may be, not this resource's to change.
bool is_denied(const TopicInput& input) {
    const NameAccess& access = input.access;
    return !access.refusal.empty() || !access.owner.empty() ||
           (!access.unread.empty() && input.observed);
}

// A resource that is denied its topic can be deleted without the operator. If another one has the
// topic, the status no longer shows this one as its holder, and a later return is an adoption.
void let_go(const TopicInput& input, TopicPlan& plan) {
    if (has_topic_finalizer(input.topic)) {
        plan.actions.emplace_back(SetFinalizer{false});
    }
    if (!input.access.owner.empty() && plan.status.partitions) {
        plan.status = {.topic_name = plan.status.topic_name, .conditions = plan.status.conditions};
    }
}

TopicPlan plan_removal(const TopicInput& input, TopicPlan plan) {
    if (!has_topic_finalizer(input.topic)) {
        return plan;
    }
    const bool cluster_goes = !input.cluster || input.cluster->metadata.deleting();
    if (cluster_goes || !deletes_topic(input) || is_denied(input) ||
        awaits_restore(*input.cluster) || (input.cluster_reachable && !input.observed)) {
        plan.actions.emplace_back(SetFinalizer{false});
        return plan;
    }
    if (!input.mirrored_by.empty()) {
        plan.actions.emplace_back(
            Announce{false, "Mirrored",
                     fmt::format("Topic {} is kept, because it is a mirror of link {}.",
                                 topic_name(input.topic), input.mirrored_by)});
        plan.actions.emplace_back(SetFinalizer{false});
        return plan;
    }
    if (input.cluster_reachable) {
        plan.actions.emplace_back(Announce{
            false, "TopicDeleted",
            fmt::format("Topic {} is deleted with its resource.", topic_name(input.topic))});
        plan.actions.emplace_back(DeleteTopic{topic_name(input.topic)});
        return plan;
    }
    stamp(plan.status.conditions,
          stop_wait(*input.cluster)
              .value_or(not_ready("ClusterUnreachable",
                                  "the topic cannot be deleted: no broker answers")),
          input.topic.metadata.generation, input.environment.now);
    tell(input, plan);
    return plan;
}

api::Condition blocked(const TopicInput& input) {
    const std::string& cluster = input.topic.spec.cluster;
    const NameAccess& access = input.access;
    if (!input.cluster) {
        const std::string& name_space = api::cluster_namespace(input.topic);
        return not_ready(
            "ClusterMissing",
            fmt::format("there is no KafkaCluster {} in namespace {}{}", cluster, name_space,
                        name_space == input.topic.metadata.namespace_name
                            ? ""
                            : ", or this operator does not watch that namespace"));
    }
    if (!access.refusal.empty()) {
        return not_ready("NotAllowed", access.refusal);
    }
    if (!access.owner.empty()) {
        return not_ready("TopicOwned",
                         fmt::format("topic {} belongs to KafkaTopic {}; choose another "
                                     "spec.topicName, or delete one of the two resources",
                                     topic_name(input.topic), access.owner));
    }
    if (is_denied(input)) {
        return not_ready("NamespaceUnread",
                         unread_message("topic " + topic_name(input.topic), access.unread));
    }
    if (std::optional<api::Condition> wait = restore_wait(*input.cluster)) {
        return *wait;
    }
    if (std::optional<api::Condition> wait = stop_wait(*input.cluster)) {
        return *wait;
    }
    if (!input.cluster_reachable) {
        return not_ready("ClusterUnreachable", fmt::format("no broker of {} answers", cluster));
    }
    return {};
}

// Whether what others change is undone: as the policy says, and always for a new spec of a topic that is known.
bool mends_drift(const TopicInput& input) {
    const std::string drift_policy =
        policy(input.topic.spec.drift_policy, input.cluster->spec.topic_drift_policy);
    const bool is_new_spec =
        api::applied_generation(input.topic.status) != input.topic.metadata.generation &&
        !is_adoption(input);
    return input.topic.spec.management_policy == "Managed" &&
           (drift_policy == "Revert" || is_new_spec);
}

// A topic that is made before all brokers are there would leave out their racks. One that does not come is given up after a while.
bool awaits_new_broker(const TopicInput& input) {
    constexpr std::int64_t kPatienceMillis = 300'000;
    const api::Condition* ready = api::find_condition(input.cluster->status.conditions, "Ready");
    if (input.new_broker.empty() || ready == nullptr || ready->status == "True") {
        return false;
    }
    const auto since = api::parse_time(ready->last_transition_time);
    return since && input.environment.now.millis - since->millis < kPatienceMillis;
}

void plan_missing(const TopicInput& input, TopicPlan& plan, api::Condition& ready) {
    const api::KafkaTopicSpec& spec = input.topic.spec;
    const std::string name = topic_name(input.topic);
    plan.status.drift.clear();
    plan.status.drift_summary = "-";
    // A link cannot mirror a topic that exists here already.
    if (!input.expected_from.empty()) {
        ready =
            not_ready("WaitingForLink",
                      fmt::format("link {} creates topic {} if its source has it; otherwise add "
                                  "the name to the link's spec.excludeTopics",
                                  input.expected_from, name));
        return;
    }
    // A topic that was there once and is gone was deleted by somebody else.
    if (!input.topic.status.topic_id.empty() && !mends_drift(input)) {
        plan.status.drift = {{"topic", "present", "deleted"}};
        plan.status.drift_summary = "deleted";
        ready =
            not_ready("TopicMissing", fmt::format("topic {} was deleted by somebody else", name));
        return;
    }
    if (spec.management_policy != "Managed") {
        ready =
            not_ready("TopicMissing",
                      fmt::format("there is no topic {}, and this resource only observes", name));
        return;
    }
    if (awaits_new_broker(input)) {
        ready = not_ready("Creating", fmt::format("topic {} waits for the first start of broker {}",
                                                  name, input.new_broker));
        return;
    }
    const bool was_there = !input.topic.status.topic_id.empty();
    plan.actions.emplace_back(
        was_there ? Announce{true, "TopicRecreated",
                             fmt::format("Topic {} was deleted by somebody else; it is created "
                                         "again, empty.",
                                         name)}
                  : Announce{false, "TopicCreated", fmt::format("Topic {} is created.", name)});
    plan.actions.emplace_back(CreateTopic{name,
                                          spec.partitions.value_or(is_of_registry(input) ? 1 : -1),
                                          spec.replicas.value_or(-1), wanted_config(input)});
    ready = not_ready("Creating", fmt::format("topic {} is being created", name));
}

void plan_present(const TopicInput& input, TopicPlan& plan, api::Condition& ready) {
    const ObservedTopic& observed = *input.observed;
    plan.status.topic_id = observed.topic_id;
    plan.status.partitions = observed.partitions;
    plan.status.name_proof = input.name_proof;
    plan.status.replicas = observed.replicas;
    plan.status.adopted_config = adopted_config(input);
    plan.status.drift = drift_of(input.topic.spec, wanted_config(input), observed);
    const auto keys = to_vector<std::string>(plan.status.drift, &api::TopicDrift::key);
    plan.status.drift_summary = keys.empty() ? "-" : fmt::format("{}", fmt::join(keys, ","));
    ready = condition("Ready", true, "InSync", "the topic is as declared");
    if (!input.mirror_stop.empty()) {
        ready = not_ready("PartitionsStopped", input.mirror_stop);
        return;
    }
    if (!input.mirrored_by.empty()) {
        ready = condition("Ready", true, "Mirrored",
                          fmt::format("the topic follows the source of link {}; the spec applies "
                                      "after the cut-over",
                                      input.mirrored_by));
        return;
    }
    if (keys.empty()) {
        return;
    }
    if (!mends_drift(input)) {
        ready = condition("Ready", true, "Drifted",
                          "differs from the spec: " + plan.status.drift_summary);
        const api::Condition* before = api::find_condition(input.topic.status.conditions, "Ready");
        if (before == nullptr || before->reason != ready.reason) {
            plan.actions.emplace_back(
                Announce{true, "TopicDrift", "The topic " + ready.message + "; it is left alone."});
        }
        return;
    }
    const std::string refused = mend(input, plan.status.drift, plan.actions);
    if (!refused.empty()) {
        ready = not_ready("ChangeRefused", refused);
    } else if (plan.status.drift_summary == "replicas") {
        ready = not_ready("ChangingReplicas", "the replication factor is being changed");
    } else {
        plan.actions.emplace_back(
            Announce{false, "TopicAltered", "Set as declared: " + plan.status.drift_summary + "."});
        ready = not_ready("Altering", "being set as declared: " + plan.status.drift_summary);
    }
}

}  // namespace

TopicPlan plan_topic(const TopicInput& input) {
    const api::KafkaTopic& topic = input.topic;
    TopicPlan plan;
    plan.status = topic.status;
    plan.status.topic_name = topic_name(topic);
    const bool is_paused =
        input.cluster && input.cluster->spec.paused && !input.cluster->metadata.deleting();
    mark_paused(plan.status.conditions, is_paused, topic.metadata.generation,
                input.environment.now);
    if (is_paused) {
        return plan;
    }
    if (topic.metadata.deleting()) {
        return plan_removal(input, std::move(plan));
    }
    api::Condition ready = blocked(input);
    if (is_denied(input)) {
        let_go(input, plan);
    } else if (ready.type.empty() && topic.spec.management_policy == "Unmanaged") {
        ready = condition("Ready", true, "Unmanaged", "left alone as asked");
    } else if (ready.type.empty()) {
        if (deletes_topic(input) != has_topic_finalizer(topic)) {
            plan.actions.emplace_back(SetFinalizer{deletes_topic(input)});
        }
        if (breaks_registry(input)) {
            ready =
                not_ready("ChangeRefused",
                          "the schema registry needs one partition and cleanup.policy: compact; "
                          "correct the spec, or delete the resource, which keeps the topic");
        } else if (input.observed) {
            plan_present(input, plan, ready);
        } else {
            plan_missing(input, plan, ready);
        }
        // A resource that has neither seen nor created its topic adopts one that appears later.
        const bool creates = std::ranges::any_of(plan.actions, [](const TopicAction& action) {
            return std::holds_alternative<CreateTopic>(action);
        });
        // A mirror is adopted after its cut-over, with the settings that it has then.
        if (input.observed && !input.mirrored_by.empty()) {
            plan.status.applied_generation = 0;
        } else if (input.observed || creates || api::applied_generation(topic.status) != 0) {
            plan.status.applied_generation = topic.metadata.generation;
        }
    }
    if (blocked(input).type.empty()) {
        follow_rebalances(input, plan, ready);
    }
    stamp(plan.status.conditions, std::move(ready), topic.metadata.generation,
          input.environment.now);
    tell(input, plan);
    return plan;
}

}  // namespace millrace::kube_operator::reconcile
