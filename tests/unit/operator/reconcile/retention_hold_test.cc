#include "operator/reconcile/cluster/retention_hold.h"

#include "tests/unit/operator/reconcile/cluster.h"

namespace millrace::kube_operator::reconcile::retention_hold_test {
namespace {

using namespace cluster_fixture;
using Value = std::optional<std::string>;

constexpr const char* kClaim = "demo-brokers-0-data";

// One pass whose statuses and marks are stored.
ClusterPlan pass(ClusterInput& input) {
    const ClusterPlan plan = plan_cluster(input);
    input.cluster.status = plan.status;
    input.cluster.metadata.resource_version += "1";
    for (const Action& action : plan.actions) {
        if (const auto* patch = std::get_if<PatchMetadata>(&action)) {
            for (const auto& [key, value] : patch->annotations) {
                input.known.claims.at(patch->name).marks[key] = value;
            }
        }
    }
    return plan;
}

bool writes_hold_to_file(const ClusterPlan& plan) {
    return std::ranges::any_of(plan.actions, [](const Action& action) {
        const auto* apply = std::get_if<ApplyObject>(&action);
        return apply != nullptr && apply->json.contains("millrace.retention.hold=true");
    });
}

const api::Condition& held(const ClusterInput& input) {
    const api::Condition* found =
        api::find_condition(input.cluster.status.conditions, kRetentionHeld);
    REQUIRE(found != nullptr);
    return *found;
}

// All brokers have these values, and report what follows from them.
void set_layers(ClusterInput& input, const Value& file, const Value& for_all,
                const Value& own = {}) {
    const bool holds = own.value_or(for_all.value_or(file.value_or("false"))) == "true";
    for (BrokerReport& report : input.reports) {
        input.settings[report.broker_id][kRetentionHoldKey] = {
            .type = SettingType::boolean, .own = own, .for_all = for_all, .file = file};
        report.held = holds ? std::optional(HeldBytes()) : std::nullopt;
    }
}

void confirm(ClusterInput& input) {
    input.cluster.metadata.annotations["millrace.dev/confirm-retention"] =
        input.cluster.status.retention_hold.id;
}

ClusterInput with_claim(ClusterInput input) {
    input.cluster.metadata.uid = "k1";
    input.known.claims[kClaim] = {.pool = "brokers", .size = "1Gi", .uid = "c1"};
    return input;
}

// A cluster that this resource has created and that serves.
ClusterInput living() {
    ClusterInput input = with_claim(settled(fresh(2), 0));
    input.cluster.status.used_ids = {0, 1};
    input.known.claims[kClaim].marks = {{"millrace.dev/chroot", "/default-demo"}};
    set_layers(input, {}, {});
    return input;
}

// Brokers that were started with the hold, on the claim of an earlier resource.
ClusterInput restored() {
    ClusterInput input = living();
    input.known.claims[kClaim].marks["millrace.dev/known-to"] = "k0/c1";
    set_layers(input, "true", "true");
    pass(input);
    pass(input);
    return input;
}

}  // namespace

TEST_CASE("brokers on data that the resource has not seen are held from their first start") {
    ClusterInput input = with_claim(fresh(1));
    ClaimView& claim = input.known.claims[kClaim];
    std::string cause = "Restore";
    SECTION("a take-over") {
        claim.taken_over_at = "2026-01-01T00:00:00Z";
        input.known.take_over.free_claims = {kClaim};
        cause = "TakeOver";
    }
    SECTION("the claim of an earlier resource") {
        claim.marks["millrace.dev/known-to"] = "k0/c1";
    }
    SECTION("a copy of the claim under the same resource") {
        claim.marks["millrace.dev/known-to"] = "k1/c0";
        input.cluster.status.used_ids = {0};
    }
    SECTION("a claim that a person has marked") {
        claim.marks["millrace.dev/known-to"] = "restored";
        input.cluster.status.used_ids = {0};
    }
    SECTION("a claim of an earlier release") {
        claim.marks.clear();
    }
    SECTION("a claim that is yet to be created from a snapshot") {
        input.known.claims.clear();
        input.pools[0].spec.storage.claim.snapshot_name = "nightly";
    }
    const ClusterPlan plan = pass(input);
    REQUIRE(writes_hold_to_file(plan));
    REQUIRE(plan.held_starts == NodeIds{0});
    REQUIRE(plan.status.retention_hold.cause == cause);
    REQUIRE(held(input).message.ends_with("confirm-retention=" + plan.status.retention_hold.id));
    // The claim keeps its evidence until the status with the hold is stored.
    REQUIRE(std::ranges::none_of(plan.actions, [](const Action& action) {
        return std::holds_alternative<PatchMetadata>(action);
    }));
    pass(input);
    REQUIRE(pass(input).status.retention_hold.id == plan.status.retention_hold.id);
}

TEST_CASE("neither a new cluster nor an upgrade of the operator begins a hold") {
    ClusterInput input = living();
    SECTION("a new cluster whose first status was lost") {
        input.cluster.status = {};
        input.known.claims[kClaim].marks.clear();
        input.nodes[0].status = input.nodes[1].status = {};
    }
    SECTION("taken over under an earlier release") {
        input.known.claims[kClaim].taken_over_at = "2026-01-01T00:00:00Z";
    }
    SECTION("restored from a snapshot under an earlier release") {
        input.known.claims[kClaim].given.snapshot_name = "nightly";
    }
    const ClusterPlan plan = pass(input);
    REQUIRE(plan.status.retention_hold.id.empty());
    REQUIRE_FALSE(writes_hold_to_file(plan));
    REQUIRE(plan.requests.defaults.empty());
    REQUIRE(input.known.claims[kClaim].marks.at("millrace.dev/known-to") == "k1/c1");
}

TEST_CASE("unknown bytes are not zero, and a partial sum says so") {
    ClusterInput input = restored();
    const api::RetentionHoldStatus& hold = input.cluster.status.retention_hold;
    REQUIRE((!hold.retention_bytes && !hold.compaction_bytes));
    REQUIRE(held(input).message.contains("not known yet"));
    input.reports[0].held = {100, 0};
    pass(input);
    REQUIRE((hold.retention_bytes == 100 && hold.is_partial));
    REQUIRE(held(input).message.contains("delete at least 100 bytes"));
    input.reports[1].held = {20, 3};
    pass(input);
    REQUIRE((hold.retention_bytes == 120 && hold.compaction_bytes == 3 && !hold.is_partial));
}

TEST_CASE("a confirmation ends its hold without a restart, and no later one") {
    ClusterInput input = restored();
    confirm(input);
    ClusterPlan plan = pass(input);
    REQUIRE(plan.requests.defaults == SettingsChange{{kRetentionHoldKey, "false"}});
    REQUIRE(held(input).reason == "Releasing");
    REQUIRE((!writes_hold_to_file(plan) && deleted_pods(plan).empty()));
    set_layers(input, "true", "false");
    REQUIRE(pass(input).status.retention_hold.id.empty());
    REQUIRE(pass(input).requests.defaults.empty());

    SECTION("the default is removed when no broker needs it") {
        set_layers(input, {}, "false");
        REQUIRE(pass(input).requests.defaults == SettingsChange{{kRetentionHoldKey, {}}});
        input.settings.erase(1);
        REQUIRE(pass(input).requests.defaults.empty());
    }
    SECTION("the brokers begin another hold") {
        set_layers(input, "true", "true");
        pass(input);
        REQUIRE(pass(input).requests.defaults.empty());
        REQUIRE(held(input).reason == "AwaitingConfirmation");
    }
    SECTION("the claim is restored again") {
        input.known.claims[kClaim].uid = "c2";
        pass(input);
        REQUIRE(writes_hold_to_file(pass(input)));
    }
}

TEST_CASE("a confirmation that has not taken effect does not cover a later restore") {
    ClusterInput input = restored();
    const std::string first = input.cluster.status.retention_hold.id;
    confirm(input);
    input.reports.clear();
    pass(input);
    REQUIRE(held(input).reason == "Releasing");
    input.known.claims[kClaim].uid = "c2";
    REQUIRE(writes_hold_to_file(pass(input)));
    REQUIRE(input.cluster.status.retention_hold.id != first);
    REQUIRE(input.known.claims[kClaim].marks.at("millrace.dev/known-to") == "k1/c1");
}

TEST_CASE("deleting the default does not bring a confirmed hold back") {
    ClusterInput input = living();
    if (GENERATE(true, false)) {
        set_layers(input, "true", "true");
        REQUIRE(pass(input).requests.defaults.empty());
    }
    set_layers(input, "true", {});
    REQUIRE(pass(input).requests.defaults == SettingsChange{{kRetentionHoldKey, "false"}});
    set_layers(input, "true", "false");
    REQUIRE(pass(input).status.retention_hold.id.empty());
}

TEST_CASE("no held broker starts while a stored override may switch the hold off") {
    ClusterInput input = restored();
    input.pods.clear();
    input.reports.clear();
    const auto started = [](const ClusterPlan& plan) {
        return std::ranges::count_if(plan.actions, [](const Action& action) {
            const auto* apply = std::get_if<ApplyObject>(&action);
            return apply != nullptr && apply->json.contains(R"("kind":"Pod")");
        });
    };
    ClusterPlan plan = pass(input);
    REQUIRE(started(plan) == 2);
    defer_held_starts(input, "the coordinators do not answer", plan);
    REQUIRE((started(plan) == 0 && writes_hold_to_file(plan)));
    input.cluster.status = plan.status;
    REQUIRE(held(input).message.contains("but the coordinators do not answer"));
    confirm(input);
    plan = pass(input);
    REQUIRE((started(plan) == 2 && plan.held_starts.empty()));
}

TEST_CASE("an override that switches the hold off is undone and announced") {
    ClusterInput input = restored();
    SECTION("of the cluster") {
        set_layers(input, "true", "false");
        REQUIRE(pass(input).requests.defaults == SettingsChange{{kRetentionHoldKey, "true"}});
    }
    SECTION("of brokers") {
        set_layers(input, "true", "true", "false");
        REQUIRE(pass(input).requests.hold_resets == NodeIds{0, 1});
    }
    REQUIRE(std::ranges::count(reasons(pass(input)), "RetentionHoldRestored") > 0);
    REQUIRE(held(input).reason == "AwaitingConfirmation");
}

TEST_CASE("a hold that the brokers have set is shown, and ends on either side") {
    ClusterInput input = living();
    set_layers(input, {}, "true");
    const ClusterPlan plan = pass(input);
    REQUIRE(plan.status.retention_hold.cause == "Brokers");
    REQUIRE((plan.requests.defaults.empty() && !writes_hold_to_file(plan)));
    if (GENERATE(true, false)) {
        confirm(input);
        REQUIRE(pass(input).requests.defaults == SettingsChange{{kRetentionHoldKey, {}}});
    }
    set_layers(input, {}, {});
    REQUIRE(pass(input).status.retention_hold.id.empty());
}

TEST_CASE("brokers of an earlier image are not said to be held") {
    ClusterInput input = restored();
    set_layers(input, {}, {});
    input.settings = {{0, {}}, {1, {}}};
    REQUIRE(pass(input).requests.defaults.empty());
    REQUIRE((held(input).status == "False" && held(input).reason == "HoldUnsupported"));
    confirm(input);
    REQUIRE(pass(input).status.retention_hold.id.empty());
}

}  // namespace millrace::kube_operator::reconcile::retention_hold_test
