#include "operator/reconcile/cluster/capacity.h"

#include "operator/reconcile/cluster/adviser.h"
#include "operator/reconcile/cluster/balancing.h"
#include "tests/unit/operator/reconcile/cluster.h"

namespace millrace::kube_operator::reconcile::capacity_test {
namespace {

using namespace cluster_fixture;
using Names = std::vector<std::string>;
constexpr std::int64_t kMi = 1 << 20;
constexpr const char* kClaim = "demo-brokers-0-data";

// One pass, whose statuses are stored.
ClusterPlan pass(ClusterInput& input, const std::vector<Refusal>& refusals = {}) {
    recall_replicas(input);
    ClusterPlan plan = plan_cluster(input);
    report_refusals(input, refusals, plan);
    input.cluster.status = plan.status;
    input.pools[0].status = plan.pools[0].second;
    return plan;
}

// Four brokers, whose pool has just got autoscale and the default of replicas.
ClusterInput running() {
    ClusterInput input = settled(fresh(4), 0);
    input.reports[0].cluster_id = "id";
    input.risks.emplace();
    for (const PodView& pod : input.pods) {
        input.known.claims[pod.name + "-data"] = {
            .pool = "brokers", .node_id = pod.node_id, .size = "1Gi", .capacity = "1Gi"};
    }
    pass(input);
    api::BrokerPoolSpec& spec = input.pools[0].spec;
    spec.replicas = 1;
    spec.replicas_min = 1;
    spec.replicas_max = 6;
    pass(input);
    return input;
}

std::string reason_of(const auto& resource, std::string_view type) {
    const api::Condition* found = api::find_condition(resource.status.conditions, type);
    return found == nullptr ? "" : found->reason;
}

resources::Node first_broker(const ClusterInput& input) {
    return wanted_brokers(input, "zoo:2181/default-demo")[0].nodes[0];
}

// The node as which the claim gets that size; a refusal leaves out the later actions of that node.
std::string applier_of(const ClusterPlan& plan, const std::string& claim, const std::string& size) {
    for (const Action& action : plan.actions) {
        const auto* object = std::get_if<ApplyObject>(&action);
        if (object != nullptr && object->json.contains('"' + claim + '"') &&
            object->json.contains(R"("storage":")" + size)) {
            return object->node;
        }
    }
    return "";
}

Names deleted(const ClusterPlan& plan) {
    Names names;
    for (const Action& action : plan.actions) {
        if (const auto* object = std::get_if<DeleteObject>(&action)) {
            names.push_back(object->name);
        }
    }
    return names;
}

api::Rebalance run_of(const std::string& name, const std::string& phase) {
    return {.metadata = {.name = name, .annotations = {{resources::kAnnotationBalanceRun, "true"}}},
            .status = {.phase = phase}};
}

}  // namespace

TEST_CASE("autoscale without a status counts the brokers, or else the claims with data") {
    ClusterInput input = running();
    api::BrokerPoolStatus& status = input.pools[0].status;
    REQUIRE(status.autoscaled_replicas == 4);
    REQUIRE(status.draining.empty());
    status = {};
    input.nodes.clear();
    input.pods.clear();
    input.known.claims[kClaim].is_drained = true;
    pass(input);
    REQUIRE(status.node_ids == NodeIds{1, 2, 3});
    REQUIRE(status.drained_claims == Names{kClaim});
}

TEST_CASE("a step is stored before it is taken, and a blocked drain undoes it") {
    ClusterInput input = running();
    const api::BrokerPoolStatus& status = input.pools[0].status;
    input.advice.pools["u1"] = {.brokers = 4, .replicas = 3};
    pass(input);
    REQUIRE(status.autoscaled_replicas == 3);
    REQUIRE(status.draining.empty());
    pass(input);
    REQUIRE(status.draining == NodeIds{3});
    input.risks.reset();
    pass(input);
    pass(input);
    REQUIRE(status.draining.empty());
    REQUIRE(status.autoscaled_replicas == 4);
    REQUIRE(reason_of(input.pools[0], kScalingBlocked) == "DrainBlocked");
}

TEST_CASE("no broker is removed on advice that is missing or outdated") {
    for (const PoolAdvice& advice : {PoolAdvice{0, 4}, PoolAdvice{0, 5, 3}, PoolAdvice{7, 4, 3}}) {
        ClusterInput input = running();
        input.advice.pools["u1"] = advice;
        pass(input);
        REQUIRE(input.pools[0].status.autoscaled_replicas == 4);
    }
}

TEST_CASE("steps and runs wait for a rollout, a stop, a restore and a missing broker") {
    const std::map<std::string, void (*)(ClusterInput&)> troubles{
        {"the rollout to end", [](auto& in) { in.pods[1].settings_hash = "old"; }},
        {"the cluster to start", [](auto& in) { in.cluster.spec.stopped = true; }},
        {"the restore to end",
         [](auto& in) { in.cluster.status.restore.phase = api::RestorePhase::copying; }},
        {"demo-brokers-2 to serve", [](auto& in) { in.pods[2].ready = false; }}};
    for (const auto& [awaited, cause] : troubles) {
        ClusterInput input = running();
        input.cluster.spec.balancing.mode = "Auto";
        input.advice = {api::Condition{.reason = "Uneven"}, "run", {}, {{"u1", {0, 4, 3}}}};
        REQUIRE(count_applies(plan_cluster(input), "Rebalance") == 1);
        cause(input);
        const ClusterPlan plan = pass(input);
        REQUIRE(count_applies(plan, "Rebalance") == 0);
        REQUIRE(input.pools[0].status.autoscaled_replicas == 4);
        REQUIRE(api::find_condition(plan.status.conditions, kBalanced)->message ==
                "waiting for " + awaited);
    }
}

TEST_CASE("an unschedulable pod undoes the step, whichever ID it has, for an hour") {
    ClusterInput input = running();
    api::BrokerPoolStatus& status = input.pools[0].status;
    status.scaling_from = 3;
    input.pods[1].ready = false;
    input.pods[1].waiting_reason = "Unschedulable";
    input.nodes[1].status.served_hash.clear();
    pass(input);
    REQUIRE(status.autoscaled_replicas == 4);
    input.environment.now.millis += 600'000;
    pass(input);
    pass(input);
    REQUIRE(status.draining == NodeIds{1});
    input.pods.erase(input.pods.begin() + 1);
    input.nodes.erase(input.nodes.begin() + 1);
    input.advice.pools["u1"] = {.brokers = 3, .replicas = 4};
    pass(input);
    REQUIRE(status.autoscaled_replicas == 3);
    input.environment.now.millis += 3'600'000;
    pass(input);
    REQUIRE(status.autoscaled_replicas == 4);
}

TEST_CASE("a status that is older than the brokers drains none") {
    ClusterInput input = running();
    input.pools[0].status.autoscaled_replicas = 3;
    pass(input);
    REQUIRE(input.pools[0].status.autoscaled_replicas == 4);
}

TEST_CASE("a step whose broker never appears is undone") {
    ClusterInput input = running();
    input.advice.pools["u1"] = {.brokers = 4, .replicas = 5};
    pass(input);
    pass(input);
    REQUIRE(input.pools[0].status.autoscaled_replicas == 5);
    input.environment.now.millis += 1'200'000;
    pass(input);
    REQUIRE(input.pools[0].status.autoscaled_replicas == 4);
    REQUIRE(reason_of(input.pools[0], kScalingBlocked) == "NotStarted");
}

TEST_CASE("brokers that only the minimum asked for and that never started leave with it") {
    ClusterInput input = running();
    api::BrokerPool& pool = input.pools[0];
    pool.spec.replicas_min = 5;
    pass(input);
    input.environment.now.millis += 1'200'000;
    pass(input);
    REQUIRE(pool.status.autoscaled_replicas == 5);
    pool.spec.replicas_min = 2;
    pass(input);
    REQUIRE(pool.status.autoscaled_replicas == 4);
}

TEST_CASE("a message keeps its figures for a while, but not a cause that has gone") {
    const ClusterInput input = running();
    Adviser adviser;
    const auto told = [&](const char* problem) {
        return adviser.advise(input, {.load_problem = problem}, {}).pools.at("u1").why.message;
    };
    REQUIRE(told("no broker serves") == "no broker serves");
    REQUIRE(told("measured for 9 s") == "measured for 9 s");
    REQUIRE(told("measured for 10 s") == "measured for 9 s");
}

TEST_CASE("an overload that nothing will relieve is a condition") {
    ClusterInput input = running();
    input.advice.pools["u1"] = {0, 4, 4, {kScalingBlocked, "True", "NeedsBalancing", "", "", 0}};
    pass(input);
    REQUIRE(reason_of(input.pools[0], kScalingBlocked) == "NeedsBalancing");
    input.cluster.spec.balancing.mode = "Auto";
    pass(input);
    REQUIRE(reason_of(input.pools[0], kScalingBlocked).empty());
    input.pools[0].spec.drain_node_ids = {2};
    pass(input);
    REQUIRE(reason_of(input.pools[0], kScalingBlocked) == "Waiting");
}

TEST_CASE("a grown claim keeps its size, warns of nothing, and hands it to its replacement") {
    ClusterInput input = running();
    input.pools[0].spec.storage.grow_limit = "2Gi";
    input.advice.pools["u1"].grown[kClaim] = 1280 * kMi;
    const ClusterPlan plan = pass(input, {{kClaim, "ActionFailed", "forbidden"}});
    // The spec reaches the claim whether or not it can grow, and cannot overtake the growth.
    REQUIRE(applier_of(plan, kClaim, "1Gi") == kClaim);
    REQUIRE(applier_of(plan, kClaim, "1280Mi") == kClaim);
    REQUIRE(reason_of(input.pools[0], kGrowthBlocked) == kCannotExpand);
    REQUIRE(reason_of(input.cluster, "Reconciling").empty());
    input.known.claims[kClaim].size = input.known.claims[kClaim].capacity = "1280Mi";
    input.advice.pools["u1"] = {};
    REQUIRE(pass(input).status.rollout.phase == "Idle");
    REQUIRE(reason_of(input.pools[0], kGrowthBlocked).empty());
    REQUIRE(reason_of(input.pools[0], "Warning").empty());
    input.known.claims.erase(kClaim);
    pass(input);
    REQUIRE(first_broker(input).storage.size == "1280Mi");
}

TEST_CASE("a further volume grows by its own fill, even while the load is unknown") {
    ClusterInput input = running();
    input.pools[0].spec.storage.grow_limit = "1200Mi";
    input.pools[0].spec.volumes = {{.id = 1, .size = "1Gi"}};
    input.known.claims["demo-brokers-0-data-1"] = {
        .pool = "brokers", .size = "1Gi", .volume_id = 1};
    rebalance::Snapshot snapshot;
    rebalance::Directories& directories = snapshot.brokers[0].directories;
    directories["/a/kafka"].space = {900 * kMi, 0, 1000 * kMi};
    directories["/b/kafka-1"].space = {200 * kMi, 0, 1000 * kMi};
    input.advice = Adviser().advise(input, snapshot, {});
    const ClusterPlan plan = pass(input);
    REQUIRE(applier_of(plan, kClaim, "1200Mi").empty());
    REQUIRE_FALSE(applier_of(plan, "demo-brokers-0-data-1", "1200Mi").empty());
    REQUIRE_FALSE(input.pools[0].status.recommended_replicas);
    REQUIRE(input.pools[0].status.recommendation.starts_with("LoadUnknown"));
}

TEST_CASE("old runs and needless proposals are deleted, and mode Off cancels a run") {
    ClusterInput input = running();
    input.cluster.spec.balancing.mode = "Propose";
    input.rebalances = {run_of("1", "Completed"), run_of("2", "Completed"),
                        run_of("3", "Completed"), run_of("4", "Proposed")};
    REQUIRE(deleted(pass(input)) == Names{"1"});
    REQUIRE(reason_of(input.cluster, kBalanced) == "Proposed");
    input.advice.balance = {.reason = "Even"};
    REQUIRE(deleted(pass(input)) == Names{"1", "4"});
    input.rebalances = {run_of("4", "Executing")};
    REQUIRE(deleted(pass(input)).empty());
    input.cluster.spec.balancing.mode = "Off";
    REQUIRE(deleted(pass(input)) == Names{"4"});
    REQUIRE(reason_of(input.cluster, kBalanced).empty());
}

}  // namespace millrace::kube_operator::reconcile::capacity_test
