#include "operator/reconcile/nodes/restore.h"

#include "operator/reconcile/cluster/inner_tls.h"
#include "operator/reconcile/model/spec_check.h"
#include "tests/unit/operator/reconcile/cluster.h"
#include "tests/unit/operator/reconcile/ensemble.h"

namespace millrace::kube_operator::reconcile::restore_test {
namespace {

std::vector<PatchMetadata> patches_of(const std::vector<Action>& actions, std::string_view kind) {
    std::vector<PatchMetadata> patches;
    for (const Action& action : actions) {
        const auto* patch = std::get_if<PatchMetadata>(&action);
        if (patch != nullptr && patch->kind == kind) {
            patches.push_back(*patch);
        }
    }
    return patches;
}

bool applies(const std::vector<Action>& actions, std::string_view text) {
    return std::ranges::any_of(actions, [text](const Action& action) {
        const auto* apply = std::get_if<ApplyObject>(&action);
        return apply != nullptr && apply->json.contains(text);
    });
}

bool deletes_pod(const std::vector<Action>& actions) {
    return std::ranges::any_of(
        actions, [](const Action& action) { return std::holds_alternative<DeletePod>(action); });
}

// Performs the patches of claims, and checks that they are not repeated.
template <class Input, class StatusOf>
void record(Input& input, const StatusOf& status) {
    for (const PatchMetadata& patch :
         patches_of(repair_objects(input, status), "PersistentVolumeClaim")) {
        input.known.claims.at(patch.name).marks = patch.annotations;
    }
    REQUIRE(repair_objects(input, status).empty());
}

ClusterInput running_cluster() {
    ClusterInput input = cluster_fixture::settled(cluster_fixture::fresh(1), 0);
    input.known.claims["demo-brokers-0-data"] = {.pool = "brokers", .size = "1Gi"};
    input.cluster.status = plan_cluster(input).status;
    record(input, input.cluster.status);
    return input;
}

// The resources and claims of a cluster, in another namespace and under a newer operator.
ClusterInput moved(const ClusterInput& original) {
    ClusterInput input = cluster_fixture::fresh(1);
    input.cluster.metadata.namespace_name = "copy";
    input.environment.default_image = "millrace:next";
    input.known = original.known;
    return input;
}

// A running ensemble with everything but its statuses and owners, in another namespace.
EnsembleInput moved_ensemble() {
    EnsembleInput input = ensemble_fixture::settled(ensemble_fixture::fresh(3), 1);
    record(input, input.ensemble.status);
    input.ensemble.status = {};
    input.ensemble.metadata.namespace_name = "copy";
    input.environment.default_image = "millrace:next";
    input.reports.clear();
    for (PodView& pod : input.pods) {
        pod.ready = false;
        pod.origin.has_owner = false;
        input.known.origins.unowned.push_back({"Pod", pod.name, pod.uid});
        input.known.origins.unowned.push_back({"ConfigMap", pod.name + "-config", ""});
    }
    return input;
}

}  // namespace

TEST_CASE("a restored cluster keeps the chroot and the image of its data") {
    ClusterInput input = moved(running_cluster());
    SECTION("from its claims") {}
    SECTION("from its settings and pods, if an earlier release wrote the claims") {
        input.known.claims.begin()->second.marks.clear();
        input.known.stored_settings["demo-brokers-0"] = "zookeeper.connect=zoo:2181/default-demo\n";
        input.pods.push_back({.name = "demo-brokers-0", .pool = "brokers"});
        input.pods[0].origin = {.image = "millrace:test", .has_owner = false};
    }
    recall_state(input);
    input.pods.clear();
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(plan.status.chroot == "/default-demo");
    REQUIRE(applies(plan.actions, "zookeeper.connect=zoo:2181/default-demo"));
    REQUIRE(applies(plan.actions, R"("image":"millrace:test")"));
}

TEST_CASE(
    "claims override neither the spec nor a cluster that has brokers, and drained ones say nothing") {
    ClusterInput input = moved(running_cluster());
    std::string expected = "/copy-demo";
    SECTION("spec") {
        expected = input.cluster.spec.chroot = "/chosen";
    }
    SECTION("brokers") {
        input.cluster.status.used_ids = {0};
    }
    SECTION("drained") {
        input.known.claims.begin()->second.is_drained = true;
    }
    recall_state(input);
    REQUIRE(input.cluster.status.chroot == expected);
}

TEST_CASE("an image that is being rolled out is not recorded") {
    ClusterInput input = running_cluster();
    input.cluster.spec.image = "millrace:broken";
    REQUIRE(repair_objects(input, plan_cluster(input).status).empty());
}

TEST_CASE("restored pods wait for their cluster, and are then adopted without a restart") {
    ClusterInput input = running_cluster();
    input.pods[0].origin.has_owner = false;
    input.known.origins.unowned = {{"Pod", "demo-brokers-0", "uid", "brokers"},
                                   {"ClusterNode", "demo-gone-7", "uid", "gone"}};
    REQUIRE_FALSE(deletes_pod(plan_orphan(input.pools[0], input.nodes, input.pods, {}).actions));
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE_FALSE(deletes_pod(plan.actions));
    const std::vector<Action> repairs = repair_objects(input, plan.status);
    REQUIRE(repairs.size() == 1);
    REQUIRE(patches_of(repairs, "Pod").at(0).owner->uid == input.pools[0].metadata.uid);
    input.cluster.spec.paused = true;
    REQUIRE(repair_objects(input, plan.status).empty());
}

TEST_CASE("the members of a copy get settings that name only each other, and keep their image") {
    EnsembleInput input = moved_ensemble();
    recall_state(input);
    REQUIRE_FALSE(ensemble_fixture::may_begin(input));
    for (const resources::Node& node : wanted_members(input)) {
        REQUIRE(node.image == "millrace:test");
        REQUIRE_FALSE(node.files.at("zoo.cfg").contains(".ns.svc"));
        REQUIRE(node.files.at("zoo.cfg").contains("/members/copy.zoo"));
    }
}

TEST_CASE("pods from another namespace are marked, and replaced once their volumes are filled") {
    EnsembleInput input = moved_ensemble();
    recall_state(input);
    REQUIRE(deletes_pod(repair_objects(input, input.ensemble.status)));
    for (PodView& pod : input.pods) {
        pod.origin.is_being_filled = pod.deleting = true;
    }
    const EnsemblePlan plan = plan_ensemble(input);
    const std::vector<Action> repairs = repair_objects(input, plan.status);
    REQUIRE_FALSE(deletes_pod(plan.actions));
    REQUIRE(repairs.size() == 3);
    REQUIRE(patches_of(repairs, "Pod").at(2).annotations.contains(std::string(kAnnotationCopied)));
}

TEST_CASE("a restored ensemble keeps its TLS state, although its cluster is not there yet") {
    for (const auto& [state, step] : {std::pair("Required", resources::TlsStep::required),
                                      {"Offered", resources::TlsStep::members},
                                      {"Off", resources::TlsStep::off}}) {
        EnsembleInput input = moved_ensemble();
        input.pods.clear();
        input.ensemble.spec.tls = "Auto";
        input.known.claims.begin()->second.marks[std::string(resources::kAnnotationTls)] = state;
        recall_state(input);
        REQUIRE(tls_step(input) == step);
    }
}

TEST_CASE("existing objects lose Argo CD's label and become evictable") {
    ClusterInput input = running_cluster();
    input.pods[0].origin.lacks_eviction_annotation = true;
    input.known.origins.unowned = {{"PersistentVolumeClaim", "old", "", "gone", true},
                                   {"PersistentVolumeClaim", "new", "", "brokers", false},
                                   {"Secret", "ca", "", "", true}};
    const std::vector<Action> repairs = repair_objects(input, input.cluster.status);
    REQUIRE(repairs.size() == 3);
    for (const char* kind : {"PersistentVolumeClaim", "Secret"}) {
        REQUIRE(patches_of(repairs, kind).at(0).removed_label == "app.kubernetes.io/instance");
        REQUIRE_FALSE(patches_of(repairs, kind).at(0).owner);
    }
    REQUIRE(patches_of(repairs, "Pod").at(0).annotations.begin()->first.ends_with("safe-to-evict"));
}

TEST_CASE(
    "only the first claim of a node comes from a snapshot, and existing claims keep their source") {
    ClusterInput input = cluster_fixture::fresh(1);
    input.pools[0].spec.storage.claim.snapshot_name = "nightly-{claimName}";
    REQUIRE(applies(plan_cluster(input).actions, "nightly-demo-brokers-0-data"));
    input = cluster_fixture::settled(input, 0);
    REQUIRE(applies(plan_cluster(input).actions, R"("kind":"PersistentVolumeClaim")"));
    REQUIRE_FALSE(applies(plan_cluster(input).actions, "dataSource"));
    input.known.claims["demo-brokers-0-data"] = {
        .pool = "brokers", .size = "1Gi", .given = {.snapshot_name = "first"}};
    REQUIRE(applies(plan_cluster(input).actions, R"("name":"first")"));
}

TEST_CASE("a spec that the CRD cannot reject is refused, and restarts no broker") {
    ClusterInput input = running_cluster();
    input.known.stored_settings["demo-brokers-0"] = "broker.id=0\n";
    std::string says;
    SECTION("reserved prefix") {
        input.cluster.spec.config["listener.name.a.b"] = "c";
        says = "remove listener.name.a.b";
    }
    SECTION("list") {
        input.pools[0].spec.structured_key = "log.cleanup.policy";
        says = "the value of log.cleanup.policy is a list";
    }
    SECTION("the operator's key") {
        input.pools[0].metadata.namespace_name = input.environment.operator_namespace = "default";
        input.environment.key_secret = "key";
        input.pools[0].spec.pod.spec["volumes"] = R"([{"name":"v","secret":{"secretName":"key"}}])";
        says = "spec.podTemplate.volumes[v]";
    }
    screen_specs(input);
    const ClusterPlan plan = plan_cluster(input);
    const api::Condition* ready = api::find_condition(plan.status.conditions, "Ready");
    REQUIRE(ready->reason == "ConfigRefused");
    REQUIRE(ready->message.contains(says));
    REQUIRE_FALSE(deletes_pod(plan.actions));
}

}  // namespace millrace::kube_operator::reconcile::restore_test
