#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/topics/plan_rebalance.h"
#include "tests/unit/operator/reconcile/cluster.h"

namespace millrace::kube_operator::reconcile::scaling_test {
namespace {

using namespace cluster_fixture;
using Names = std::vector<std::string>;
using Risks = std::map<NodeIds, RestartRisk>;

// Three brokers; 0 is the controller, and tells risks.
ClusterInput running() {
    ClusterInput input = fresh(3);
    input.cluster.status.internal_topic_replicas = 1;
    input = settled(input, 0);
    input.reports[0].cluster_id = "id";
    input.cluster.status = plan_cluster(input).status;
    input.pools[0].status = plan_cluster(input).pools[0].second;
    input.risks.emplace();
    return input;
}

Names deleted_kinds(const ClusterPlan& plan) {
    Names kinds;
    for (const Action& action : plan.actions) {
        if (const auto* object = std::get_if<DeleteObject>(&action)) {
            kinds.push_back(object->kind);
        }
    }
    return kinds;
}

api::Rebalance rebalance_of(const std::string& name, const std::string& mode,
                            const NodeIds& brokers) {
    return {.metadata = {.name = name},
            .spec = {.cluster = "demo", .mode = mode, .brokers = brokers, .approval = "Auto"}};
}

// Two brokers, of which 0 has all partitions.
RebalanceInput lopsided(std::int32_t partitions) {
    RebalanceInput input{.rebalances = {rebalance_of("a", "Full", {})}, .brokers = {0, 1}};
    input.snapshot->brokers = {{0, {}}, {1, {}}};
    for (std::int32_t i = 0; i < partitions; ++i) {
        input.snapshot->partitions[{"t", kafka::PartitionId(i)}] = {
            .replicas = {0}, .isr = {0}, .leader = 0};
    }
    return input;
}

// One pass; returns the phases.
Names advance(RebalanceInput& input) {
    Names phases;
    for (const api::RebalanceStatus& status : plan_rebalances(input).statuses) {
        input.rebalances[phases.size()].status = status;
        phases.push_back(status.phase);
    }
    return phases;
}

}  // namespace

TEST_CASE("a proposal is made again if its disks have filled before the approval") {
    RebalanceInput input = lopsided(4);
    for (auto& [name, partition] : input.snapshot->partitions) {
        partition.bytes = 1'000'000'000;
    }
    input.snapshot->brokers[0].spaces = {{6'000'000'000, 4'000'000'000, 10'000'000'000}};
    input.snapshot->brokers[1].spaces = {{10'000'000'000, 0, 10'000'000'000}};
    input.rebalances[0].spec.approval = "Manual";
    REQUIRE(advance(input) == Names{"Proposed"});
    REQUIRE(input.rebalances[0].status.proposal.bytes == 2'000'000'000);
    input.rebalances[0].spec.approved_revision = 1;
    std::int64_t& free_bytes = input.snapshot->brokers[1].spaces[0].free_bytes;
    SECTION("a little growth keeps it") {
        free_bytes = 3'900'000'000;
        REQUIRE(advance(input) == Names{"Executing"});
    }
    SECTION("much growth needs another approval") {
        free_bytes = 3'500'000'000;
        REQUIRE(advance(input) == Names{"Planning"});
        advance(input);
        REQUIRE(input.rebalances[0].status.proposal.revision == 2);
        REQUIRE(input.rebalances[0].status.proposal.bytes < 2'000'000'000);
    }
}

TEST_CASE("a rack is restarted together only when the controller says that nothing breaks") {
    ClusterInput input = running();
    input.pools[0].spec.config["broker.rack"] = "a";
    // Until one of the pool serves with the new settings, brokers go alone.
    REQUIRE(plan_cluster(input).risk_questions == std::vector<NodeIds>{{1}});
    input.pods[0].settings_hash =
        wanted_brokers(input, "zoo:2181/default-demo")[0].nodes[0].settings_hash();
    REQUIRE(plan_cluster(input).risk_questions == std::vector<NodeIds>{{1}, {1, 2}});
    REQUIRE(deleted_pods(plan_cluster(input)).empty());
    RestartRisk& alone = (*input.risks)[{1}];
    RestartRisk& rack = (*input.risks)[{1, 2}];
    REQUIRE(deleted_pods(plan_cluster(input)) == Names{"demo-brokers-1", "demo-brokers-2"});
    for (const auto field : {&RestartRisk::unavailable, &RestartRisk::acks_all_refused,
                             &RestartRisk::single_replica, &RestartRisk::no_spare_replica}) {
        rack = {};
        (rack.*field).count = 1;
        REQUIRE(deleted_pods(plan_cluster(input)) == Names{"demo-brokers-1"});
    }
    alone.no_spare_replica.count = 1;
    REQUIRE(reasons(plan_cluster(input)) ==
            Names{"RollPlanned", "NodeRestarting", "RestartOutage"});
    for (const auto field :
         {&RestartRisk::unavailable, &RestartRisk::acks_all_refused, &RestartRisk::catching_up}) {
        alone = {};
        alone.*field = {2, {"t-0"}};
        const ClusterPlan plan = plan_cluster(input);
        REQUIRE(deleted_pods(plan).empty());
        REQUIRE(plan.status.rollout.waiting_for.contains("2 partitions (t-0, ...)"));
    }
    // An image without the call.
    input.risks.reset();
    REQUIRE(deleted_pods(plan_cluster(input)) == Names{"demo-brokers-1"});
}

TEST_CASE("settings that the controller's rack has tried go to each other rack at once") {
    // Brokers 0 and 1 are rack a; 2, the controller, and 3 are rack b.
    ClusterInput input = fresh(2);
    input.pools.push_back(pool_of(2));
    input.pools[1].metadata.name = "more";
    input.pools[0].spec.config["broker.rack"] = "a";
    input.pools[1].spec.config["broker.rack"] = "b";
    input.cluster.spec.config["log.retention.hours"] = "1";
    input = settled(input, 2);
    input.risks = Risks{{{0}, {}}, {{2}, {}}, {{3}, {}}, {{0, 1}, {}}};
    const auto start = [&input](std::size_t id) {
        const resources::Node node =
            wanted_brokers(input, "zoo:2181/default-demo")[id / 2].nodes[id % 2];
        input.pods[id].settings_hash = node.settings_hash();
        input.known.stored_settings[node.name()] = node.files.at("server.properties");
    };
    for (std::size_t id = 0; id < 4; ++id) {
        start(id);
    }
    input.cluster.spec.config = {{"num.network.threads", "4"}};
    REQUIRE(deleted_pods(plan_cluster(input)) == Names{"demo-more-3"});
    start(3);
    SECTION("nothing else changes") {
        REQUIRE(deleted_pods(plan_cluster(input)) == Names{"demo-brokers-0", "demo-brokers-1"});
        start(0);
        start(1);
        REQUIRE(deleted_pods(plan_cluster(input)) == Names{"demo-more-2"});
    }
    SECTION("the pool has a value of its own") {
        input.pools[0].spec.config["num.network.threads"] = "5";
        REQUIRE(deleted_pods(plan_cluster(input)) == Names{"demo-brokers-0"});
    }
    SECTION("the image changes too") {
        input.cluster.spec.image = "millrace:next";
        start(3);
        REQUIRE(deleted_pods(plan_cluster(input)) == Names{"demo-brokers-0"});
    }
}

TEST_CASE("the cluster's status tells of a Rebalance of its own until that is complete") {
    ClusterInput input = running();
    input.rebalances = {rebalance_of("demo-scale-up", "AddBrokers", {2})};
    input.rebalances[0].status.conditions = {
        {.type = "Ready", .status = "False", .message = "1/4 moves done"}};
    const auto told = [&input] {
        const ClusterPlan plan = plan_cluster(input);
        return api::find_condition(plan.status.conditions, "Ready")->message;
    };
    REQUIRE(told() == "3/3 brokers serve; Rebalance demo-scale-up: 1/4 moves done");
    input.rebalances[0].status.conditions[0].status = "True";
    REQUIRE(told() == "3/3 brokers serve");
}

TEST_CASE("a restart is no warning while the kubelet makes the container") {
    const auto warns = [](const char* reason) {
        return news({}, {condition("Ready", false, reason, "")}, "").at(0).warning;
    };
    REQUIRE_FALSE(warns("ContainerCreating"));
    REQUIRE_FALSE(warns("PodInitializing"));
    REQUIRE(warns("CrashLoopBackOff"));
}

TEST_CASE("a broker is removed only when the controller finds it empty before and after its stop") {
    ClusterInput input = running();
    input.pools[0].spec.replicas = 2;
    input.pools[0].spec.remove_node_ids = {7, 1, 0};
    REQUIRE(plan_cluster(input).pools[0].second.draining == NodeIds{1});
    REQUIRE(deleted_pods(plan_cluster(input)).empty());
    RestartRisk& risk = (*input.risks)[{1}];
    risk = {.registered = 1, .replicas = 1};
    REQUIRE(deleted_pods(plan_cluster(input)).empty());
    REQUIRE(count_applies(plan_cluster(input), "Rebalance") == 1);
    risk.replicas = 0;
    REQUIRE(deleted_pods(plan_cluster(input)) == Names{"demo-brokers-1"});
    input.pods.erase(input.pods.begin() + 1);
    for (const std::int64_t registered : {1, 1, 0}) {
        risk.registered = registered;
        const ClusterPlan plan = plan_cluster(input);
        REQUIRE(deleted_kinds(plan).empty());
        input.nodes[1].status = plan.nodes[1].second;
        input.environment.now.millis += 10'000;
    }
    REQUIRE(deleted_kinds(plan_cluster(input)) == Names{"ClusterNode"});
    // A topic was created on it while it stopped.
    risk.replicas = 1;
    REQUIRE(deleted_kinds(plan_cluster(input)).empty());
    REQUIRE(count_applies(plan_cluster(input), "Pod") == 1);
    // The controller is silent.
    input.risks->clear();
    REQUIRE(deleted_kinds(plan_cluster(input)).empty());
    REQUIRE(count_applies(plan_cluster(input), "Pod") == 0);
}

TEST_CASE("the last brokers of a cluster are not removed") {
    ClusterInput input = running();
    input.pools[0].spec.replicas = 0;
    input.risks = Risks{{{0}, {}}, {{1}, {}}, {{2}, {}}};
    REQUIRE(reasons(plan_cluster(input)) == Names{"DrainBlocked"});
}

TEST_CASE("brokers that the internal topics need are not removed") {
    ClusterInput input = settled(fresh(3), 0);
    input.pools[0].spec.replicas = 2;
    input.risks = Risks{{{2}, {}}};
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(api::find_condition(plan.pools[0].second.conditions, "Draining")
                ->message.contains("internal topics need 3 brokers"));
}

TEST_CASE("a drain is replaced when other brokers leave, or when it ended too early") {
    ClusterInput input = running();
    input.rebalances = {rebalance_of("demo-scale-down", "RemoveBrokers", {2})};
    for (const std::int64_t replicas : {1, 3, 2}) {
        input.pools[0].spec.replicas = replicas;
        REQUIRE(deleted_kinds(plan_cluster(input)).empty() == (replicas == 2));
    }
    input.rebalances[0].status = {
        .phase = "Completed",
        .conditions = {{.type = "Ready", .last_transition_time = to_iso8601({})}}};
    input.environment.now.millis += 10'000;
    (*input.risks)[{2}] = {.registered = 1, .replicas = 1};
    REQUIRE(deleted_kinds(plan_cluster(input)) == Names{"Rebalance"});
    // For a broker that is down it is tried again once a minute.
    (*input.risks)[{2}].registered = 0;
    REQUIRE(deleted_kinds(plan_cluster(input)).empty());
    input.environment.now.millis += 60'000;
    REQUIRE(deleted_kinds(plan_cluster(input)) == Names{"Rebalance"});
}

TEST_CASE("brokers that a running cluster gains are filled once") {
    ClusterInput input = running();
    REQUIRE(count_applies(plan_cluster(input), "Rebalance") == 0);
    input.cluster.status.balanced_ids = {0, 1};
    for (const bool fills : {false, true}) {
        input.cluster.spec.rebalance_on_scale_up = fills;
        REQUIRE((count_applies(plan_cluster(input), "Rebalance") == 1) == fills);
    }
    input.rebalances = {rebalance_of("demo-scale-up", "AddBrokers", {2})};
    input.rebalances[0].status.phase = "Completed";
    input.cluster.status = plan_cluster(input).status;
    REQUIRE(input.cluster.status.balanced_ids == NodeIds{0, 1, 2});
    REQUIRE(deleted_kinds(plan_cluster(input)) == Names{"Rebalance"});
}

TEST_CASE("a pool that is made again prefers claims with data to drained ones") {
    ClusterInput input = fresh(1);
    input.known.claims = {
        {"demo-brokers-0-data", {.pool = "brokers", .node_id = 0, .is_drained = true}},
        {"demo-brokers-1-data", {.pool = "brokers", .node_id = 1}}};
    REQUIRE(plan_cluster(input).pools[0].second.node_ids == NodeIds{1});
}

TEST_CASE("nothing moves before a plan is approved, stored and guarded by the finalizer") {
    RebalanceInput input = lopsided(2);
    api::Rebalance& resource = input.rebalances[0];
    resource.spec.approval = "Manual";
    resource.spec.approved_revision = 2;
    REQUIRE(advance(input) == Names{"Proposed"});
    REQUIRE_FALSE(is_active(resource));
    resource.spec.approved_revision = 1;
    REQUIRE(advance(input) == Names{"Executing"});
    REQUIRE(plan_rebalances(input).changes.reassign.empty());
    resource.metadata.finalizers = {std::string(kRebalanceFinalizer)};
    REQUIRE(plan_rebalances(input).changes.reassign.size() == 1);
    // Its deletion waits for brokers that are away, but not for a cluster that is gone.
    resource.metadata.deletion_timestamp = "now";
    input.snapshot = fail(Errc::busy, "no broker serves");
    REQUIRE(advance(input) == Names{"Executing"});
    input.brokers.clear();
    REQUIRE(advance(input) == Names{"Stopped"});
}

TEST_CASE("the throttle of a scale-up is a limit, unless the cluster scales itself") {
    RebalanceInput input = lopsided(2);
    api::Rebalance& fill = input.rebalances[0] = rebalance_of("demo-scale-up", "AddBrokers", {1});
    fill.metadata.finalizers = {std::string(kRebalanceFinalizer)};
    fill.spec.limits.throttle = api::kDefaultThrottle;
    advance(input);
    input.snapshot->has_traffic = true;
    for (auto& [name, partition] : input.snapshot->partitions) {
        partition.bytes_in = api::kDefaultThrottle;
    }
    REQUIRE(plan_rebalances(input).statuses[0].progress.throttle == api::kDefaultThrottle);
    input.has_autoscale = true;
    REQUIRE(plan_rebalances(input).statuses[0].progress.throttle > api::kDefaultThrottle);
}

TEST_CASE("one Rebalance executes at a time, and a drain goes first") {
    RebalanceInput input = lopsided(2);
    input.rebalances.push_back(rebalance_of("b", "Full", {}));
    REQUIRE(advance(input) == Names{"Executing", "Planning"});
    input.rebalances.push_back(rebalance_of("demo-scale-down", "RemoveBrokers", {0}));
    REQUIRE(advance(input) == Names{"Planning", "Planning", "Planning"});
    REQUIRE(advance(input) == Names{"Planning", "Planning", "Executing"});
}

TEST_CASE("a large plan takes several revisions") {
    RebalanceInput input = lopsided(5000);
    input.rebalances[0].metadata.finalizers = {std::string(kRebalanceFinalizer)};
    advance(input);
    REQUIRE(std::ssize(input.rebalances[0].status.proposal.moves) == api::kProposalMovesMax);
    REQUIRE(plan_rebalances(input).changes.reassign.size() == rebalance::kBatchMax);
    for (int pass = 0; pass < 10; ++pass) {
        const rebalance::Changes changes = plan_rebalances(input).changes;
        advance(input);
        for (const auto& [at, to] : changes.reassign) {
            input.snapshot->partitions[at] = {.replicas = *to, .isr = *to, .leader = to->front()};
        }
    }
    REQUIRE(advance(input) == Names{"Completed"});
    REQUIRE(input.rebalances[0].status.proposal.revision == 2);
}

}  // namespace millrace::kube_operator::reconcile::scaling_test
