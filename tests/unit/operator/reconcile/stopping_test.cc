#include <catch2/catch.hpp>

#include "operator/reconcile/cluster/feature_levels.h"
#include "operator/reconcile/cluster/state_owner.h"
#include "operator/reconcile/cluster/stopping.h"
#include "tests/unit/operator/reconcile/cluster.h"
#include "tests/unit/operator/reconcile/ensemble.h"

namespace millrace::kube_operator::reconcile::stopping_test {

using Names = std::vector<std::string>;

std::string reason_of(const std::vector<api::Condition>& conditions, const char* type) {
    const api::Condition* found = api::find_condition(conditions, type);
    return found == nullptr ? "" : found->reason;
}

// Three brokers, of which 1 is the controller.
struct Brokers {
    Brokers() {
        pass();
        input.cluster.spec.stopped = true;
    }

    // Returns the pods that the pass deletes, and with a "+" those that it creates.
    Names pass() {
        ClusterPlan plan = plan_cluster(input);
        report_refusals(input, {}, plan);
        input.cluster.status = plan.status;
        Names names = cluster_fixture::deleted_pods(plan);
        for (PodView& pod : input.pods) {
            pod.deleting = pod.deleting || std::ranges::count(names, pod.name) > 0;
        }
        for (const Action& action : plan.actions) {
            const auto* apply = std::get_if<ApplyObject>(&action);
            if (apply != nullptr && apply->json.contains(R"("kind":"Pod",)")) {
                names.push_back("+" + apply->node);
            }
        }
        return names;
    }

    Names after_shutdown() {
        std::erase_if(input.pods, [](const PodView& pod) { return pod.deleting; });
        return pass();
    }

    void stop_and_start() {
        for (int passes = 0; passes < 5; ++passes) {
            after_shutdown();
        }
        REQUIRE(reason("Ready") == "ClusterStopped");
        input.cluster.spec.stopped = false;
        input.reports.clear();
    }

    std::string reason(const char* type) const {
        return reason_of(input.cluster.status.conditions, type);
    }

    ClusterInput input = cluster_fixture::settled(cluster_fixture::fresh(3), 1);
    std::vector<PodView> running = input.pods;
};

TEST_CASE_METHOD(Brokers,
                 "The registry stops first, then one broker at a time, and the controller last") {
    input.registry_pods = {{.name = "demo-registry-0"}};
    REQUIRE(pass() == Names{"demo-registry-0"});
    input.registry_pods[0].deleting = true;
    REQUIRE(pass().empty());
    input.registry_pods.clear();
    for (const char* name : {"demo-brokers-2", "demo-brokers-0", "demo-brokers-1"}) {
        REQUIRE(after_shutdown() == Names{name});
        REQUIRE(pass().empty());
        REQUIRE(reason("Reconciling") == "ClusterStopping");
    }
    REQUIRE(after_shutdown().empty());
    REQUIRE(reason("Stopped") == "ClusterStopped");
    REQUIRE(reason("Reconciling").empty());
}

TEST_CASE_METHOD(Brokers,
                 "Brokers start in the reverse order, and those that were down or are new last") {
    input.pods[0].ready = false;
    stop_and_start();
    input.pools[0].spec.replicas = 4;
    REQUIRE(pass() == Names{"+demo-brokers-1"});
    REQUIRE(stop_wait(input.cluster).has_value());
    input.pods.push_back(running[1]);
    REQUIRE(pass() == Names{"+demo-brokers-2"});
    input.pods.push_back(running[2]);
    REQUIRE(pass() == Names{"+demo-brokers-0", "+demo-brokers-3"});
    REQUIRE(reason("Stopped").empty());
    REQUIRE(input.cluster.status.start_order.empty());
}

TEST_CASE_METHOD(Brokers, "A broker that does not start holds up the others only for a while") {
    stop_and_start();
    input.pods = {running[1]};
    input.pods[0].ready = false;
    input.pods[0].waiting_reason = "ImagePullBackOff";
    REQUIRE(pass().empty());
    SECTION("the stall timeout ends the wait") {
        input.environment.now.millis += 600'000;
        REQUIRE(pass() == Names{"+demo-brokers-0"});
    }
    SECTION("its pod cannot even be created") {
        input.pods.clear();
        input.environment.now.millis += 600'000;
        REQUIRE(pass() == Names{"+demo-brokers-0"});
    }
    SECTION("a corrected spec replaces its pod") {
        input.cluster.spec.image = "millrace:corrected";
        REQUIRE(pass() == Names{"demo-brokers-1"});
    }
}

TEST_CASE_METHOD(Brokers, "A stop gives no broker another image before the levels are lowered") {
    const api::FeaturesStatus raised{kafka::FeatureLevels::highest()};
    input.cluster.status.features = raised;
    for (BrokerReport& report : input.reports) {
        report.features = raised;
    }
    const std::string image = input.cluster.status.image;
    const auto go_back = [this] {
        input.cluster.spec.features = "None";
        input.cluster.spec.image = "millrace:earlier";
    };
    SECTION("the rollout waits already") {
        go_back();
        REQUIRE(pass().empty());
        REQUIRE(reason("Stopped") == "StopRefused");
    }
    SECTION("the image is changed together with the stop") {
        input.cluster.spec.image = "millrace:earlier";
        stop_and_start();
        go_back();
        REQUIRE(pass() == Names{"+demo-brokers-1"});
        REQUIRE(input.cluster.status.image == image);
    }
    SECTION("the image is changed while the cluster is stopped") {
        stop_and_start();
        input.cluster.spec.stopped = true;
        input.cluster.spec.image = "millrace:earlier";
        REQUIRE(pass().empty());
        input.cluster.spec.stopped = false;
        go_back();
        REQUIRE(pass() == Names{"+demo-brokers-1"});
        REQUIRE(input.cluster.status.image == image);
        REQUIRE(broker_image(input) == image);
    }
}

TEST_CASE_METHOD(Brokers, "A stop can be taken back half-way") {
    REQUIRE(pass().empty());
    pass();
    after_shutdown();
    input.cluster.spec.stopped = false;
    REQUIRE(pass().empty());
    REQUIRE(after_shutdown() == Names{"+demo-brokers-0"});
}

TEST_CASE_METHOD(Brokers, "A lost machine keeps no other broker running") {
    pass();
    input.pods[2].is_machine_silent = true;
    REQUIRE(pass() == Names{"demo-brokers-2", "demo-brokers-0"});
}

TEST_CASE_METHOD(Brokers,
                 "A start removes no broker, and renews certificates before it creates pods") {
    stop_and_start();
    input.pools[0].spec.replicas = 1;
    input.nodes[1].status.phase = "Removing";
    REQUIRE(pass() == Names{"+demo-brokers-1"});
    input.cluster.spec.security.authorization = "simple";
    REQUIRE(plan_cluster(input).certificates.at(1).is_awaited);
}

TEST_CASE("A connect string makes a cluster a user of an ensemble in another namespace") {
    api::KafkaCluster cluster = cluster_fixture::fresh(1).cluster;
    cluster.spec.connect = "zoo-client.ns.svc:2181";
    REQUIRE(connects_to(cluster, {.name = "zoo", .namespace_name = "ns"}));
    REQUIRE_FALSE(connects_to(cluster, {.name = "zoo", .namespace_name = "default"}));
}

TEST_CASE("Ephemeral brokers are not stopped") {
    ClusterInput input = cluster_fixture::fresh(1);
    input.pools[0].spec.storage.type = "Ephemeral";
    input = cluster_fixture::settled(input, 0);
    input.cluster.spec.stopped = true;
    input.cluster.status = plan_cluster(input).status;
    REQUIRE(cluster_fixture::deleted_pods(plan_cluster(input)).empty());
    REQUIRE(reason_of(input.cluster.status.conditions, "Stopped") == "StopRefused");
    REQUIRE_FALSE(stop_wait(input.cluster).has_value());
}

TEST_CASE("An ensemble stops after all of its clusters") {
    EnsembleInput input = ensemble_fixture::settled(ensemble_fixture::fresh(3), 1);
    api::CoordinatorEnsembleSpec& spec = input.ensemble.spec;
    const auto outcome = [&input] {
        return reason_of(plan_ensemble(input).status.conditions, "Stopped");
    };
    REQUIRE(outcome().empty());
    input.users.has_stopped_cluster = true;
    REQUIRE(ensemble_fixture::deleted_pods(plan_ensemble(input)).size() == 3);
    spec.keeps_running = true;
    REQUIRE(outcome().empty());
    spec.stopped = true;
    REQUIRE(outcome() == "ClusterStopping");
    SECTION("a cluster runs") {
        input.users.running_cluster = "other";
        REQUIRE(outcome() == "ClustersRunning");
        REQUIRE(ensemble_fixture::deleted_pods(plan_ensemble(input)).empty());
    }
    SECTION("a cluster is started later") {
        input.ensemble.status = plan_ensemble(input).status;
        input.pods.clear();
        input.users.running_cluster = "other";
        REQUIRE(outcome() == "ClusterStopped");
    }
    SECTION("the data would be lost") {
        spec.storage.type = "Ephemeral";
        REQUIRE(outcome() == "StopRefused");
    }
}

}  // namespace millrace::kube_operator::reconcile::stopping_test
