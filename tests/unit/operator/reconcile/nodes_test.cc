// What ensembles and clusters share: how nodes are built, replaced and rolled.
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile::nodes_test {
namespace {

// Three brokers that serve with old settings, while new ones are wanted.
struct Roll {
    std::vector<resources::Node> nodes;
    std::vector<PodView> pods;
    std::vector<api::ClusterNode> records;
    NodeKnowledge known;
    api::Rollout rollout{"Auto", 600};
    api::RolloutStatus before;
    std::string blocked_by;
    WallTime now;

    Roll() {
        for (const std::int64_t id : {1, 2, 3}) {
            nodes.push_back({.id = id, .cluster = "demo", .pool = "main", .image = "next"});
            pods.push_back({.name = nodes.back().name(),
                            .uid = "uid",
                            .node_id = id,
                            .phase = "Running",
                            .ready = true,
                            .settings_hash = "old"});
            records.emplace_back().metadata.name = nodes.back().name();
            records.back().status.served_hash = "old";
        }
    }
    PodView& pod(std::int64_t id) { return *std::ranges::find(pods, id, &PodView::node_id); }
    // The pod was made anew, with the wanted settings.
    void renew(std::int64_t id, bool ready, const std::string& waiting_reason = "") {
        pod(id).settings_hash = nodes.front().settings_hash();
        pod(id).deleting = false;
        pod(id).ready = ready;
        pod(id).waiting_reason = waiting_reason;
    }
    // Ids of the nodes that are restarted now; their pods go away.
    std::vector<std::int64_t> step() {
        const RollDecision decision = decide_roll({.nodes = nodes,
                                                   .pods = &pods,
                                                   .records = &records,
                                                   .known = &known,
                                                   .last_id = std::nullopt,
                                                   .blocked_by = blocked_by,
                                                   .rollout = &rollout,
                                                   .before = &before,
                                                   .now = now});
        before = decision.status;
        std::vector<std::int64_t> restarted;
        for (const Action& action : decision.actions) {
            if (const auto* remove = std::get_if<DeletePod>(&action)) {
                PodView& gone = *std::ranges::find(pods, remove->name, &PodView::name);
                gone.deleting = true;
                // It goes only if the API would take the next one.
                REQUIRE(remove->next.find("\"image\":\"next\"") != std::string::npos);
                restarted.push_back(gone.node_id);
            }
        }
        return restarted;
    }
};

using Ids = std::vector<std::int64_t>;

}  // namespace

TEST_CASE("a node that is stuck with the wanted settings ends the roll") {
    Roll roll;
    REQUIRE(roll.step() == Ids{1});
    roll.renew(1, false, "ImagePullBackOff");
    // The leader is gone for a moment: the others serve nothing, and come back by themselves.
    roll.pod(2).ready = roll.pod(3).ready = false;
    REQUIRE(roll.step().empty());
    REQUIRE(roll.before.waiting_for == "demo-main-1: ImagePullBackOff");
    // Neither are stuck ones given settings that are stuck elsewhere.
    roll.pod(2).waiting_reason = "CrashLoopBackOff";
    REQUIRE(roll.step().empty());
}

TEST_CASE("a node that is not ready is not restarted: it may be recovering its data") {
    Roll roll;
    roll.pod(2).ready = false;
    REQUIRE(roll.step().empty());
    REQUIRE(roll.before.waiting_for == "demo-main-2 is starting");
    roll.pod(2).ready = true;
    REQUIRE(roll.step() == Ids{1});
}

TEST_CASE("nodes that cannot serve as they are get mended settings one after the other") {
    Roll roll;
    roll.blocked_by = "no broker answers on its admin port";
    const bool never_served = GENERATE(false, true);
    for (PodView& pod : roll.pods) {
        pod.ready = false;
        pod.waiting_reason = never_served ? "" : "CrashLoopBackOff";
    }
    for (api::ClusterNode& record : roll.records) {
        record.status.served_hash = never_served ? "" : "old";
    }
    for (const std::int64_t id : {1, 2, 3}) {
        REQUIRE(roll.step() == Ids{id});
        REQUIRE(roll.step().empty());
        roll.renew(id, false);
        roll.pod(id).phase = "Pending";
        REQUIRE(roll.step().empty());
        // It runs, and may need the others before it can serve.
        roll.pod(id).phase = "Running";
    }
}

TEST_CASE(
    "a restart that is refused each time is no progress, and the roll says what it waits for") {
    Roll roll;
    for (int pass = 0; pass <= 61; ++pass) {
        REQUIRE(roll.before.phase != "Stalled");
        roll.now.millis = 1'767'312'000'000 + pass * 10'000;
        REQUIRE(roll.step() == Ids{1});
        roll.pod(1).deleting = false;
    }
    REQUIRE(roll.before.phase == "Stalled");
    REQUIRE(roll.before.waiting_for == "demo-main-1 to stop");
    roll.renew(1, true);
    REQUIRE(roll.step() == Ids{2});
    REQUIRE(roll.before.phase == "Rolling");
}

TEST_CASE("a pod whose init containers run is starting, not stuck") {
    REQUIRE(trouble({.name = "p", .waiting_reason = "PodInitializing"}) == "p is starting");
    REQUIRE(trouble({.name = "p", .waiting_reason = "ErrImagePull"}) == "p: ErrImagePull");
}

TEST_CASE("a claim is marked before it grows: its class may not allow that") {
    resources::Node node{.id = 1, .cluster = "demo", .pool = "main"};
    node.storage.size = "2Gi";
    node.data_since = "2026-01-02T00:00:00Z";
    node.data_members = "1,2,3";
    NodeKnowledge known;
    ClaimView& claim = known.claims[resources::claim_name(node)];
    claim.size = "1Gi";
    const auto wanted = [&] {
        const std::vector<Action> actions = update_claims({node}, known);
        return std::get<ApplyObject>(actions.at(0)).json;
    };
    REQUIRE(wanted().find(node.data_since) != std::string::npos);
    REQUIRE(wanted().find("\"1Gi\"") != std::string::npos);
    claim.data_since = node.data_since;
    claim.members = node.data_members;
    REQUIRE(wanted().find(node.data_since) != std::string::npos);
    REQUIRE(wanted().find("\"2Gi\"") != std::string::npos);
}

TEST_CASE("a node whose file system waits for another pod is restarted once") {
    Roll roll;
    for (const resources::Node& node : roll.nodes) {
        roll.renew(node.id, true);
        roll.known.claims[resources::claim_name(node)].node_id = node.id;
    }
    constexpr std::int64_t kGrown = 1'767'312'000'000;
    roll.known.claims.at("demo-main-2-data").resized_at = WallTime{kGrown};
    roll.now.millis = kGrown + 60'000;
    REQUIRE(roll.step().empty());  // it may grow by itself
    roll.now.millis = kGrown + 600'000;
    // A full disk may be what ends it each time.
    const bool is_stuck = GENERATE(false, true);
    roll.pod(2).ready = !is_stuck;
    roll.pod(2).waiting_reason = is_stuck ? "CrashLoopBackOff" : "";
    REQUIRE(roll.step() == Ids{2});
    REQUIRE(roll.before.reason == "disks have grown");
    roll.renew(2, true);
    roll.pod(2).created = roll.now;
    REQUIRE(roll.step().empty());
    REQUIRE(roll.before.phase == "Idle");
}

TEST_CASE("a roll is stalled when the next pods end as soon as they are made") {
    Roll roll;
    constexpr std::int64_t kStart = 1'767'312'000'000;
    roll.now.millis = kStart;
    REQUIRE(roll.step() == Ids{1});
    roll.records[0].status = node_status(&roll.records[0], nullptr, "", roll.now);
    for (int made = 1; made <= 4; ++made) {
        REQUIRE(roll.before.phase != "Stalled");
        roll.now.millis = kStart + made * 300'000;
        roll.renew(1, false, "Evicted");
        roll.pod(1).phase = "Failed";
        roll.pod(1).created = roll.now;
        REQUIRE(roll.step().empty());
    }
    REQUIRE(roll.before.phase == "Stalled");
}

TEST_CASE("pods that end as soon as they are made are replaced after growing pauses") {
    const resources::Node node{.id = 1, .cluster = "demo", .pool = "main"};
    api::ClusterNode record;
    std::optional<PodView> pod;
    std::vector<std::int64_t> made;  // seconds
    for (std::int64_t second = 0; second < 600; ++second) {
        const WallTime now{1'767'312'000'000 + second * 1000};
        const PodView* present = pod ? &*pod : nullptr;
        bool is_deleted = false;
        for (const Action& action : build_node(node, present, &record, {}, now)) {
            is_deleted = is_deleted || std::holds_alternative<DeletePod>(action);
        }
        record.status = node_status(&record, present, "", now);
        if (!pod) {
            pod = PodView{.name = node.name(), .created = now, .phase = "Failed"};
            made.push_back(second);
        } else if (is_deleted) {
            pod.reset();
        }
    }
    REQUIRE(made.size() >= 6);
    REQUIRE(made.size() <= 10);
    REQUIRE(made[1] <= 12);
}

}  // namespace millrace::kube_operator::reconcile::nodes_test
