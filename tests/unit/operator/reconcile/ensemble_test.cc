#include "tests/unit/operator/reconcile/ensemble.h"

namespace millrace::kube_operator::reconcile::ensemble_test {

using namespace ensemble_fixture;

TEST_CASE("each member knows itself and all others by names that last") {
    const EnsemblePlan plan = plan_ensemble(fresh(3));
    REQUIRE(applied(plan, "Pod").size() == 3);
    const std::vector<std::string> maps = applied(plan, "ConfigMap");
    REQUIRE(maps.size() == 3);
    for (std::size_t i = 0; i < maps.size(); ++i) {
        REQUIRE(contains(maps[i], "serverId=" + std::to_string(i + 1)));
        for (int id = 1; id <= 3; ++id) {
            REQUIRE(contains(maps[i], fmt::format("server.{0}=zoo-coordinator-{0}.zoo-coordinators."
                                                  "ns.svc:2888:3888",
                                                  id)));
        }
    }
    REQUIRE(plan.status.member_ids == std::vector<std::int64_t>{1, 2, 3});
    REQUIRE(plan.status.members_summary == "0/3");
    REQUIRE(told(plan, "Available").status == "False");
}

TEST_CASE("the ports between members are open to members alone, and one member may be evicted") {
    const EnsemblePlan plan = plan_ensemble(fresh(3));
    const std::vector<std::string> policies = applied(plan, "NetworkPolicy");
    REQUIRE(policies.size() == 1);
    const std::size_t closed = policies[0].find("\"from\"");
    REQUIRE(policies[0].find("2181") < closed);
    REQUIRE(policies[0].find("2888") > closed);
    REQUIRE(policies[0].find("3888") > closed);
    REQUIRE(contains(applied(plan, "PodDisruptionBudget").at(0), "\"minAvailable\":2"));
}

TEST_CASE("an ensemble is ready when every member serves, and available while one does") {
    EnsembleInput input = settled(fresh(3), 2);
    EnsemblePlan plan = plan_ensemble(input);
    REQUIRE(told(plan, "Ready").status == "True");
    REQUIRE(plan.status.members_summary == "3/3");
    REQUIRE(plan.status.leader == pod_of(2));
    REQUIRE(deleted_pods(plan).empty());
    pod(input, 3).ready = false;
    plan = plan_ensemble(input);
    REQUIRE(told(plan, "Ready").status == "False");
    REQUIRE(told(plan, "Available").status == "True");
    REQUIRE(plan.status.members_summary == "2/3");
    pod(input, 1).ready = pod(input, 2).ready = false;
    plan = plan_ensemble(input);
    REQUIRE(told(plan, "Available").reason == "NoQuorum");
    REQUIRE(plan.status.leader.empty());
}

TEST_CASE("an empty disk begins a tree until a member has served, and never again") {
    EnsembleInput input = fresh(3);
    REQUIRE(may_begin(input));
    // The operator died while it built the first pods.
    input.known.claims["zoo-coordinator-1-data"] = {.node_id = 1, .size = "1Gi"};
    REQUIRE(may_begin(input));
    const std::string hash = wanted_members(input).front().settings_hash();
    input = settled(input, 1);
    REQUIRE_FALSE(may_begin(input));
    REQUIRE(contains(applied(plan_ensemble(input), "PersistentVolumeClaim").at(0),
                     "\"millrace.dev/data-since\":\"2026-01-02T00:00:30Z\""));
    // What is withdrawn asks for no restart.
    REQUIRE(wanted_members(input).front().settings_hash() == hash);
    input.known.claims.clear();
    input.pods.clear();
    REQUIRE_FALSE(may_begin(input));
}

TEST_CASE("when most disks are lost the ensemble says so, and what to do") {
    EnsembleInput input = settled(fresh(3), 1);
    for (const std::int64_t id : {2, 3}) {
        input.known.claims[pod_of(id) + "-data"].data_since.clear();
    }
    REQUIRE(told(plan_ensemble(input), "Available").status == "True");
    for (PodView& one : input.pods) {
        one.ready = false;
    }
    input.ensemble.status = plan_ensemble(input).status;
    REQUIRE(told(plan_ensemble(input), "Available").reason == "NoQuorum");
    input.environment.now.millis += 61'000;
    const api::Condition lost = told(plan_ensemble(input), "Available");
    REQUIRE(lost.reason == "DataLost");
    REQUIRE(contains(lost.message, "zoo-coordinator-2-data, zoo-coordinator-3-data"));
}

TEST_CASE(
    "a resource that was deleted and made again goes on with the members whose data is there") {
    EnsembleInput input = fresh(1);
    for (const std::int64_t id : {1, 2}) {
        input.known.claims[pod_of(id) + "-data"] = {.node_id = id, .size = "1Gi"};
    }
    REQUIRE(may_begin(input));  // it never served
    REQUIRE(plan_ensemble(input).status.member_ids.size() == 1);
    input.known.claims[pod_of(2) + "-data"].members = "1,2,3";
    input.known.claims[pod_of(2) + "-data"].data_since = "2026-01-01T23:01:00Z";
    REQUIRE_FALSE(may_begin(input));
    const EnsemblePlan plan = plan_ensemble(input);
    REQUIRE(plan.status.member_ids == std::vector<std::int64_t>{1, 2, 3});
    const std::vector<std::string> claims = applied(plan, "PersistentVolumeClaim");
    REQUIRE(std::ranges::count_if(claims, [](const std::string& claim) {
                return contains(claim, "2026-01-01T23:01:00Z");
            }) == 1);
}

TEST_CASE(
    "a former ensemble comes back with all who voted, also where most of their data is lost") {
    const auto claim = [](std::int64_t id, const std::string& members) {
        return std::pair(pod_of(id) + "-data", ClaimView{.node_id = id,
                                                         .size = "1Gi",
                                                         .data_since = "2026-01-01T23:01:00Z",
                                                         .members = members});
    };
    EnsembleInput input = fresh(3);
    for (const std::int64_t id : {1, 2, 3}) {
        input.known.claims.insert(claim(id, "1,2,3,4,5"));
    }
    REQUIRE(plan_ensemble(input).status.member_ids.size() == 5);
    // Two that it had left out before still name the five.
    input.known.claims.clear();
    input.known.claims.insert(
        {claim(1, "1,2,3"), claim(3, "1,2,3"), claim(4, "1,2,3,4,5"), claim(5, "1,2,3,4,5")});
    REQUIRE(plan_ensemble(input).status.member_ids == std::vector<std::int64_t>{1, 2, 3});
    // The members that were removed may outnumber the ones that stayed.
    input.known.claims.clear();
    input.known.claims.insert({claim(1, "1"), claim(2, "1,2,3"), claim(3, "1,2,3")});
    input.ensemble.spec.members = 1;
    REQUIRE(plan_ensemble(input).status.member_ids == std::vector<std::int64_t>{1});
    // A growth that has not marked all claims looks the same, except for the spec.
    input.ensemble.spec.members = 3;
    REQUIRE(plan_ensemble(input).status.member_ids.size() == 3);
    input.known.claims.clear();
    input.known.claims.insert({claim(1, "1,2,3"), claim(2, "1"), claim(3, "1")});
    REQUIRE(plan_ensemble(input).status.member_ids.size() == 3);
    // One of three decides nothing alone.
    input.known.claims.clear();
    input.known.claims.insert(claim(1, "1,2,3"));
    REQUIRE(plan_ensemble(input).status.member_ids.size() == 3);
    REQUIRE_FALSE(may_begin(input));
}

TEST_CASE(
    "the first member that serves leaves its mark on its claim, whatever becomes of the status") {
    EnsembleInput input = settled(fresh(3), 1);
    input.ensemble.status = {};
    for (auto& [name, claim] : input.known.claims) {
        claim.data_since.clear();
    }
    const EnsemblePlan plan = plan_ensemble(input);
    for (const std::string& claim : applied(plan, "PersistentVolumeClaim")) {
        REQUIRE(contains(claim, "millrace.dev/data-since"));
    }
    for (const std::string& map : applied(plan, "ConfigMap")) {
        REQUIRE(contains(map, "db.autocreate=false"));
    }
}

TEST_CASE("members without claims that were all made anew have lost their data, and say so") {
    EnsembleInput input = fresh(3);
    input.ensemble.spec.storage.type = "Ephemeral";
    input = settled(input, 1);
    for (PodView& one : input.pods) {
        one.ready = false;
    }
    input.ensemble.status = plan_ensemble(input).status;
    input.environment.now.millis += 61'000;
    REQUIRE(told(plan_ensemble(input), "Available").reason ==
            "NoQuorum");  // they are the same pods
    for (PodView& one : input.pods) {
        one.created = input.environment.now;
    }
    const api::Condition lost = told(plan_ensemble(input), "Available");
    REQUIRE(lost.reason == "DataLost");
    REQUIRE(contains(lost.message, "zoo-coordinator-1, zoo-coordinator-2"));
}

TEST_CASE("one member without a claim begins anew whenever its pod does") {
    EnsembleInput input = fresh(1);
    input.ensemble.spec.storage.type = "Ephemeral";
    REQUIRE(may_begin(settled(input, 1)));
    input = fresh(3);
    input.ensemble.spec.storage.type = "Ephemeral";
    REQUIRE_FALSE(may_begin(settled(input, 1)));
}

TEST_CASE("a roll restarts followers first, and the leader when all others are synced") {
    EnsembleInput input = settled(fresh(3), 1);
    input.ensemble.spec.config["tickTime"] = "1900";
    const std::vector<resources::Node> wanted = wanted_members(input);
    for (const std::int64_t next : {2, 3, 1}) {
        // One member lags behind: nobody is taken away.
        reported(input, 1).synced = {1, 2};
        EnsemblePlan plan = plan_ensemble(input);
        REQUIRE(deleted_pods(plan).empty());
        REQUIRE(plan.status.rollout.waiting_for == "all members to be synced (2 of 3 are)");
        reported(input, 1).synced = {1, 2, 3};
        plan = plan_ensemble(input);
        REQUIRE(deleted_pods(plan) == std::vector<std::string>{pod_of(next)});
        // While it is away, too.
        pod(input, next).deleting = true;
        REQUIRE(deleted_pods(plan_ensemble(input)).empty());
        pod(input, next).deleting = false;
        pod(input, next).settings_hash =
            std::ranges::find(wanted, next, &resources::Node::id)->settings_hash();
        input.ensemble.status = plan_ensemble(input).status;
    }
    REQUIRE(input.ensemble.status.rollout.phase == "Idle");
}

TEST_CASE("the leader is restarted when those that stay can elect another one") {
    EnsembleInput input = settled(fresh(3), 1);
    input.ensemble.spec.config["tickTime"] = "1900";
    reported(input, 2).linked = {1};
    reported(input, 3).linked = {1};
    REQUIRE(deleted_pods(plan_ensemble(input)) == std::vector<std::string>{pod_of(2)});
    for (const resources::Node& node : wanted_members(input)) {
        if (node.id != 1) {
            pod(input, node.id).settings_hash = node.settings_hash();
        }
    }
    const EnsemblePlan plan = plan_ensemble(input);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(plan.status.rollout.waiting_for == "member 2 to be connected with zoo-coordinator-3");
    reported(input, 2).linked = {1, 3};
    reported(input, 3).linked = {1, 2};
    REQUIRE(deleted_pods(plan_ensemble(input)) == std::vector<std::string>{pod_of(1)});
}

TEST_CASE("a requested restart of the leader also waits until the others can elect one") {
    EnsembleInput input = settled(fresh(3), 1);
    input.ensemble.spec.rollout.strategy = "OnDelete";
    input.ensemble.spec.config["tickTime"] = "1900";
    pod(input, 1).is_restart_requested = true;
    reported(input, 2).linked = {1};
    reported(input, 3).linked = {1};
    REQUIRE(deleted_pods(plan_ensemble(input)).empty());
    reported(input, 2).linked = {1, 3};
    reported(input, 3).linked = {1, 2};
    REQUIRE(deleted_pods(plan_ensemble(input)) == std::vector<std::string>{pod_of(1)});
}

TEST_CASE("a roll waits for a leader that answers") {
    EnsembleInput input = settled(fresh(3), 1);
    input.ensemble.spec.config["tickTime"] = "1900";
    input.reports.clear();
    const EnsemblePlan plan = plan_ensemble(input);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(plan.status.rollout.waiting_for == "a leader that answers on its admin port");
}

TEST_CASE("a lost member is replaced only while a quorum goes on without it") {
    EnsembleInput input = settled(fresh(3), 1);
    input.ensemble.spec.lost_nodes.after_s = 0;
    const auto pass = [&input] {
        EnsemblePlan plan = plan_ensemble(input);
        input.ensemble.status = plan.status;
        input.nodes[2].status = plan.nodes.at(2).second;
        return plan;
    };
    pass();
    const bool is_stranded = GENERATE(true, false);
    pod(input, 3).ready = false;
    (is_stranded ? pod(input, 3).is_stranded : pod(input, 3).is_machine_silent) = true;
    input.reports.pop_back();
    pass();
    REQUIRE(contains(told(pass(), "Ready").message, "the member still runs"));
    reported(input, 1).synced = {1, 2};
    reported(input, 1).leads = false;
    REQUIRE(contains(told(pass(), "Ready").message, "waits for a leader"));
    reported(input, 1).leads = true;
    if (is_stranded) {
        reported(input, 1).synced = {1};
        REQUIRE(contains(told(pass(), "Ready").message, "a majority of members to be synced"));
        reported(input, 1).synced = {1, 2};
        REQUIRE(deleted_pods(pass()).empty());
    }
    REQUIRE(deleted_pods(pass()) == std::vector{pod_of(3)});
    input.pods.pop_back();
    REQUIRE(contains(applied(pass(), "Pod").at(0), "zoo-coordinator-3-data-g1") == is_stranded);
    REQUIRE_FALSE(may_begin(input));
}

TEST_CASE("the budget allows no eviction until a member that is back is synced and connected") {
    EnsembleInput input = settled(fresh(3), 1);
    input.nodes[2].status.served_hash = pod(input, 3).settings_hash;
    const auto needs = [&input](const std::string& pods) {
        return contains(applied(plan_ensemble(input), "PodDisruptionBudget").at(0),
                        "\"minAvailable\":" + pods);
    };
    pod(input, 3).deleting = true;
    REQUIRE(needs("3"));
    pod(input, 3).deleting = false;
    reported(input, 1).synced.erase(3);
    REQUIRE(needs("3"));
    reported(input, 1).synced.insert(3);
    reported(input, 2).linked = std::set<std::int64_t>{1};
    REQUIRE(needs("3"));
    reported(input, 2).linked->insert(3);
    REQUIRE(needs("2"));
}

TEST_CASE("a lost pod and a lost disk are made again, beside members that stay") {
    EnsembleInput input = settled(fresh(3), 1);
    std::erase_if(input.pods, [](const PodView& one) { return one.node_id == 2; });
    input.known.claims.erase(pod_of(2) + "-data");
    const EnsemblePlan plan = plan_ensemble(input);
    const std::vector<std::string> pods = applied(plan, "Pod");
    REQUIRE(pods.size() == 1);
    REQUIRE(contains(pods[0], "\"name\":\"zoo-coordinator-2\""));
    REQUIRE(applied(plan, "PersistentVolumeClaim").size() == 3);
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(told(plan, "Ready").reason == "Creating");
}

TEST_CASE("members that keep their image keep their settings, and their pods") {
    EnsembleInput input = settled(fresh(1), 1);
    const std::string text = wanted_members(input).front().files.at("zoo.cfg");
    REQUIRE(contains(text, "reconfigDir=/var/lib/millrace/members/ns.zoo\n"));
    input.environment.default_image = "a-newer-one";
    REQUIRE(wanted_members(input).front().files.at("zoo.cfg") == text);
    input.known.stored_settings.clear();  // as of members that never had a list
    const resources::Node node = wanted_members(input).front();
    REQUIRE_FALSE(contains(node.files.at("zoo.cfg"), "reconfigDir"));
    REQUIRE_FALSE(contains(node.files.at("zoo.cfg"), "superDigest"));
}

TEST_CASE("settings that are refused at first fix no number of members") {
    EnsembleInput input = fresh(3);
    input.known.refused_settings[""] = "tickTime: no";
    const EnsemblePlan plan = plan_ensemble(input);
    REQUIRE(applied(plan, "Pod").empty());
    REQUIRE(told(plan, "Ready").reason == "ConfigRefused");
    REQUIRE(plan.status.member_ids.empty());
}

TEST_CASE("clients inside the cluster are given every member") {
    const EnsembleInput input = settled(fresh(3), 1);
    REQUIRE(connect_string(input.ensemble) ==
            "zoo-coordinator-1.zoo-coordinators.ns.svc:2181,"
            "zoo-coordinator-2.zoo-coordinators.ns.svc:2181,"
            "zoo-coordinator-3.zoo-coordinators.ns.svc:2181");
    REQUIRE(input.ensemble.status.client_endpoint == "zoo-client.ns.svc:2181");
}

}  // namespace millrace::kube_operator::reconcile::ensemble_test
