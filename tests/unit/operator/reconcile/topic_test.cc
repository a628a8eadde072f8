#include "operator/reconcile/model/progress.h"
#include "operator/reconcile/topics/plan_topic.h"

#include "operator/reconcile/model/conditions.h"

namespace millrace::kube_operator::reconcile::topic_test {
namespace {

TopicInput input_of(std::optional<ObservedTopic> observed) {
    TopicInput input;
    input.topic.metadata.name = "orders";
    input.topic.metadata.generation = 1;
    input.topic.metadata.finalizers = {std::string(kTopicFinalizer)};
    input.topic.spec.cluster = "demo";
    input.topic.spec.partitions = 6;
    input.topic.spec.management_policy = "Managed";
    input.cluster.emplace();
    input.cluster->spec.topic_deletion_policy = "Delete";
    input.cluster->spec.topic_drift_policy = "Revert";
    input.cluster_reachable = true;
    input.observed = std::move(observed);
    return input;
}

template <class T>
const T* find(const TopicPlan& plan) {
    for (const TopicAction& action : plan.actions) {
        if (const T* found = std::get_if<T>(&action)) {
            return found;
        }
    }
    return nullptr;
}

std::string ready_reason(const TopicPlan& plan) {
    return api::find_condition(plan.status.conditions, "Ready")->reason;
}

}  // namespace

TEST_CASE("a topic that is not there is created with the declared counts") {
    const TopicPlan plan = plan_topic(input_of(std::nullopt));
    REQUIRE(find<CreateTopic>(plan)->partitions == 6);
    REQUIRE(find<CreateTopic>(plan)->replicas == -1);
    REQUIRE(ready_reason(plan) == "Creating");
}

TEST_CASE("tiering is switched off in one request, and deletes only if the spec has both keys") {
    const std::string enable = "remote.storage.enable";
    const std::string deletes = "remote.log.delete.on.disable";
    using Changes = decltype(AlterTopicConfig::changes);
    TopicInput input = input_of(ObservedTopic{.partitions = 6, .config = {{enable, "true"}}});
    input.topic.status.applied_generation = 1;
    input.topic.spec.config = {{enable, "false"}, {deletes, "true"}};
    REQUIRE(find<AlterTopicConfig>(plan_topic(input))->changes ==
            Changes{{enable, "false"}, {deletes, "true"}});

    // Somebody else's value goes in the same request.
    input.observed->config[deletes] = "true";
    input.topic.spec.config = {{enable, "false"}};
    REQUIRE(find<AlterTopicConfig>(plan_topic(input))->changes ==
            Changes{{enable, "false"}, {deletes, std::nullopt}});

    if (GENERATE(false, true)) {
        input.topic.status.adopted_config = {{deletes, "true"}};
    } else {
        input.topic.spec.config = {{deletes, "true"}};
    }
    const TopicPlan plan = plan_topic(input);
    REQUIRE((find<AlterTopicConfig>(plan) == nullptr && ready_reason(plan) == "ChangeRefused"));
}

TEST_CASE("a topic of a link is neither created, changed nor deleted until its cut-over") {
    TopicInput input = input_of(std::nullopt);
    input.expected_from = "old";
    REQUIRE(plan_topic(input).actions.empty());
    REQUIRE(ready_reason(plan_topic(input)) == "WaitingForLink");

    input.mirrored_by = "old";
    input.topic.status.applied_generation = 1;
    input.observed = {.topic_id = "id", .partitions = 3, .config = {{"retention.ms", "5"}}};
    TopicPlan plan = plan_topic(input);
    REQUIRE(ready_reason(plan) == "Mirrored");
    REQUIRE(plan.actions.empty());
    mark_progress(plan.status, 1, input.environment.now);
    input.topic.status = plan.status;

    TopicInput deleted = input;
    deleted.topic.metadata.deletion_timestamp = "2026-01-01T00:00:00Z";
    plan = plan_topic(deleted);
    REQUIRE((find<DeleteTopic>(plan) == nullptr && !find<SetFinalizer>(plan)->present));

    input.mirrored_by.clear();
    plan = plan_topic(input);
    REQUIRE((find<AddPartitions>(plan) != nullptr && find<AlterTopicConfig>(plan) == nullptr));
    REQUIRE(plan.status.adopted_config.at("retention.ms") == "5");
}

TEST_CASE("a new topic waits for brokers that start for the first time, but not for ever") {
    TopicInput input = input_of(std::nullopt);
    stamp(input.cluster->status.conditions, condition("Ready", false, "Starting", ""), 1,
          input.environment.now);
    REQUIRE(find<CreateTopic>(plan_topic(input)) != nullptr);
    input.new_broker = "demo-zone-c-5";
    REQUIRE(plan_topic(input).actions.empty());
    REQUIRE(ready_reason(plan_topic(input)) == "Creating");
    input.environment.now.millis += 301'000;
    REQUIRE(find<CreateTopic>(plan_topic(input)) != nullptr);
}

TEST_CASE("a topic that somebody else creates while its resource waits is adopted") {
    TopicInput input = input_of(std::nullopt);
    stamp(input.cluster->status.conditions, condition("Ready", false, "Starting", ""), 1,
          input.environment.now);
    input.new_broker = "demo-zone-c-5";
    input.topic.status = plan_topic(input).status;
    mark_progress(input.topic.status, input.topic.metadata.generation, input.environment.now);
    input.observed = ObservedTopic{"id", 6, 1, {{"cleanup.policy", "compact"}}};
    const TopicPlan plan = plan_topic(input);
    REQUIRE(find<AlterTopicConfig>(plan) == nullptr);
    REQUIRE(plan.status.adopted_config.at("cleanup.policy") == "compact");
}

TEST_CASE("a topic as declared is in sync and nothing is done") {
    const TopicPlan plan = plan_topic(input_of(ObservedTopic{"id", 6, 1, {}}));
    REQUIRE(plan.actions.empty());
    REQUIRE(ready_reason(plan) == "InSync");
    REQUIRE(plan.status.drift_summary == "-");
}

TEST_CASE("missing partitions are added, surplus ones are refused") {
    REQUIRE(find<AddPartitions>(plan_topic(input_of(ObservedTopic{"id", 3, 1, {}})))->total == 6);
    const TopicPlan plan = plan_topic(input_of(ObservedTopic{"id", 9, 1, {}}));
    REQUIRE(find<AddPartitions>(plan) == nullptr);
    REQUIRE(ready_reason(plan) == "ChangeRefused");
}

TEST_CASE("another replication factor is the work of a Rebalance that the topic owns") {
    TopicInput input = input_of(ObservedTopic{"id", 6, 1, {}});
    input.topic.spec.replicas = 3;
    REQUIRE(find<ApplyObject>(plan_topic(input))->json.contains(R"("name":"orders-replicas-3")"));
    input.rebalances = {{.metadata = {.name = "orders-replicas-3"}, .spec = {.replicas = 3}}};
    REQUIRE(ready_reason(plan_topic(input)) == "ChangingReplicas");
    input.rebalances[0].status.phase = "Blocked";
    REQUIRE(ready_reason(plan_topic(input)) == "ChangeRefused");
    REQUIRE(find<DeleteObject>(plan_topic(input)) == nullptr);
    input.topic.spec.replicas = 1;
    REQUIRE(find<DeleteObject>(plan_topic(input))->name == "orders-replicas-3");
    input.topic.spec.replicas = 3;
    input.observed->replicas = 3;
    input.rebalances[0].status.phase = "Completed";
    REQUIRE(find<DeleteObject>(plan_topic(input)) != nullptr);
    REQUIRE(ready_reason(plan_topic(input)) == "InSync");
    input.rebalances.clear();
    input.observed->is_uneven = true;
    REQUIRE(find<ApplyObject>(plan_topic(input)) != nullptr);
}

TEST_CASE("settings that others changed are set back, or only reported, as the policy says") {
    TopicInput input = input_of(ObservedTopic{"id", 6, 1, {{"retention.ms", "5"}}});
    input.topic.status.observed_generation = 1;
    const TopicPlan reverted = plan_topic(input);
    REQUIRE(find<AlterTopicConfig>(reverted)->changes.at("retention.ms") == std::nullopt);
    input.topic.spec.drift_policy = "Report";
    const TopicPlan reported = plan_topic(input);
    REQUIRE(find<AlterTopicConfig>(reported) == nullptr);
    REQUIRE(find<Announce>(reported)->reason == "TopicDrift");
    REQUIRE(ready_reason(reported) == "Drifted");
    REQUIRE(reported.status.drift_summary == "retention.ms");
}

TEST_CASE("a topic that is taken over keeps the settings that its resource does not name") {
    TopicInput input =
        input_of(ObservedTopic{"id", 6, 1, {{"cleanup.policy", "compact"}, {"retention.ms", "5"}}});
    input.topic.spec.config = {{"retention.ms", "7"}};
    TopicPlan plan = plan_topic(input);
    REQUIRE(find<AlterTopicConfig>(plan)->changes.size() == 1);
    REQUIRE(find<AlterTopicConfig>(plan)->changes.at("retention.ms") == "7");
    // From then on they count as declared.
    input.topic.status = plan.status;
    input.observed->config = {{"cleanup.policy", "delete"}, {"retention.ms", "7"}};
    REQUIRE(find<AlterTopicConfig>(plan_topic(input))->changes ==
            std::map<std::string, std::optional<std::string>>{{"cleanup.policy", "compact"}});
    // With Report even what is named is only told of at first.
    input.topic.status = {};
    input.topic.spec.drift_policy = "Report";
    input.topic.spec.config = {{"retention.ms", "9"}};
    plan = plan_topic(input);
    REQUIRE(find<AlterTopicConfig>(plan) == nullptr);
    REQUIRE(plan.status.drift_summary == "retention.ms");
}

TEST_CASE("the throttles of a reassignment are nobody's drift") {
    TopicInput input =
        input_of(ObservedTopic{"id", 6, 1, {{"leader.replication.throttled.replicas", "0:1"}}});
    input.topic.status.observed_generation = 1;
    REQUIRE(ready_reason(plan_topic(input)) == "InSync");
}

TEST_CASE("while the cluster is paused its topics are left as they are") {
    TopicInput input = input_of(ObservedTopic{"id", 3, 1, {{"retention.ms", "5"}}});
    input.cluster->spec.paused = true;
    REQUIRE(plan_topic(input).actions.empty());
    REQUIRE(api::find_condition(plan_topic(input).status.conditions, "Paused") != nullptr);
    input.topic.metadata.deletion_timestamp = "2026-01-01T00:00:00Z";
    REQUIRE(plan_topic(input).actions.empty());
    input.cluster->metadata.deletion_timestamp = "2026-01-01T00:00:00Z";
    REQUIRE(find<SetFinalizer>(plan_topic(input)) != nullptr);
    input.cluster->metadata.deletion_timestamp.clear();
    input.cluster->spec.paused = false;
    REQUIRE(find<DeleteTopic>(plan_topic(input)) != nullptr);
}

TEST_CASE("deleting the resource deletes the topic before the finalizer goes") {
    TopicInput input = input_of(ObservedTopic{"id", 6, 1, {}});
    input.topic.metadata.deletion_timestamp = "2026-01-01T00:00:00Z";
    REQUIRE(find<DeleteTopic>(plan_topic(input)) != nullptr);
    REQUIRE(find<SetFinalizer>(plan_topic(input)) == nullptr);
    input.observed.reset();
    REQUIRE(find<SetFinalizer>(plan_topic(input))->present == false);
}

TEST_CASE("with policy Retain the topic stays and the resource goes at once") {
    TopicInput input = input_of(ObservedTopic{"id", 6, 1, {}});
    input.topic.metadata.deletion_timestamp = "2026-01-01T00:00:00Z";
    input.topic.spec.deletion_policy = "Retain";
    REQUIRE(find<DeleteTopic>(plan_topic(input)) == nullptr);
    REQUIRE(find<SetFinalizer>(plan_topic(input)) != nullptr);
}

TEST_CASE("the resource goes at once when its cluster goes") {
    TopicInput input = input_of(std::nullopt);
    input.cluster_reachable = false;
    input.topic.metadata.deletion_timestamp = "2026-01-01T00:00:00Z";
    REQUIRE(find<SetFinalizer>(plan_topic(input)) == nullptr);
    input.cluster->metadata.deletion_timestamp = "2026-01-01T00:00:00Z";
    REQUIRE(find<SetFinalizer>(plan_topic(input)) != nullptr);
}

TEST_CASE("an unreachable cluster is reported and nothing is tried") {
    TopicInput input = input_of(std::nullopt);
    input.cluster_reachable = false;
    const TopicPlan plan = plan_topic(input);
    REQUIRE(plan.actions.size() == 1);
    REQUIRE(find<Announce>(plan)->reason == "ClusterUnreachable");
    REQUIRE(ready_reason(plan) == "ClusterUnreachable");
    // Said once.
    input.topic.status = plan.status;
    REQUIRE(plan_topic(input).actions.empty());
}

TEST_CASE(
    "a topic that others deleted comes back, or its absence is reported, as the policy says") {
    TopicInput input = input_of(std::nullopt);
    input.topic.status.topic_id = "id";
    input.topic.status.observed_generation = 1;
    REQUIRE(find<CreateTopic>(plan_topic(input)) != nullptr);
    REQUIRE(find<Announce>(plan_topic(input))->reason == "TopicRecreated");
    input.topic.spec.drift_policy = "Report";
    const TopicPlan plan = plan_topic(input);
    REQUIRE(find<CreateTopic>(plan) == nullptr);
    REQUIRE(ready_reason(plan) == "TopicMissing");
    REQUIRE(find<Announce>(plan)->reason == "TopicMissing");
    REQUIRE(plan.status.drift_summary == "deleted");
}

TEST_CASE("an empty value is set like any other") {
    TopicInput input = input_of(ObservedTopic{"id", 6, 1, {}});
    input.topic.spec.config["leader.replication.throttled.replicas"] = "";
    const TopicPlan plan = plan_topic(input);
    const auto& changes = find<AlterTopicConfig>(plan)->changes;
    REQUIRE(changes.at("leader.replication.throttled.replicas") == std::optional<std::string>(""));
}

TEST_CASE("a resource that lost the topic to an earlier one leaves it alone when it goes") {
    TopicInput input = input_of(ObservedTopic{"id", 6, 1, {}});
    input.topic.metadata.deletion_timestamp = "2026-01-01T00:00:00Z";
    input.access.owner = "first";
    const TopicPlan plan = plan_topic(input);
    REQUIRE(find<DeleteTopic>(plan) == nullptr);
    REQUIRE_FALSE(find<SetFinalizer>(plan)->present);
}

TEST_CASE("drift that is only reported is told once") {
    TopicInput input = input_of(ObservedTopic{"id", 6, 1, {{"retention.ms", "5"}}});
    input.topic.status.observed_generation = 1;
    input.topic.spec.drift_policy = "Report";
    const TopicPlan plan = plan_topic(input);
    REQUIRE(find<Announce>(plan)->reason == "TopicDrift");
    input.topic.status = plan.status;
    REQUIRE(find<Announce>(plan_topic(input)) == nullptr);
}

TEST_CASE("a value that the brokers spell in another way is no drift") {
    const auto is_drift = [](SettingType type, const char* declared, const char* described) {
        TopicInput input =
            input_of(ObservedTopic{"id", 6, 1, {{"key", described}}, false, {{"key", type}}});
        input.topic.spec.config = {{"key", declared}};
        return ready_reason(plan_topic(input)) != "InSync";
    };
    REQUIRE_FALSE(is_drift(SettingType::list, "compact, delete", "compact,delete"));
    REQUIRE_FALSE(is_drift(SettingType::boolean, "TRUE", "true"));
    REQUIRE_FALSE(is_drift(SettingType::text, " zstd\n", "zstd"));
    REQUIRE_FALSE(is_drift(SettingType::int32, "+02", "2"));
    REQUIRE_FALSE(is_drift(SettingType::int64, "-01", "-1"));
    REQUIRE_FALSE(is_drift(SettingType::real, "1", "1.0"));
    REQUIRE_FALSE(is_drift(SettingType::real, "0.0001", "1.0E-4"));
    REQUIRE(is_drift(SettingType::list, "compact", "compact,delete"));
    REQUIRE(is_drift(SettingType::text, "3.0", "3.00"));
    REQUIRE(is_drift(SettingType::int64, "9223372036854775806", "9223372036854775807"));
    REQUIRE(is_drift(SettingType::int64, "soon", "never"));
}

TEST_CASE("an internal topic is never deleted, and keeps its partition count") {
    TopicInput input = input_of(ObservedTopic{"id", 3, 1, {}});
    input.topic.spec.topic_name = GENERATE("__consumer_offsets", "__transaction_state");
    REQUIRE(find<AddPartitions>(plan_topic(input)) == nullptr);
    REQUIRE(ready_reason(plan_topic(input)) == "ChangeRefused");
    input.topic.metadata.deletion_timestamp = "2026-01-01T00:00:00Z";
    REQUIRE(find<DeleteTopic>(plan_topic(input)) == nullptr);
    REQUIRE_FALSE(find<SetFinalizer>(plan_topic(input))->present);
}

TEST_CASE("a resource whose permission is withdrawn changes and deletes nothing") {
    TopicInput input = input_of(ObservedTopic{"id", 3, 1, {}});
    input.topic.status.partitions = 3;
    input.access.refusal = "not listed";
    TopicPlan plan = plan_topic(input);
    REQUIRE(ready_reason(plan) == "NotAllowed");
    REQUIRE(find<AddPartitions>(plan) == nullptr);
    REQUIRE(plan.status.partitions == 3);
    input.topic.metadata.deletion_timestamp = "2026-01-01T00:00:00Z";
    plan = plan_topic(input);
    REQUIRE(find<DeleteTopic>(plan) == nullptr);
    REQUIRE_FALSE(find<SetFinalizer>(plan)->present);
}

TEST_CASE("while a namespace cannot be read, a topic is created but not adopted") {
    TopicInput input = input_of(std::nullopt);
    input.access.unread = "bank";
    REQUIRE(find<CreateTopic>(plan_topic(input)) != nullptr);
    input.observed = ObservedTopic{"id", 3, 1, {}};
    REQUIRE(ready_reason(plan_topic(input)) == "NamespaceUnread");
    REQUIRE(find<AddPartitions>(plan_topic(input)) == nullptr);
}

TEST_CASE("the Rebalance of a team's topic is in the cluster's namespace and has no owner") {
    TopicInput input = input_of(ObservedTopic{"id", 6, 1, {}});
    input.cluster->metadata.namespace_name = input.topic.spec.cluster_namespace = "kafka";
    input.topic.metadata.namespace_name = "shop";
    input.topic.metadata.uid = "1234";
    input.topic.spec.replicas = 3;
    const std::string made = find<ApplyObject>(plan_topic(input))->json;
    REQUIRE(made.contains(R"("name":"1234-replicas-3","namespace":"kafka")"));
    REQUIRE(made.contains(R"("millrace.dev/kafka-topic":"shop/orders")"));
    REQUIRE_FALSE(made.contains("ownerReferences"));
}

TEST_CASE("a setting that is named like a field of the spec is only a setting") {
    TopicInput input = input_of(ObservedTopic{"id", 6, 1, {}});
    input.topic.spec.partitions.reset();
    input.topic.status.applied_generation = 1;
    const std::string key = GENERATE("partitions", "replicas");
    (GENERATE(true, false) ? input.topic.spec.config : input.topic.status.adopted_config)[key] =
        "9";
    const TopicPlan plan = plan_topic(input);
    REQUIRE(find<AlterTopicConfig>(plan) != nullptr);
    REQUIRE((find<AddPartitions>(plan) == nullptr && find<ApplyObject>(plan) == nullptr));
}

TEST_CASE("a KafkaTopic makes no change that breaks the registry") {
    TopicInput input = input_of(std::nullopt);
    input.cluster->spec.registry = {.is_given = true, .is_enabled = GENERATE(true, false)};
    input.topic.spec.topic_name = api::kSchemasTopic;
    REQUIRE(ready_reason(plan_topic(input)) == "ChangeRefused");
    input.topic.spec.partitions.reset();
    const TopicPlan first = plan_topic(input);
    REQUIRE(find<CreateTopic>(first)->partitions == 1);
    REQUIRE(find<CreateTopic>(first)->config.at("cleanup.policy") == "compact");

    input.observed = {.partitions = 1, .config = {{"cleanup.policy", "compact"}}};
    input.topic.status.applied_generation = 1;
    REQUIRE(ready_reason(plan_topic(input)) == "InSync");
    input.topic.spec.config = {{"cleanup.policy", "compact,delete"}};
    REQUIRE(ready_reason(plan_topic(input)) == "ChangeRefused");
    REQUIRE(find<AlterTopicConfig>(plan_topic(input)) == nullptr);
    input.topic.metadata.deletion_timestamp = "now";
    REQUIRE(find<DeleteTopic>(plan_topic(input)) == nullptr);
    input.cluster->spec.registry = {};
    REQUIRE(find<DeleteTopic>(plan_topic(input)) != nullptr);
}

}  // namespace millrace::kube_operator::reconcile::topic_test
