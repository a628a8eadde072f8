#include "operator/reconcile/model/progress.h"

#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/topics/plan_topic.h"
#include "tests/unit/operator/reconcile/cluster.h"
#include "tests/unit/operator/reconcile/ensemble.h"

namespace millrace::kube_operator::reconcile::progress_test {
namespace {

using cluster_fixture::fresh;
using cluster_fixture::settled;

// The result of Compute() in sigs.k8s.io/cli-utils/pkg/kstatus/status for a custom resource.
template <class StatusOf>
std::string kstatus(const StatusOf& status, std::int64_t generation) {
    if (status.observed_generation != generation) {
        return "InProgress";
    }
    for (const api::Condition& one : status.conditions) {
        if (one.status == "True" && (one.type == "Reconciling" || one.type == "Stalled")) {
            return one.type == "Stalled" ? "Failed" : "InProgress";
        }
    }
    const api::Condition* ready = api::find_condition(status.conditions, "Ready");
    return ready == nullptr || ready->status == "True" ? "Current" : "InProgress";
}

// Runs one pass and stores its statuses. Returns what kstatus says of the cluster and its pool.
std::string pass(ClusterInput& input, const std::vector<Refusal>& refusals = {}) {
    ClusterPlan plan = plan_cluster(input);
    report_refusals(input, refusals, plan);
    input.cluster.status = plan.status;
    api::BrokerPool& pool = input.pools.front();
    pool.status = plan.pools.empty() ? pool.status : plan.pools.front().second;
    return kstatus(plan.status, input.cluster.metadata.generation) + " " +
           kstatus(pool.status, pool.metadata.generation);
}

std::string pass(EnsembleInput& input) {
    EnsemblePlan plan = plan_ensemble(input);
    report_refusals(input, {}, plan);
    input.ensemble.status = plan.status;
    return kstatus(plan.status, input.ensemble.metadata.generation);
}

std::string pass(TopicInput& input) {
    api::KafkaTopicStatus status = plan_topic(input).status;
    mark_progress(status, input.topic.metadata.generation, input.environment.now);
    input.topic.status = status;
    return kstatus(status, input.topic.metadata.generation);
}

TopicInput new_topic() {
    TopicInput input;
    input.topic.metadata.name = "orders";
    input.topic.metadata.generation = 1;
    input.topic.spec.management_policy = "Managed";
    input.topic.status.observed_generation = -1;
    input.cluster.emplace();
    input.cluster_reachable = true;
    input.observed.emplace();
    input.observed->config = {{"retention.ms", "5"}};
    return input;
}

}  // namespace

TEST_CASE(
    "kstatus: a cluster and its pool are in progress from a new spec to the end of the roll") {
    ClusterInput input = settled(fresh(3), 0);
    REQUIRE(pass(input) == "Current Current");
    input.cluster.spec.config["log.retention.hours"] = "1";
    ++input.cluster.metadata.generation;
    REQUIRE(pass(input) == "InProgress InProgress");
    REQUIRE(api::find_condition(input.cluster.status.conditions, "Ready")->status == "True");
    input = settled(input, 0);
    input.answers.leaders_left = 0;
    REQUIRE(pass(input) == "Current Current");
}

TEST_CASE("kstatus: refused settings fail, keep their time, and recover with the next spec") {
    ClusterInput input = settled(fresh(1), 0);
    input.known.refused_settings["brokers"] = "line 1: num.partitions is not a number";
    REQUIRE(pass(input) == "Failed Failed");
    const std::vector<api::Condition> before = input.cluster.status.conditions;
    input.environment.now.millis += 60'000;
    REQUIRE(cluster_fixture::reasons(plan_cluster(input)).empty());
    pass(input);
    REQUIRE(input.cluster.status.conditions == before);
    input.known.refused_settings.clear();
    REQUIRE(pass(input) == "Current Current");
}

TEST_CASE("kstatus: a stalled roll fails, and a corrected spec gets its own time") {
    ClusterInput input = settled(fresh(3), 0);
    input.environment.now = WallTime{1'000'000'000};
    input.cluster.spec.config["log.retention.hours"] = "1";
    input.reports[0].offline_partitions = 1;
    REQUIRE(pass(input) == "InProgress InProgress");
    for (api::Metadata* corrected : {&input.cluster.metadata, &input.pools.front().metadata}) {
        input.environment.now.millis += 601'000;
        REQUIRE(pass(input) == "Failed Failed");
        ++corrected->generation;
        REQUIRE(pass(input) == "InProgress InProgress");
    }
}

TEST_CASE(
    "kstatus: a cluster that serves is not done while a change is rejected or a broker drains") {
    ClusterInput input = settled(fresh(4), 0);
    REQUIRE(pass(input, {{"", "ActionFailed", "exceeded quota"}}) == "InProgress Current");
    REQUIRE(pass(input, {{"", "NameTaken", "Service demo-bootstrap"}}) == "Failed Current");
    REQUIRE(pass(input) == "Current Current");
    input.risks.emplace();
    input.pools.front().spec.replicas = 3;
    REQUIRE(pass(input) == "InProgress InProgress");
}

TEST_CASE("kstatus: a missing ensemble is waited for, and so is a cluster that begins paused") {
    ClusterInput input = fresh(1);
    input.cluster.spec.paused = true;
    REQUIRE(pass(input).starts_with("InProgress"));
    input.cluster.spec.paused = false;
    input.cluster.spec.connect.clear();
    REQUIRE(pass(input) == "InProgress InProgress");
}

TEST_CASE("kstatus: an ensemble is in progress while its roll is deferred") {
    EnsembleInput input = ensemble_fixture::settled(ensemble_fixture::fresh(3), 1);
    REQUIRE(pass(input) == "Current");
    input.ensemble.spec.rollout.strategy = "OnDelete";
    input.ensemble.spec.config["tickTime"] = "1000";
    REQUIRE(pass(input) == "InProgress");
    REQUIRE(api::find_condition(input.ensemble.status.conditions, "Reconciling")->reason ==
            "RollDeferred");
    input.known.refused_settings[""] = "line 1: tickTime is not a number";
    REQUIRE(pass(input) == "Failed");
}

TEST_CASE("kstatus: a topic that cannot be applied fails, and is still adopted afterwards") {
    TopicInput input = new_topic();
    input.access.owner = "other";
    REQUIRE(pass(input) == "Failed");
    REQUIRE(input.topic.status.applied_generation == 0);
    input.access.owner.clear();
    REQUIRE(pass(input) == "Current");
    REQUIRE(input.topic.status.adopted_config.contains("retention.ms"));
    REQUIRE_FALSE(input.topic.status.applied_generation);

    input.cluster->spec.paused = true;
    REQUIRE(pass(input) == "Current");
    ++input.topic.metadata.generation;
    REQUIRE(pass(input) == "InProgress");
}

TEST_CASE("kstatus: an unmanaged topic is done") {
    TopicInput input = new_topic();
    input.topic.spec.management_policy = "Unmanaged";
    REQUIRE(pass(input) == "Current");
}

}  // namespace millrace::kube_operator::reconcile::progress_test
