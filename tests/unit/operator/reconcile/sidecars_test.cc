#include <catch2/catch.hpp>

#include "tests/unit/operator/reconcile/cluster.h"
#include "tests/unit/operator/reconcile/ensemble.h"

namespace millrace::kube_operator::reconcile::sidecars_test {

TEST_CASE("Brokers whose sidecars fail are replaced one at a time, through the gates of a roll") {
    using Names = std::vector<std::string>;
    ClusterInput input = cluster_fixture::settled(cluster_fixture::fresh(3), 0);
    for (PodView& pod : input.pods) {
        pod.ready = false;
        pod.sidecar_problem = "container agent is not ready";
    }
    const auto deleted = [&input] { return cluster_fixture::deleted_pods(plan_cluster(input)); };
    REQUIRE(deleted().empty());
    input.pools[0].spec.pod.spec["sidecars"] = R"([{"name":"agent","image":"agent:2"}])";
    REQUIRE(deleted() == Names{"demo-brokers-1"});
    input.pods[1] = cluster_fixture::settled(input, 0).pods[1];
    REQUIRE(deleted() == Names{"demo-brokers-2"});
    SECTION("the new broker is still recovering") {
        input.pods[1].ready = false;
    }
    SECTION("the new sidecar fails too") {
        input.pods[1].ready = false;
        input.pods[1].sidecar_problem = "container agent is not ready";
    }
    SECTION("replicas are behind") {
        input.reports[0].under_replicated = 1;
    }
    REQUIRE(deleted().empty());
}

TEST_CASE(
    "A failing sidecar closes the disruption budget, also for a broker that was never ready") {
    ClusterInput input = cluster_fixture::settled(cluster_fixture::fresh(1), 0);
    input.nodes[0].status.served_hash.clear();
    input.pods[0].ready = false;
    input.pods[0].sidecar_problem = "container agent is not ready";
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(api::find_condition(plan.status.conditions, "EvictionsHeld") != nullptr);
    REQUIRE(std::get<ApplyObject>(plan.actions.front()).json.contains("IfHealthyBudget"));
}

TEST_CASE("Failing sidecars leave an ensemble its quorum, for as long as its members answer") {
    EnsembleInput input = ensemble_fixture::settled(ensemble_fixture::fresh(3), 2);
    for (PodView& pod : input.pods) {
        pod.ready = false;
        pod.sidecar_problem = "container agent is not ready";
    }
    const EnsemblePlan plan = plan_ensemble(input);
    REQUIRE(ensemble_fixture::told(plan, "Available").status == "True");
    REQUIRE(ensemble_fixture::told(plan, "Ready").status == "False");
    REQUIRE(plan.status.leader == ensemble_fixture::pod_of(2));

    // Brokers may store their data in it, so an empty disk must not begin another tree.
    input.ensemble.status.bootstrapped_at.clear();
    input.known.claims.clear();
    REQUIRE(!ensemble_fixture::may_begin(input));

    input.reports.clear();
    REQUIRE(ensemble_fixture::told(plan_ensemble(input), "Available").reason == "NoQuorum");
}

}  // namespace millrace::kube_operator::reconcile::sidecars_test
