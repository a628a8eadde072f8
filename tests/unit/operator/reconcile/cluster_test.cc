#include "tests/unit/operator/reconcile/cluster.h"
#include "operator/reconcile/cluster/broker_nodes.h"
#include "operator/reconcile/nodes/claim_sizes.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile::cluster_test {
namespace {

using namespace cluster_fixture;

std::string ready_reason(const ClusterPlan& plan) {
    return api::find_condition(plan.status.conditions, "Ready")->reason;
}

// Where the actions of a plan apply an object of the kind, for one node; -1: nowhere.
std::ptrdiff_t place_of(const ClusterPlan& plan, std::string_view kind, std::string_view node) {
    const std::string needle = "\"kind\":\"" + std::string(kind) + "\"";
    const auto found = std::ranges::find_if(plan.actions, [&](const Action& action) {
        const auto* apply = std::get_if<ApplyObject>(&action);
        return apply != nullptr && apply->node == node &&
               apply->json.find(needle) != std::string::npos;
    });
    return found == plan.actions.end() ? -1 : found - plan.actions.begin();
}

std::string claim_size(const ClusterPlan& plan, std::string_view node) {
    const auto& apply = std::get<ApplyObject>(
        plan.actions.at(static_cast<std::size_t>(place_of(plan, "PersistentVolumeClaim", node))));
    const std::size_t at = apply.json.find("\"storage\":\"") + 11;
    return apply.json.substr(at, apply.json.find('"', at) - at);
}

}  // namespace

TEST_CASE("a new cluster gets a node, a claim, a config map and a pod for each broker") {
    const ClusterPlan plan = plan_cluster(fresh(3));
    REQUIRE(count_applies(plan, "ClusterNode") == 3);
    REQUIRE(count_applies(plan, "ConfigMap") == 3);
    REQUIRE(count_applies(plan, "Pod") == 3);
    REQUIRE(plan.status.used_ids == std::vector<std::int64_t>{0, 1, 2});
    REQUIRE(plan.status.brokers_summary == "0/3");
    REQUIRE(ready_reason(plan) == "Starting");
}

TEST_CASE("a settled cluster is ready and nothing is taken down or built") {
    const ClusterPlan plan = plan_cluster(settled(fresh(3), 1));
    REQUIRE(count_applies(plan, "Pod") == 0);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(ready_reason(plan) == "Serving");
    REQUIRE(plan.status.controller_id == 1);
    REQUIRE(plan.status.rollout.phase == "Idle");
}

TEST_CASE("a missing ensemble keeps the cluster waiting and builds nothing") {
    ClusterInput input = fresh(1);
    input.cluster.spec.connect.clear();
    input.cluster.spec.ensemble = "zoo";
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(reasons(plan) == std::vector<std::string>{"EnsembleMissing", "EnsembleMissing"});
    REQUIRE(plan.actions.size() == 2);
    REQUIRE(ready_reason(plan) == "EnsembleMissing");
    // Said once.
    input.cluster.status = plan.status;
    input.pools[0].status = plan.pools[0].second;
    REQUIRE(plan_cluster(input).actions.empty());
}

TEST_CASE("a changed setting restarts one broker at a time, the controller last") {
    ClusterInput input = settled(fresh(3), 0);
    input.cluster.spec.config["log.retention.hours"] = "1";
    ClusterPlan plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan) == std::vector<std::string>{"demo-brokers-1"});
    REQUIRE(plan.status.rollout.summary == "0/3");

    // The pod is gone: its successor is built, and nobody else is touched meanwhile.
    input.cluster.status = plan.status;
    const std::string wanted =
        wanted_brokers(input, "zoo:2181/default-demo")[0].nodes[1].settings_hash();
    const PodView gone = input.pods[1];
    input.pods.erase(input.pods.begin() + 1);
    plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(count_applies(plan, "Pod") == 1);

    // It serves again with the new settings: the next one follows, still not the controller.
    PodView back = gone;
    back.settings_hash = wanted;
    input.pods.push_back(back);
    input.cluster.status = plan.status;
    plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan) == std::vector<std::string>{"demo-brokers-2"});
    REQUIRE(plan.status.rollout.summary == "1/3");
}

TEST_CASE("a cluster with a full or hanging disk is not ready") {
    ClusterInput input = settled(fresh(3), 0);
    const auto ready = [&] {
        return *api::find_condition(plan_cluster(input).status.conditions, "Ready");
    };
    REQUIRE(ready().status == "True");
    input.reports[1].full_directories = {"/data"};
    REQUIRE(ready().reason == "DiskFull");
    REQUIRE(ready().message.starts_with("/data on broker 1 is full"));
    input.reports[0].hanging_directories = {"/data"};
    REQUIRE(ready().reason == "DiskHanging");
}

TEST_CASE("a roll waits while a partition has no leader") {
    ClusterInput input = settled(fresh(3), 0);
    input.cluster.spec.config["log.retention.hours"] = "1";
    for (BrokerReport& report : input.reports) {
        report.offline_partitions = 2;
    }
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(plan.status.rollout.phase == "Waiting");
    REQUIRE(plan.status.rollout.waiting_for == "2 partitions have no leader");
}

TEST_CASE("a broker that does not serve is restarted first, whatever the others lack") {
    ClusterInput input = settled(fresh(3), 0);
    input.cluster.spec.config["log.retention.hours"] = "1";
    input.pods[2].ready = false;
    input.pods[2].waiting_reason = "CrashLoopBackOff";
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan) == std::vector<std::string>{"demo-brokers-2"});
}

TEST_CASE("an upgrade of the operator restarts nobody; a named image does") {
    ClusterInput input = settled(fresh(3), 0);
    input.cluster.status = plan_cluster(input).status;
    REQUIRE(input.cluster.status.image == "millrace:test");
    input.environment.default_image = "millrace:next";
    ClusterPlan plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(plan.status.rollout.phase == "Idle");
    // A pod that is lost meanwhile comes back as it was.
    input.pods.pop_back();
    plan = plan_cluster(input);
    REQUIRE(std::get<ApplyObject>(
                plan.actions.at(static_cast<std::size_t>(place_of(plan, "Pod", "demo-brokers-2"))))
                .json.find("\"image\":\"millrace:test\"") != std::string::npos);

    input = settled(input, 0);
    input.cluster.spec.image = "millrace:next";
    plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan).size() == 1);
    REQUIRE(plan.status.image == "millrace:next");
}

TEST_CASE("a roll waits for its turn") {
    ClusterInput input = settled(fresh(3), 0);
    input.cluster.spec.config["log.retention.hours"] = "1";
    input.roll_blocked_by = "CoordinatorEnsemble zoo to serve";
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(plan.status.rollout.waiting_for == "CoordinatorEnsemble zoo to serve");
}

TEST_CASE("strategy OnDelete restarts nothing and says whom it waits for") {
    ClusterInput input = settled(fresh(2), 0);
    input.cluster.spec.rollout.strategy = "OnDelete";
    input.cluster.spec.config["log.retention.hours"] = "1";
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(plan.status.rollout.phase == "Deferred");
    REQUIRE(plan.status.rollout.waiting_for.starts_with("somebody to delete demo-brokers-0"));
}

TEST_CASE("a pod that ended is replaced") {
    ClusterInput input = settled(fresh(1), 0);
    input.pods[0].phase = "Failed";
    input.pods[0].ready = false;
    input.environment.now = WallTime{60'000};
    REQUIRE(deleted_pods(plan_cluster(input)) == std::vector<std::string>{"demo-brokers-0"});
}

TEST_CASE("scaling up takes ids that were never used while there are any") {
    ClusterInput input = settled(fresh(2), 0);
    input.cluster.status.used_ids = {0, 1, 2};
    input.pools[0].spec.replicas = 3;
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(plan.pools[0].second.node_ids == std::vector<std::int64_t>{0, 1, 3});
}

TEST_CASE("a pool that was deleted and made again gets the ids whose claims hold its data") {
    ClusterInput input = fresh(3);
    input.cluster.status.used_ids = {0, 1, 2, 10};
    input.known.claims = {
        {"demo-brokers-10-data", {.pool = "brokers", .node_id = 10, .size = "1Gi"}},
        {"demo-brokers-2-data", {.pool = "brokers", .node_id = 2, .size = "1Gi"}},
        {"demo-other-1-data", {.pool = "other", .node_id = 1, .size = "1Gi"}},
        {"demo-brokers-2000-data", {.pool = "brokers", .node_id = 2000, .size = "1Gi"}}};
    REQUIRE(plan_cluster(input).pools[0].second.node_ids == std::vector<std::int64_t>{2, 3, 10});
}

TEST_CASE("an id range that is used up is a refused spec") {
    ClusterInput input = fresh(3);
    input.pools[0].spec.last_id = 1;
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(ready_reason(plan) == "NoFreeId");
    REQUIRE(count_applies(plan, "Pod") == 2);
}

TEST_CASE("brokers that cannot confirm a drain are not taken away, and stay ready") {
    ClusterInput input = settled(fresh(3), 0);
    input.pools[0].spec.replicas = 1;
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(ready_reason(plan) == "Serving");
    REQUIRE(plan.pools[0].second.replicas == 3);
    // Those that there are count for evictions, not those that are wanted.
    REQUIRE(std::ranges::any_of(plan.actions, [](const Action& action) {
        const auto* apply = std::get_if<ApplyObject>(&action);
        return apply != nullptr && apply->json.find("\"minAvailable\":2") != std::string::npos;
    }));
    REQUIRE(api::find_condition(plan.pools[0].second.conditions, "Draining")->reason ==
            "DrainBlocked");
    REQUIRE(std::ranges::count(reasons(plan), "DrainBlocked") == 1);

    input.pools[0].status = plan.pools[0].second;
    input.pools[0].spec.replicas = 3;
    const ClusterPlan after = plan_cluster(input);
    REQUIRE(api::find_condition(after.pools[0].second.conditions, "Draining") == nullptr);
}

TEST_CASE("a paused cluster is left alone and says so") {
    ClusterInput input = settled(fresh(3), 0);
    input.cluster.spec.config["log.retention.hours"] = "1";
    input.cluster.spec.paused = true;
    ClusterPlan plan = plan_cluster(input);
    REQUIRE(reasons(plan) == std::vector<std::string>{"Paused"});
    REQUIRE(plan.actions.size() == 1);
    input.cluster.status = plan.status;
    REQUIRE(plan_cluster(input).actions.empty());
    input.cluster.spec.paused = false;
    plan = plan_cluster(input);
    REQUIRE(std::ranges::count(reasons(plan), "Resumed") == 1);
    REQUIRE(api::find_condition(plan.status.conditions, "Paused") == nullptr);
}

TEST_CASE("settings that the broker refuses reach nobody; what dies comes back as it was") {
    ClusterInput input = settled(fresh(3), 0);
    for (const api::ClusterNode& node : input.nodes) {
        input.known.stored_settings[node.metadata.name] = "broker.id=7\n";
    }
    input.cluster.spec.config["num.io.threads"] = "many";
    input.known.refused_settings["brokers"] = "line 3: num.io.threads: not a number";
    input.pods.pop_back();
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(count_applies(plan, "Pod") == 1);
    REQUIRE(ready_reason(plan) == "ConfigRefused");
    for (const Action& action : plan.actions) {
        if (const auto* apply = std::get_if<ApplyObject>(&action)) {
            REQUIRE(apply->json.find("many") == std::string::npos);
        }
    }
}

TEST_CASE("a pool whose settings are refused does not hold up the others") {
    ClusterInput input = fresh(1);
    input.pools.push_back(pool_of(1));
    input.pools[1].metadata.name = "other";
    input = settled(input, 0);
    for (const api::ClusterNode& node : input.nodes) {
        input.known.stored_settings[node.metadata.name] = "broker.id=7\n";
    }
    input.known.refused_settings["brokers"] = "num.io.threads: not a number";
    input.cluster.spec.image = "millrace:next";
    ClusterPlan plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan) == std::vector<std::string>{"demo-other-1"});
    REQUIRE(plan.status.rollout.summary == "0/1");
    // The other one has to serve all the same before anybody is restarted.
    input.pods[0].ready = false;
    plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(plan.status.rollout.waiting_for == "demo-brokers-0 is starting");
}

TEST_CASE("a broker finds the settings it was started with until its turn comes") {
    ClusterInput input = settled(fresh(2), 0);
    for (const api::ClusterNode& node : input.nodes) {
        input.known.stored_settings[node.metadata.name] = "as=before\n";
    }
    input.cluster.spec.config["log.retention.hours"] = "1";
    const auto is_new = [&input](std::string_view node) {
        const ClusterPlan plan = plan_cluster(input);
        const auto& map = std::get<ApplyObject>(
            plan.actions.at(static_cast<std::size_t>(place_of(plan, "ConfigMap", node))));
        const bool has_old = map.json.find("as=before") != std::string::npos;
        REQUIRE(has_old == (map.json.find("log.retention.hours=1") == std::string::npos));
        return !has_old;
    };
    REQUIRE_FALSE(is_new("demo-brokers-0"));
    REQUIRE_FALSE(is_new("demo-brokers-1"));
    input.pods[1].deleting = true;
    REQUIRE_FALSE(is_new("demo-brokers-0"));
    REQUIRE(is_new("demo-brokers-1"));
    input.pods.pop_back();
    REQUIRE(is_new("demo-brokers-1"));
}

TEST_CASE("consumer offsets have as many replicas as the cluster began with brokers, up to three") {
    const auto replicas = [](const ClusterInput& input) {
        const std::string text = settings_text(input, input.pools.front());
        const std::string key = "offsets.topic.replication.factor=";
        return text.substr(text.find(key) + key.size(), 1);
    };
    REQUIRE(replicas(fresh(1)) == "1");
    REQUIRE(replicas(fresh(2)) == "2");
    REQUIRE(replicas(fresh(5)) == "3");
    REQUIRE(settings_text(fresh(3), pool_of(3)).find("transaction.state.log.min.isr=2\n") !=
            std::string::npos);
    // It is a setting of every broker: another number of them restarts nobody.
    ClusterInput input = settled(fresh(1), 0);
    input.cluster.status = plan_cluster(input).status;
    input.pools[0].spec.replicas = 3;
    REQUIRE(replicas(input) == "1");
    REQUIRE(plan_cluster(input).status.rollout.phase == "Idle");
    // Clusters of earlier releases have one.
    input = fresh(3);
    input.cluster.status.used_ids = {0, 1, 2};
    REQUIRE(replicas(input) == "1");
}

TEST_CASE("a new cluster whose settings are refused is not built") {
    ClusterInput input = fresh(3);
    input.known.refused_settings["brokers"] = "line 3: num.io.threads: not a number";
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(count_applies(plan, "Pod") == 0);
    REQUIRE(count_applies(plan, "ClusterNode") == 0);
    REQUIRE(plan.pools[0].second.replicas == 0);
}

TEST_CASE("the next restart waits until every serving broker has been heard") {
    ClusterInput input = settled(fresh(3), 0);
    input.cluster.spec.config["log.retention.hours"] = "1";
    input.reports.pop_back();
    ClusterPlan plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(plan.status.rollout.waiting_for == "demo-brokers-2 to answer on its admin port");
    // A broker that was just restarted knows of partitions without leader before the controller does.
    input.reports.push_back({.broker_id = 2, .controller_id = 0, .offline_partitions = 1});
    plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(plan.status.rollout.waiting_for == "1 partitions have no leader");
    REQUIRE(std::ranges::count(reasons(plan), "RollBlocked") == 1);
}

TEST_CASE("a roll without progress is stalled after its time, and goes on when it can") {
    ClusterInput input = settled(fresh(3), 0);
    input.environment.now = WallTime{1'000'000'000};
    input.cluster.spec.config["log.retention.hours"] = "1";
    input.reports[0].offline_partitions = 1;
    ClusterPlan plan = plan_cluster(input);
    REQUIRE(plan.status.rollout.phase == "Waiting");
    input.cluster.status = plan.status;
    input.environment.now.millis += 599'000;
    plan = plan_cluster(input);
    REQUIRE(plan.status.rollout.phase == "Waiting");
    input.environment.now.millis += 2'000;
    plan = plan_cluster(input);
    REQUIRE(plan.status.rollout.phase == "Stalled");
    REQUIRE(std::ranges::count(reasons(plan), "RollStalled") == 1);
    REQUIRE(api::find_condition(plan.status.conditions, "Stalled")->reason == "NoProgress");
    input.cluster.status = plan.status;
    REQUIRE(std::ranges::count(reasons(plan_cluster(input)), "RollStalled") == 0);
    input.reports[0].offline_partitions = 0;
    plan = plan_cluster(input);
    REQUIRE(deleted_pods(plan) == std::vector<std::string>{"demo-brokers-1"});
    input.cluster.status = plan.status;
    input.pods[1].created = input.environment.now;
    plan = plan_cluster(input);
    REQUIRE(plan.status.rollout.phase == "Rolling");
    REQUIRE(api::find_condition(plan.status.conditions, "Stalled") == nullptr);
}

TEST_CASE("names that are taken or too long are refused, and the rest of the cluster is built") {
    ClusterInput input = fresh(2);
    input.known.foreign_nodes = {"demo-brokers-1"};
    ClusterPlan plan = plan_cluster(input);
    REQUIRE(ready_reason(plan) == "NameTaken");
    REQUIRE(count_applies(plan, "Pod") == 1);
    input = fresh(1);
    input.pools[0].metadata.name = std::string(60, 'p');
    plan = plan_cluster(input);
    REQUIRE(ready_reason(plan) == "NameTooLong");
    REQUIRE(count_applies(plan, "Pod") == 0);
}

TEST_CASE("a cluster that would share another's state is held, and its brokers stay as they are") {
    ClusterInput input = settled(fresh(1), 0);
    input.state_owner = "default/first";
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(ready_reason(plan) == "ChrootTaken");
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(count_applies(plan, "ConfigMap") == 0);
}

TEST_CASE("brokers advertise names that outlive their pods") {
    const ClusterPlan plan = plan_cluster(fresh(1));
    const auto& pod = std::get<ApplyObject>(
        plan.actions.at(static_cast<std::size_t>(place_of(plan, "Pod", "demo-brokers-0"))));
    REQUIRE(pod.json.find("advertised.listeners=PLAINTEXT://"
                          "demo-brokers-0.demo-brokers.default.svc:9092") != std::string::npos);
    REQUIRE(pod.json.find("\"hostname\":\"demo-brokers-0\"") != std::string::npos);
    REQUIRE(pod.json.find("\"subdomain\":\"demo-brokers\"") != std::string::npos);
}

TEST_CASE("the root as chroot adds nothing to the connect string") {
    ClusterInput input = fresh(1);
    input.cluster.spec.chroot = "/";
    const ClusterPlan plan = plan_cluster(input);
    bool seen = false;
    for (const Action& action : plan.actions) {
        const auto* apply = std::get_if<ApplyObject>(&action);
        seen = seen || (apply != nullptr &&
                        apply->json.find("zookeeper.connect=zoo:2181\\n") != std::string::npos);
    }
    REQUIRE(seen);
}

TEST_CASE("without its cluster a pool's brokers are stopped and their identities kept") {
    const ClusterInput input = settled(fresh(2), 0);
    OrphanPlan plan = plan_orphan(input.pools[0], input.nodes, input.pods, {});
    std::size_t deleted = 0;
    for (const Action& action : plan.actions) {
        REQUIRE_FALSE(std::holds_alternative<ApplyObject>(action));
        deleted += std::holds_alternative<DeletePod>(action) ? 1 : 0;
    }
    REQUIRE(deleted == 2);
    REQUIRE(api::find_condition(plan.status.conditions, "Ready")->reason == "ClusterMissing");
    REQUIRE(plan.nodes.size() == 2);
    REQUIRE(plan.nodes[0].second.phase == "Stopped");
    api::BrokerPool settled_pool = input.pools[0];
    settled_pool.status = plan.status;
    REQUIRE(plan_orphan(settled_pool, input.nodes, {}, {}).actions.empty());
}

TEST_CASE("a node says whether it is ready, and since which generation") {
    ClusterInput input = settled(fresh(1), 0);
    input.nodes[0].metadata.generation = 4;
    const ClusterPlan plan = plan_cluster(input);
    const api::ClusterNodeStatus& status = plan.nodes[0].second;
    REQUIRE(status.observed_generation == 4);
    REQUIRE(api::find_condition(status.conditions, "Ready")->status == "True");
}

TEST_CASE("a pod comes before the growth of its claim, and behind a claim that is to be made") {
    ClusterInput input = settled(fresh(2), 0);
    input.pods.clear();
    input.known.claims["demo-brokers-0-data"] = {.pool = "brokers", .node_id = 0, .size = "1Gi"};
    input.pools[0].spec.storage.size = "2Gi";
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(place_of(plan, "Pod", "demo-brokers-0") <
            place_of(plan, "PersistentVolumeClaim", "demo-brokers-0"));
    REQUIRE(claim_size(plan, "demo-brokers-0") == "2Gi");
    REQUIRE(place_of(plan, "PersistentVolumeClaim", "demo-brokers-1") <
            place_of(plan, "Pod", "demo-brokers-1"));
}

TEST_CASE("a claim that cannot grow does not keep its broker from being restarted") {
    ClusterInput input = settled(fresh(1), 0);
    input.known.claims["demo-brokers-0-data"] = {.pool = "brokers", .node_id = 0, .size = "1Gi"};
    input.pools[0].spec.storage.size = "2Gi";
    input.cluster.spec.config["log.retention.hours"] = "1";
    const ClusterPlan plan = plan_cluster(input);
    const auto restart = std::ranges::find_if(plan.actions, [](const Action& action) {
        return std::holds_alternative<DeletePod>(action);
    });
    // What is refused ends the actions of its node.
    REQUIRE(restart - plan.actions.begin() <
            place_of(plan, "PersistentVolumeClaim", "demo-brokers-0"));
}

TEST_CASE("a claim is never asked for less than it has, and the pool says so") {
    ClusterInput input = settled(fresh(2), 0);
    input.known.claims["demo-brokers-0-data"] = {.pool = "brokers", .node_id = 0, .size = "1.5Gi"};
    input.known.claims["demo-brokers-1-data"] = {.pool = "brokers", .node_id = 1, .size = "1024Mi"};
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(claim_size(plan, "demo-brokers-0") == "1.5Gi");
    REQUIRE(claim_size(plan, "demo-brokers-1") == "1Gi");
    const api::Condition* warning = api::find_condition(plan.pools[0].second.conditions, "Warning");
    REQUIRE(warning->reason == kClaimsLarger);
    REQUIRE(warning->message.find("demo-brokers-0-data (1.5Gi)") != std::string::npos);
    REQUIRE(warning->message.find("demo-brokers-1") == std::string::npos);
    REQUIRE(ready_reason(plan) == "Serving");
}

TEST_CASE(
    "what the API refuses is a condition of the node, its pool and the cluster, until it is mended") {
    ClusterInput input = settled(fresh(2), 0);
    ClusterPlan plan = plan_cluster(input);
    const std::vector<Refusal> refusals{
        {"demo-brokers-1", "ActionFailed", "the class cannot grow"}};
    REQUIRE(report_refusals(input, refusals, plan)->reason == "ActionFailed");
    REQUIRE(api::find_condition(plan.nodes[0].second.conditions, "Refused") == nullptr);
    for (const auto* conditions : {&plan.nodes[1].second.conditions,
                                   &plan.pools[0].second.conditions, &plan.status.conditions}) {
        REQUIRE(api::find_condition(*conditions, "Refused")->message == "the class cannot grow");
    }
    // Told once, and gone with its cause.
    REQUIRE_FALSE(report_refusals(input, refusals, plan).has_value());
    REQUIRE_FALSE(report_refusals(input, {}, plan).has_value());
    REQUIRE(api::find_condition(plan.nodes[1].second.conditions, "Refused") == nullptr);
    REQUIRE(api::find_condition(plan.status.conditions, "Refused") == nullptr);
}

}  // namespace millrace::kube_operator::reconcile::cluster_test
