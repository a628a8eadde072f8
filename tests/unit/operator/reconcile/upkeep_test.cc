// Live settings, the rollout block, restarts on request, drains on request, deleted pools, the disruption budget and volumes.
#include "operator/reconcile/cluster/scaling.h"
#include "operator/reconcile/model/windows.h"
#include "operator/reconcile/topics/plan_rebalance.h"
#include "tests/unit/operator/reconcile/cluster.h"

namespace millrace::kube_operator::reconcile::upkeep_test {
namespace {

using namespace cluster_fixture;
using Names = std::vector<std::string>;

resources::Node wanted(const ClusterInput& input, std::size_t index) {
    return wanted_brokers(input, "zoo:2181/default-demo")[0].nodes.at(index);
}

// Brokers that serve, with their ConfigMaps; 0 is the controller.
ClusterInput running(ClusterInput input) {
    input = settled(input, 0);
    for (std::size_t i = 0; i < input.pods.size(); ++i) {
        input.known.stored_settings[input.pods[i].name] =
            wanted(input, i).files.at("server.properties");
    }
    return input;
}

// One pass whose statuses are stored; the answers were for this pass only.
ClusterPlan pass(ClusterInput& input) {
    const ClusterPlan plan = plan_cluster(input);
    input.cluster.status = plan.status;
    input.pools[0].status = plan.pools[0].second;
    for (std::size_t i = 0; i < plan.nodes.size(); ++i) {
        input.nodes.at(i).status = plan.nodes[i].second;
    }
    input.answers = {};
    return plan;
}

void replace_pod(ClusterInput& input, std::size_t index) {
    const resources::Node node = wanted(input, index);
    PodView& pod = input.pods[index];
    pod.settings_hash = node.settings_hash();
    pod.cluster_restart = node.cluster_restart;
    pod.pool_restart = node.pool_restart;
    pod.is_restart_requested = false;
    input.known.stored_settings[pod.name] = node.files.at("server.properties");
}

// The objects that a plan applies and that hold the text.
std::size_t applied(const ClusterPlan& plan, std::string_view text) {
    return static_cast<std::size_t>(std::ranges::count_if(plan.actions, [&](const Action& action) {
        const auto* object = std::get_if<ApplyObject>(&action);
        return object != nullptr && object->json.contains(text);
    }));
}

std::string message(const std::vector<api::Condition>& conditions, std::string_view type) {
    const api::Condition* found = api::find_condition(conditions, type);
    return found == nullptr ? "" : found->message;
}

WallTime at(const char* text) {
    return *api::parse_time(text);
}

}  // namespace

TEST_CASE("a setting that the broker takes while it runs restarts nobody") {
    ClusterInput input = running(fresh(1));
    input.cluster.spec.config["log.retention.ms"] = "5";
    // The key is recorded before it is set.
    REQUIRE(pass(input).requests.empty());
    REQUIRE(input.nodes[0].status.live_keys == "log.retention.ms");
    REQUIRE(pass(input).requests.settings.at(0) == SettingsChange{{"log.retention.ms", "5"}});
    REQUIRE(input.cluster.status.rollout.waiting_for == "demo-brokers-0 to take new settings");
    input.answers.settings[0] = "";
    REQUIRE(reasons(pass(input)) == Names{"SettingsApplied"});
    const ClusterPlan plan = pass(input);
    REQUIRE(plan.requests.empty());
    REQUIRE(plan.status.rollout.phase == "Idle");
    REQUIRE(applied(plan, "log.retention.ms") == 0);

    const bool is_taken_back = GENERATE(true, false);
    if (is_taken_back) {
        input.cluster.spec.config.clear();
    } else {
        replace_pod(input, 0);
    }
    pass(input);
    REQUIRE(pass(input).requests.settings.at(0) == SettingsChange{{"log.retention.ms", {}}});
    input.answers.settings[0] = "";
    REQUIRE(deleted_pods(pass(input)).empty());
    REQUIRE(input.nodes[0].status.live_keys.empty());
    REQUIRE(pass(input).requests.empty());
}

TEST_CASE("a live setting that somebody changes or removes on the broker is set again") {
    ClusterInput input = running(fresh(1));
    input.cluster.spec.config["log.retention.ms"] = "900";
    pass(input);
    input.answers.settings[0] = "";
    pass(input);
    SettingLayers& layers = input.settings[0]["log.retention.ms"];
    layers = {.type = SettingType::int64, .own = "900"};
    REQUIRE(pass(input).requests.empty());
    layers.own = GENERATE(std::optional<std::string>("5"), std::optional<std::string>());
    const ClusterPlan plan = pass(input);
    REQUIRE(plan.requests.settings.at(0) == SettingsChange{{"log.retention.ms", "900"}});
    REQUIRE(deleted_pods(plan).empty());
}

TEST_CASE("a setting that a broker refuses at run time is rolled, once all have answered") {
    ClusterInput input = running(fresh(2));
    input.cluster.spec.config["log.retention.hours"] = "5";
    pass(input);
    input.answers.settings[1] = "Cannot update these configs dynamically";
    REQUIRE(deleted_pods(pass(input)).empty());
    REQUIRE(pass(input).requests.settings.size() == 1);
    input.answers.settings[0] = "Cannot update these configs dynamically";
    REQUIRE(deleted_pods(pass(input)) == Names{"demo-brokers-1"});
}

TEST_CASE("no broker is asked about what only a restart changes") {
    ClusterInput input = fresh(1);
    input.cluster.spec.config["log.retention.ms"] = "5";
    input = running(input);
    switch (GENERATE(0, 1, 2, 3)) {
        case 0:
            input.cluster.spec.config.clear();
            break;
        case 1:
            input.cluster.spec.config["num.network.threads"] = "8";
            break;
        case 2:
            input.cluster.spec.config["log.retention.ms"] = "${env:KEEP}";
            break;
        default:
            input.cluster.spec.config["log.retention.ms"] = "6";
            input.cluster.spec.image = "other";
    }
    REQUIRE(deleted_pods(pass(input)) == Names{"demo-brokers-0"});
}

TEST_CASE(
    "other resources restart nobody, unless they could end a broker or the API refused them") {
    ClusterInput input = fresh(2);
    input.pools[0].spec.resources = R"({"limits":{"cpu":1,"memory":"2Gi"}})";
    input = running(input);
    std::string& resources = input.pools[0].spec.resources;
    input.pods[0].resources = input.pods[1].resources = resources;
    SECTION("in place") {
        resources = R"({"limits":{"cpu":"500m","memory":"3Gi"}})";
        const ClusterPlan plan = pass(input);
        REQUIRE(plan.status.rollout.phase == "Idle");
        for (const Action& action : plan.actions) {
            if (const auto* resize = std::get_if<ResizePod>(&action)) {
                PodView& pod = *std::ranges::find(input.pods, resize->name, &PodView::name);
                pod.resources = resize->resources;
                pod.settings_hash = resize->settings_hash;
            }
        }
        REQUIRE(input.pods[1].settings_hash == wanted(input, 1).settings_hash());
        input.pods[1].resize_problem = "Infeasible";
        REQUIRE(reasons(pass(input)) == Names{"ResizePending"});
        REQUIRE(reasons(pass(input)).empty());
    }
    SECTION("by a roll") {
        resources =
            GENERATE(R"({"limits":{"cpu":1,"memory":"2G"}})", R"({"limits":{"memory":"2Gi"}})", "");
        REQUIRE(deleted_pods(pass(input)) == Names{"demo-brokers-1"});
    }
}

TEST_CASE("a refused spec leaves live settings as they are") {
    ClusterInput input = running(fresh(1));
    input.nodes[0].status.live_keys = "log.retention.ms";
    input.known.refused_settings["brokers"] = "line 1: no";
    pass(input);
    REQUIRE(pass(input).requests.empty());
    REQUIRE(input.nodes[0].status.live_keys == "log.retention.ms");
}

TEST_CASE("a roll ends when the preferred leaders lead again, or after five minutes") {
    ClusterInput input = running(fresh(1));
    input.cluster.spec.image = "other";
    pass(input);
    replace_pod(input, 0);
    REQUIRE(pass(input).requests.elects_leaders);
    input.answers.leaders_left = 1;
    REQUIRE(pass(input).status.rollout.waiting_for == "the preferred leaders to lead again");
    switch (GENERATE(0, 1, 2)) {
        case 0:
            input.answers.leaders_left = 0;
            break;
        case 1:
            input.environment.now.millis += 301'000;
            break;
        default:
            input.cluster.spec.config["auto.leader.rebalance.enable"] = "false";
            replace_pod(input, 0);
    }
    REQUIRE(reasons(pass(input)) == Names{"RollCompleted"});
}

TEST_CASE("windows open on their days, in UTC, and may reach into the next week") {
    const std::vector<api::MaintenanceWindow> windows{{"Wed,Sun", "23:30", 60}};
    REQUIRE_FALSE(next_window({}, at("2026-12-25T12:00:00Z")));
    REQUIRE(to_iso8601(*next_window(windows, at("2026-12-25T12:00:00Z"))) ==
            "2026-12-27T23:30:00Z");
    REQUIRE_FALSE(next_window(windows, at("2026-12-27T23:30:00Z")));
    REQUIRE_FALSE(next_window(windows, at("2026-12-31T00:29:59Z")));
    REQUIRE(to_iso8601(*next_window(windows, at("2026-12-28T00:30:00Z"))) ==
            "2026-12-30T23:30:00Z");
}

TEST_CASE("a roll waits for its window without stalling, and mends a stuck broker at once") {
    ClusterInput input = running(fresh(2));
    input.cluster.spec.rollout.windows = {{"", "02:00", 30}};
    input.cluster.spec.image = "other";
    input.environment.now = at("2026-12-25T12:00:00Z");
    pass(input);
    input.environment.now = at("2026-12-26T01:59:00Z");
    REQUIRE(reasons(pass(input)).empty());
    REQUIRE(input.cluster.status.rollout.phase == "Deferred");
    REQUIRE(message(input.cluster.status.conditions, "Ready") ==
            "2/2 brokers serve; waiting for the maintenance window at 2026-12-26T02:00:00Z");
    if (GENERATE(true, false)) {
        input.environment.now = at("2026-12-26T02:00:00Z");
    } else {
        input.pods[1].ready = false;
        input.pods[1].waiting_reason = "CrashLoopBackOff";
    }
    REQUIRE(deleted_pods(pass(input)) == Names{"demo-brokers-1"});
    REQUIRE(input.cluster.status.rollout.phase == "Rolling");
}

TEST_CASE("strategy Supervised leaves the controller until somebody asks for its restart") {
    ClusterInput input = running(fresh(2));
    input.cluster.spec.rollout.strategy = "Supervised";
    input.cluster.spec.image = "other";
    REQUIRE(deleted_pods(pass(input)) == Names{"demo-brokers-1"});
    replace_pod(input, 1);
    REQUIRE(reasons(pass(input)) == Names{"RollDeferred"});
    input.pods[0].is_restart_requested = true;
    REQUIRE(deleted_pods(pass(input)) == Names{"demo-brokers-0"});
}

TEST_CASE("a controller that is held back proves no settings for its rack") {
    ClusterInput input = running(fresh(3));
    input.cluster.spec.rollout.strategy = "Supervised";
    input.cluster.spec.image = "other";
    input.pools[0].spec.config["broker.rack"] = "a";
    input.risks.emplace();
    REQUIRE(pass(input).risk_questions == std::vector<NodeIds>{{1}});
}

TEST_CASE("each value of the restart annotation restarts every broker once, through the gates") {
    ClusterInput input = running(fresh(2));
    input.cluster.spec.rollout.strategy = "OnDelete";
    auto& annotations =
        (GENERATE(true, false) ? input.cluster.metadata : input.pools[0].metadata).annotations;
    annotations[std::string(api::kAnnotationRestart)] = "1";
    input.reports[0].under_replicated = 1;
    REQUIRE(deleted_pods(pass(input)).empty());
    REQUIRE(input.cluster.status.rollout.reason == "somebody asked for it");
    input.reports[0].under_replicated = 0;
    for (const std::size_t index : {1U, 0U}) {
        REQUIRE(deleted_pods(pass(input)) == Names{input.pods[index].name});
        replace_pod(input, index);
    }
    REQUIRE(deleted_pods(pass(input)).empty());
    annotations.clear();
    REQUIRE(deleted_pods(pass(input)).empty());
}

TEST_CASE("a broker in drainNodeIds is cordoned and emptied, and keeps running") {
    ClusterInput input = running(fresh(3));
    input.pools[0].spec.drain_node_ids = {1, 9};
    input.reports[0].cordoned.emplace();
    RestartRisk& risk = input.risks.emplace()[{1}] = {.registered = 1, .replicas = 2};
    ClusterPlan plan = pass(input);
    REQUIRE(plan.requests.cordon == NodeIds{1});
    REQUIRE(applied(plan, R"("brokers":[1])") == 1);
    REQUIRE(input.pools[0].status.draining == NodeIds{1});
    input.reports[0].cordoned = {1};
    risk.replicas = 0;
    plan = pass(input);
    REQUIRE(plan.requests.empty());
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(input.nodes[1].status.phase == "Drained");
    REQUIRE(input.pools[0].status.draining.empty());
    input.pools[0].spec.drain_node_ids.clear();
    REQUIRE(pass(input).requests.cordon == NodeIds{});
}

TEST_CASE("a drain says so when the deletion of a topic waits for a broker that is down") {
    ClusterInput input = running(fresh(4));
    input.pools[0].spec.replicas = 3;
    input.risks.emplace()[{3}] = {.registered = 0, .replicas = 1};
    input.rebalances = {{.metadata = {.name = "demo-scale-down"},
                         .spec = {.mode = "RemoveBrokers", .brokers = {3}},
                         .status = {.phase = "Completed"}}};
    REQUIRE(message(pass(input).pools[0].second.conditions, "Draining")
                .contains("broker 3 is down, and the deletion of a topic waits for it"));
}

TEST_CASE("a pod that its machine never stops is reported as lost") {
    ClusterInput input = running(fresh(1));
    input.pods[0].deleting = true;
    input.pods[0].gone_by = WallTime{};
    REQUIRE(pass(input).nodes[0].second.phase == "Restarting");
    input.environment.now.millis += 31'000;
    REQUIRE(pass(input).nodes[0].second.phase == "Lost");
}

TEST_CASE("a deleted pool is drained first, if another one can take its partitions") {
    const ClusterInput input = running(fresh(2));
    std::vector<api::BrokerPool> pools = input.pools;
    REQUIRE(plan_pool_deletions(pools, input.nodes, true).finalizers.empty());
    pools.push_back(pool_of(3));
    pools[1].metadata.name = "other";
    REQUIRE(plan_pool_deletions(pools, input.nodes, true).finalizers.size() == 2);
    pools[0].metadata.finalizers = {std::string(kDrainFinalizer)};
    pools[0].metadata.deletion_timestamp = "now";
    PoolDeletions plan = plan_pool_deletions(pools, input.nodes, true);
    REQUIRE(plan.finalizers.empty());
    REQUIRE(plan.pools.at(0).spec.replicas == 0);

    const int way_out = GENERATE(0, 1, 2, 3, 4);
    if (way_out == 0) {
        pools[0].metadata.annotations[std::string(api::kAnnotationSkipDrain)] = "true";
    } else if (way_out == 1) {
        pools[0].metadata.finalizers.emplace_back("foregroundDeletion");
    } else if (way_out == 2) {
        pools[1].metadata.deletion_timestamp = "now";
    }
    plan = plan_pool_deletions(pools, way_out == 3 ? std::vector<api::ClusterNode>() : input.nodes,
                               way_out != 4);
    REQUIRE(plan.pools.size() == (way_out == 2 ? 0 : 1));
    REQUIRE_FALSE(plan.finalizers.at(0).second);
}

TEST_CASE("the budget allows no eviction while one would cost a partition its ISR") {
    ClusterInput input = running(fresh(2));
    input.risks.emplace();
    REQUIRE(pass(input).risk_questions.empty());
    input.reports[0].under_replicated = 1;
    REQUIRE(applied(pass(input), R"("minAvailable":2)") == 1);
    input.risks = {{{0}, {}}, {{1}, {}}};
    REQUIRE(applied(pass(input), R"("minAvailable":1)") == 1);
    input.risks->at({1}).acks_all_refused = {1, {"t-0"}};
    REQUIRE(applied(pass(input), R"("minAvailable":2)") == 1);
    REQUIRE(message(input.cluster.status.conditions, "EvictionsHeld").contains("t-0"));
}

TEST_CASE("a volume that is taken out stays mounted until it is found empty and marked") {
    ClusterInput input = fresh(1);
    input.pools[0].spec.volumes = {{1, "2Gi", "fast"}};
    REQUIRE(applied(plan_cluster(input), "demo-brokers-0-data-1") == 2);  // the claim and the pod
    input = running(input);
    input.pods[0].volumes = {1};
    ClaimView& claim = input.known.claims["demo-brokers-0-data-1"] = {
        .pool = "brokers", .size = "2Gi", .volume_id = 1, .storage_class = "fast"};
    input.pools[0].spec.volumes.clear();
    const std::string path = resources::log_directory(1);
    const auto pass_with = [&](const DirectoryDrain& drain) {
        input.answers.drains[0][path] = drain;
        const ClusterPlan plan = pass(input);
        REQUIRE(applied(plan, R"("storageClassName":"fast")") == 1);
        claim.is_drained = applied(plan, resources::kAnnotationDrained) == 1;
        return deleted_pods(plan);
    };
    REQUIRE(pass(input).requests.drains.at(0) == std::set{path});
    REQUIRE(pass_with({.problem = "it has failed"}).empty());
    REQUIRE_FALSE(claim.is_drained);
    REQUIRE(pass_with({}).empty());
    REQUIRE(claim.is_drained);
    // The broker is silent; then it has put a new partition there.
    REQUIRE(deleted_pods(pass(input)).empty());
    REQUIRE(pass_with({.replicas = 1}).empty());
    REQUIRE_FALSE(claim.is_drained);
    REQUIRE(pass_with({}).empty());
    REQUIRE(pass_with({}) == Names{"demo-brokers-0"});
    input.pods.clear();
    REQUIRE(applied(plan_cluster(input), path) == 0);
    claim.is_drained = false;
    REQUIRE(applied(plan_cluster(input), path) == 1);
}

TEST_CASE("a quiet cluster is checked for imbalance once in each interval, within its budget") {
    ClusterInput input = running(fresh(2));
    REQUIRE(applied(pass(input), "demo-imbalance") == 0);
    input.cluster.spec.balancing = {.interval_s = 60, .bytes_max = 7, .excluded_topics = {"t*"}};
    input.reports[0].under_replicated = 1;
    REQUIRE(applied(pass(input), "demo-imbalance") == 0);
    input.reports[0].under_replicated = 0;
    REQUIRE(applied(pass(input), R"("excludedTopics":["t*"],"maxBytes":7)") == 1);
    input.rebalances = {{.metadata = {.name = "demo-imbalance"}, .status = {.phase = "Completed"}}};
    REQUIRE(applied(pass(input), "demo-imbalance") == 0);
    input.rebalances.clear();
    input.environment.now.millis += 59'000;
    REQUIRE(applied(pass(input), "demo-imbalance") == 0);
    input.environment.now.millis += 1000;
    REQUIRE(applied(pass(input), "demo-imbalance") == 1);
}

TEST_CASE(
    "a proposal is made anew when its topic is excluded, and ends when no throttle can be left") {
    RebalanceInput input{.brokers = {0, 1, 2}};
    input.snapshot->brokers = {{0, {}}, {1, {}}};
    input.snapshot->partitions[{"t", kafka::PartitionId(0)}] = {
        .replicas = {1}, .isr = {1}, .leader = 1};
    input.rebalances = {
        {.metadata = {.name = "r", .finalizers = {std::string(kRebalanceFinalizer)}},
         .spec = {.mode = "Full", .limits = {.throttle = 5}},
         .status = {.phase = "Executing", .proposal = {.moves = {{"t", 0, {0}, {1}}}}}}};
    REQUIRE(message(plan_rebalances(input).statuses[0].conditions, "Ready") ==
            "waiting for broker 2, to remove its throttle");
    input.snapshot->brokers[2] = {};
    REQUIRE(plan_rebalances(input).statuses[0].phase == "Completed");
    input.rebalances[0].spec.excluded_topics = {"t"};
    input.rebalances[0].status.phase = GENERATE("Executing", "Proposed");
    REQUIRE(plan_rebalances(input).statuses[0].phase == "Planning");
}

TEST_CASE("a change of replicas passes a blocked drain, and tells the time left") {
    RebalanceInput input{.brokers = {0, 1, 2}};
    input.rebalances = {
        {.metadata = {.name = "demo-scale-down"},
         .spec = {.cluster = "demo", .mode = "RemoveBrokers", .brokers = {1}},
         .status = {.phase = "Completed"}},
        {.metadata = {.name = "t", .finalizers = {std::string(kRebalanceFinalizer)}},
         .spec = {.cluster = "demo",
                  .mode = "Replicas",
                  .topic = "t",
                  .replicas = 2,
                  .approval = "Auto"}}};
    input.snapshot->brokers = {{0, {}}, {1, {}}, {2, {}}};
    rebalance::Partition& partition = input.snapshot->partitions[{"t", kafka::PartitionId(0)}] = {
        .replicas = {0}, .isr = {0}, .leader = 0, .bytes = 1000};
    api::RebalanceStatus& status = input.rebalances[1].status;
    for (int i = 0; i < 2; ++i) {
        status = plan_rebalances(input).statuses[1];
    }
    REQUIRE(status.proposal.moves.at(0).to == NodeIds{0, 2});
    REQUIRE_FALSE(status.progress.seconds_left);
    partition.log_bytes[2] = 250;
    input.now.millis += 60'000;
    status = plan_rebalances(input).statuses[1];
    REQUIRE(status.progress.seconds_left == 180);
    REQUIRE(message(status.conditions, "Ready").ends_with("about 3 min more"));

    // The drain of a broker that is lost meanwhile must get its turn.
    input.snapshot->brokers.erase(2);
    REQUIRE(plan_rebalances(input).statuses[1].phase == "Executing");
    input.rebalances[0].spec.brokers = {2};
    REQUIRE(plan_rebalances(input).statuses[1].phase == "Planning");
}

TEST_CASE("a rebalance of disks gives way to the drain of a volume") {
    RebalanceInput input{.brokers = {0}, .is_draining_volumes = true};
    input.snapshot->brokers = {{0, {}}};
    input.rebalances = {
        {.metadata = {.name = "r", .finalizers = {std::string(kRebalanceFinalizer)}},
         .spec = {.mode = "Disks"},
         .status = {.phase = "Executing", .proposal = {.moves = {{"t", 0, {0}, {0}, "/b"}}}}}};
    api::RebalanceStatus& status = input.rebalances[0].status;
    status = plan_rebalances(input).statuses[0];
    REQUIRE(message(status.conditions, "Ready") == "interrupted by the drain of a volume");
    status = plan_rebalances(input).statuses[0];
    REQUIRE(message(status.conditions, "Ready") == "waiting for the drain of a volume");
    input.is_draining_volumes = false;
    REQUIRE(plan_rebalances(input).statuses[0].phase == "Completed");
}

}  // namespace millrace::kube_operator::reconcile::upkeep_test
