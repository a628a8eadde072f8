// Taking over the claims of Apache servers: when it is refused, and what is built on them.
#include "operator/reconcile/nodes/take_over.h"

#include "operator/reconcile/nodes/lost_nodes.h"
#include "tests/unit/operator/reconcile/cluster.h"
#include "tests/unit/operator/reconcile/ensemble.h"

namespace millrace::kube_operator::reconcile::take_over_test {
namespace {

// A resource and the claims of its namespace.
template <class Input>
struct Scene {
    Input input;
    NamespaceView found{};

    void add_claims(const std::vector<api::ExistingClaim>& claims) {
        for (const api::ExistingClaim& claim : claims) {
            found.claims[claim.name] = {.strimzi_cluster = "demo"};
        }
    }

    // The take-over step of one pass. Its patches are in the cache afterwards.
    TakeOverPlan step() {
        const TakeOverRequest request = take_over_request(input);
        const TakeOverPlan plan =
            request.is_due ? plan_take_over(request, input.known, found, {}) : TakeOverPlan();
        input.known.take_over = plan.state;
        for (Adoption adoption : plan.adoptions) {
            FoundClaim& claim = found.claims.at(adoption.name);
            claim.cluster = adoption.labels["millrace.dev/cluster"];
            claim.role = adoption.labels["millrace.dev/role"];
            claim.view.pool = adoption.labels["millrace.dev/pool"];
            claim.view.node_id = std::stoi(adoption.labels["millrace.dev/node-id"]);
            claim.view.volume_id = std::stoi(adoption.labels["millrace.dev/volume"]);
            claim.view.size = "1Gi";
            claim.view.data_since = adoption.annotations["millrace.dev/data-since"];
            claim.view.members = adoption.annotations["millrace.dev/members"];
            claim.view.taken_over_at = adoption.annotations["millrace.dev/taken-over"];
            claim.view.directory = adoption.annotations["millrace.dev/directory"];
            input.known.claims[adoption.name] = claim.view;
        }
        return plan;
    }

    void take_over() {
        REQUIRE(!step().adoptions.empty());
        REQUIRE(!step().state.problem);
    }
};

// Brokers 5 and 1005 with two volumes each.
Scene<ClusterInput> brokers() {
    Scene<ClusterInput> scene{cluster_fixture::fresh(2)};
    scene.input.cluster.spec.chroot = "/default-demo";
    api::BrokerPoolSpec& pool = scene.input.pools[0].spec;
    pool.storage.delete_claim = true;
    pool.volumes = {{1, "1Gi", ""}};
    pool.take_over = {
        {"a5", 5, 0, "log5"}, {"b5", 5, 1, "log5"}, {"a1005", 1005}, {"b1005", 1005, 1}};
    scene.add_claims(pool.take_over);
    return scene;
}

Scene<EnsembleInput> members() {
    Scene<EnsembleInput> scene{ensemble_fixture::fresh(3)};
    scene.input.ensemble.spec.take_over = {
        {"z4", 4, 0, "data"}, {"z5", 5, 0, "data"}, {"z6", 6, 0, "data"}};
    scene.add_claims(scene.input.ensemble.spec.take_over);
    return scene;
}

template <class Plan>
std::vector<std::string> objects(const Plan& plan, std::string_view kind) {
    std::vector<std::string> all;
    for (const Action& action : plan.actions) {
        const auto* apply = std::get_if<ApplyObject>(&action);
        if (apply != nullptr &&
            apply->json.contains("\"kind\":\"" + std::string(kind) + "\",\"metadata\"")) {
            all.push_back(apply->json);
        }
    }
    return all;
}

template <class Plan>
std::string readiness(const Plan& plan) {
    const api::Condition* ready = api::find_condition(plan.status.conditions, "Ready");
    return ready->reason + ": " + ready->message;
}

// Nothing is labelled and nothing is built.
void require_refusal(Scene<ClusterInput>& scene, std::string_view words) {
    REQUIRE(scene.step().adoptions.empty());
    const ClusterPlan plan = plan_cluster(scene.input);
    INFO(readiness(plan));
    REQUIRE(readiness(plan).contains(words));
    REQUIRE(objects(plan, "Pod").empty());
    REQUIRE(objects(plan, "ClusterNode").empty());
    REQUIRE(objects(plan, "PersistentVolumeClaim").empty());
}

TEST_CASE("Brokers start with the listed IDs on the listed claims", "[take_over]") {
    auto scene = brokers();
    REQUIRE(scene.step().adopts_secrets);
    REQUIRE(objects(plan_cluster(scene.input), "Pod").empty());
    scene.step();
    const ClusterPlan plan = plan_cluster(scene.input);
    REQUIRE(plan.pools[0].second.node_ids == std::vector<std::int64_t>{5, 1005});
    const std::string pod = objects(plan, "Pod").at(0);
    for (const char* part :
         {R"("claimName":"a5")", R"("claimName":"b5")", R"("runAsUser":1001,)", R"("fsGroup":0,)",
          R"({"mountPath":"/var/lib/millrace/kafka","name":"data","subPath":"log5"})",
          R"("--existing-log-dir","/mnt/millrace/volume-1/kafka-1")"}) {
        INFO(pod);
        REQUIRE(pod.contains(part));
    }
    REQUIRE(objects(plan, "PersistentVolumeClaim").size() == 4);
    for (const std::string& claim : objects(plan, "PersistentVolumeClaim")) {
        REQUIRE(!claim.contains("ownerReferences"));
        REQUIRE(!claim.contains("accessModes"));
    }
}

TEST_CASE("One claim that is not ready for the take-over holds up all brokers", "[take_over]") {
    auto scene = brokers();
    api::BrokerPool fresh_pool = cluster_fixture::pool_of(1);
    fresh_pool.metadata.name = "fresh";
    scene.input.pools.push_back(fresh_pool);
    api::BrokerPoolSpec& pool = scene.input.pools[0].spec;
    SECTION("in use") {
        scene.found.writers["b1005"] = "old-1";
        require_refusal(scene, "ClaimInUse: pod old-1 still uses claim b1005");
    }
    SECTION("missing") {
        scene.found.claims.erase("b1005");
        require_refusal(scene, "claim b1005 in takeOver.claims does not exist");
    }
    SECTION("being deleted") {
        scene.found.claims["b5"].is_deleting = true;
        require_refusal(scene, "is being deleted");
    }
    SECTION("never provisioned") {
        scene.found.claims["b5"].has_volume = false;
        require_refusal(scene, "has no volume");
    }
    SECTION("of another cluster") {
        scene.found.claims["b5"].cluster = "other";
        require_refusal(scene, "ClaimTaken");
    }
    SECTION("a volume is not listed") {
        pool.take_over.pop_back();
        require_refusal(scene, "has the volumes [0] for nodeId 1005");
    }
    SECTION("a volume would be drained") {
        pool.volumes.clear();
        require_refusal(scene, "has the volumes [0, 1] for nodeId 5");
    }
    SECTION("a broker would be removed") {
        pool.replicas = 1;
        require_refusal(scene, "lists 2 brokers, but spec.replicas is 1");
    }
    SECTION("two pools list one broker") {
        scene.input.pools[1].spec.take_over = {{"c5", 5}};
        scene.add_claims({{"c5"}});
        require_refusal(scene, "has the name or the nodeId of pool fresh: claim c5");
    }
    SECTION("no chroot") {
        scene.input.cluster.spec.chroot.clear();
        require_refusal(scene, "needs spec.chroot");
    }
}

TEST_CASE("A new broker never gets the ID of a claim that another pool took over", "[take_over]") {
    auto scene = brokers();
    api::BrokerPool first = cluster_fixture::pool_of(1);
    first.metadata.name = "a";
    first.spec.first_id = 5;
    scene.input.pools.insert(scene.input.pools.begin(), first);
    scene.take_over();
    const ClusterPlan plan = plan_cluster(scene.input);
    REQUIRE(plan.pools[0].second.node_ids == std::vector<std::int64_t>{6});
    REQUIRE(plan.pools[1].second.node_ids == std::vector<std::int64_t>{5, 1005});
}

TEST_CASE("The pod of a broker that took over is recreated only on unused claims", "[take_over]") {
    auto scene = brokers();
    scene.take_over();
    scene.input = cluster_fixture::settled(scene.input, 5);
    REQUIRE(!take_over_request(scene.input).is_due);
    scene.step();
    scene.input.pods.pop_back();
    // The pod went after the step of this pass.
    REQUIRE(objects(plan_cluster(scene.input), "Pod").empty());
    SECTION("they are unused") {
        scene.step();
        REQUIRE(objects(plan_cluster(scene.input), "Pod").size() == 1);
    }
    SECTION("the former pod is back") {
        scene.found.writers["a1005"] = "old-1";
        scene.step();
        REQUIRE(objects(plan_cluster(scene.input), "Pod").empty());
        REQUIRE(readiness(plan_cluster(scene.input)).starts_with("ClaimInUse"));
    }
    SECTION("a claim is gone, and is replaced only once its entry is removed") {
        scene.found.claims.erase("b1005");
        scene.input.known.claims.erase("b1005");
        scene.step();
        REQUIRE(objects(plan_cluster(scene.input), "Pod").empty());
        REQUIRE(objects(plan_cluster(scene.input), "PersistentVolumeClaim").size() == 3);
        scene.input.pools[0].spec.take_over.pop_back();
        scene.step();
        REQUIRE(objects(plan_cluster(scene.input), "Pod").at(0).contains("brokers-1005-data-1"));
    }
}

TEST_CASE("Removing spec.takeOver restarts no broker and keeps the claims", "[take_over]") {
    auto scene = brokers();
    scene.take_over();
    scene.input = cluster_fixture::settled(scene.input, 5);
    scene.input.pools[0].spec.take_over.clear();
    const ClusterPlan plan = plan_cluster(scene.input);
    REQUIRE(plan.status.rollout.phase == "Idle");
    REQUIRE(objects(plan, "PersistentVolumeClaim").at(0).contains(R"("name":"a5")"));
}

TEST_CASE("Listing a claim for a running broker does not move it", "[take_over]") {
    Scene<ClusterInput> scene{cluster_fixture::fresh(1)};
    scene.input.known.claims["demo-brokers-0-data"] = {.pool = "brokers", .size = "1Gi"};
    scene.input = cluster_fixture::settled(scene.input, 0);
    scene.input.pools[0].spec.take_over = {{"a0", 0}};
    scene.add_claims({{"a0"}});
    REQUIRE(scene.step().adoptions.empty());
    const ClusterPlan plan = plan_cluster(scene.input);
    REQUIRE(plan.status.rollout.phase == "Idle");
    REQUIRE(cluster_fixture::deleted_pods(plan).empty());
    scene.input.cluster.spec.chroot = "/";
    REQUIRE(scene.step().state.problem->message.contains("has claim demo-brokers-0-data already"));
}

TEST_CASE("A lost node does not get new claims in place of listed ones", "[take_over]") {
    resources::Node node{.id = 5};
    give_existing_claims({{"a5", 5}}, {}, node);
    api::ClusterNode record;
    record.status.conditions = {{.type = "Lost", .last_transition_time = to_iso8601({})}};
    const PodView pod{.name = node.name(), .is_stranded = true};
    const auto generation = [&] {
        api::ClusterNodeStatus status;
        status.phase = "Lost";
        std::vector<Action> actions;
        plan_loss({{}, node, &pod, &record, {3'600'000}, [] { return LossGates(); }}, status,
                  actions);
        return status.claim_generation;
    };
    REQUIRE(generation() == 0);
    node.keeps_claims = false;
    REQUIRE(generation() == 1);
}

TEST_CASE("An ensemble begins with the listed members and never starts empty", "[take_over]") {
    auto scene = members();
    for (const std::int64_t id : {4, 5, 6}) {
        scene.input.ensemble.spec.take_over.push_back({"log" + std::to_string(id), id, 1});
    }
    scene.add_claims(scene.input.ensemble.spec.take_over);
    scene.take_over();
    const EnsemblePlan plan = plan_ensemble(scene.input);
    REQUIRE(plan.status.member_ids == std::vector<std::int64_t>{4, 5, 6});
    const std::string pod = objects(plan, "Pod").at(0);
    REQUIRE(pod.contains(R"({"mountPath":"/var/lib/millrace","name":"data","subPath":"data"})"));
    REQUIRE(pod.contains("--existing-id=4"));
    REQUIRE(pod.contains(R"("claimName":"log4")"));
    const std::string settings = objects(plan, "ConfigMap").at(0);
    REQUIRE(settings.contains("dataLogDir=/mnt/millrace/volume-1"));
    REQUIRE(settings.contains("db.autocreate=false"));
}

TEST_CASE("An ensemble builds nothing while its take-over is refused", "[take_over]") {
    auto scene = members();
    std::string words;
    SECTION("a claim is in use") {
        scene.found.writers["z6"] = "old-2";
        words = "ClaimInUse";
    }
    SECTION("a minority is listed") {
        scene.input.ensemble.spec.take_over.resize(1);
        words = "lists 1 servers, but spec.members is 3";
    }
    SECTION("only one server has a claim for its logs") {
        scene.input.ensemble.spec.take_over.push_back({"log4", 4, 1});
        words = "has the volumes [0] for nodeId 5";
    }
    SECTION("it has data of its own") {
        scene.input.known.claims["zoo-coordinator-1-data"] = {.node_id = 1};
        words = "has data of its own";
    }
    REQUIRE(scene.step().adoptions.empty());
    const EnsemblePlan plan = plan_ensemble(scene.input);
    REQUIRE(readiness(plan).contains(words));
    REQUIRE(objects(plan, "ClusterNode").empty());
    REQUIRE(plan.status.member_ids.empty());
}

}  // namespace
}  // namespace millrace::kube_operator::reconcile::take_over_test
