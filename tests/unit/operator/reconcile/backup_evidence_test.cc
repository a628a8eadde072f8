// What a KafkaCluster concludes from its brokers' reports of the backup, the bucket and the logs.
#include <catch2/catch.hpp>
#include <utility>

#include "operator/reconcile/cluster/bucket_choice.h"
#include "operator/reconcile/model/conditions.h"
#include "tests/unit/operator/reconcile/backup.h"

namespace millrace::kube_operator::reconcile::backup_evidence_test {

using namespace backup_fixture;

namespace {

// The stop has come as far as the request for the last cut.
ClusterInput stopping() {
    ClusterInput input = backed_up();
    input.backup->knows_plans = true;
    input.cluster.spec.stopped = true;
    for (int step = 0; step < 3; ++step) {
        const ClusterPlan plan = pass(input);
        REQUIRE(cluster_fixture::deleted_pods(plan).empty());
        REQUIRE((plan.requests.backup_action == kafka::BackupAction::seal) == (step == 2));
    }
    return input;
}

}  // namespace

TEST_CASE("brokers stop after the last cut, or the stop says why there is none") {
    ClusterInput input = stopping();
    input.answers.backup_action = RestoreAnswer{.ticket = 5};
    pass(input);
    REQUIRE(pass(input).requests.backup_ticket == 5);
    std::string words = "may lack the records since " + to_iso8601({kStart});
    SECTION("it is taken") {
        input.answers.backup_action = RestoreAnswer{.whole_cut = 8};
        words = "cut 8 of the backup has all records";
    }
    SECTION("the bucket does not answer") {
        input.answers.backup_action = RestoreAnswer{.refusal = "timed out"};
    }
    SECTION("the image is older") {
        input.backup->knows_plans = false;
    }
    SECTION("no controller answers") {
        input.backup.reset();
        input.environment.now.millis += 60'000;
    }
    REQUIRE(tells(pass(input), "LastCutFailed") == words.starts_with("may"));
    REQUIRE(cluster_fixture::deleted_pods(pass(input)).size() == 1);
    input.pods.clear();
    pass(input, 3'600'000);
    REQUIRE(told(input, "Stopped").message.contains(words));
}

TEST_CASE("a seal is renewed during a long stop, and lifted when the stop is withdrawn") {
    ClusterInput input = stopping();
    input.answers.backup_action = RestoreAnswer{.whole_cut = 8};
    pass(input);
    REQUIRE(!pass(input).requests.backup_action);
    REQUIRE(pass(input, 300'000).requests.backup_action == kafka::BackupAction::seal);
    ClusterInput lapsed = input;
    REQUIRE(pass(lapsed, 300'000).status.backup.seal.outcome.empty());
    input.cluster.spec.stopped = false;
    REQUIRE(pass(input).requests.backup_action == kafka::BackupAction::unseal);
    input.answers.backup_action.emplace();
    pass(input);
    REQUIRE(!pass(input).requests.backup_action);
}

TEST_CASE("a cluster is backed up only while the controller finds its backup restorable") {
    ClusterInput input = backed_up();
    BackupView& view = *input.backup;
    view.check_period_ms = 100'000;
    pass(input);
    REQUIRE(told(input, kBackedUp).reason == "BackupStarting");
    view.verified_at = view.restorable_until = WallTime{kStart};
    view.restorable_from = WallTime{1};
    REQUIRE(pass(input).status.backup.restorable_from == "1970-01-01T00:00:01Z");
    REQUIRE(told(input, kBackedUp).status == "True");
    view.problem = "an object is missing";
    view.is_unrestorable = true;
    view.restorable_from = view.restorable_until = std::nullopt;
    REQUIRE(tells(pass(input), "BackupUnverified"));
    REQUIRE(input.cluster.status.backup.restorable_from.empty());
}

TEST_CASE("the bucket learns each time after the last cut that the status names") {
    ClusterInput input = backed_up();
    input.backup->knows_plans = true;
    input.backup->complete_until->millis += 50'000;
    REQUIRE(!pass(input, 50'000).requests.backup_action);
    REQUIRE(pass(input, 10'000).requests.backup_action == kafka::BackupAction::attest);
    REQUIRE(!pass(input).requests.backup_action);
}

TEST_CASE("a new key is a warning for as long as cuts with the former one are kept") {
    ClusterInput input = backed_up();
    input.cluster.spec.backup.retention_days = 1;
    input.backup_key.changed_at = input.environment.now;
    REQUIRE(tells(pass(input), "BackupKeyChanged"));
    REQUIRE(input.cluster.status.backup.key_changed_at == to_iso8601({kStart}));
    pass(input, 86'400'000);
    REQUIRE(told(input, "BackupWarning").type.empty());
}

TEST_CASE("a bucket is left without a confirmation only if it is known to be unwritten") {
    ClusterInput input = backed_up();
    input.cluster.spec.bucket.url = "file:///other";
    input.backup->is_unwritten = true;
    for (BrokerReport& report : input.reports) {
        report.features->levels.set(kafka::Feature::tier, 1);
        report.bucket_problem = "no such bucket";
        report.has_tiered_nothing = true;
    }
    ClusterInput moved = input;
    pass(moved);
    moved.backup->is_unwritten = false;
    REQUIRE(choose_bucket(moved).in_effect.url == "file:///other");
    SECTION("it has cuts") {
        input.backup->is_unwritten = false;
    }
    SECTION("it has segments") {
        input.reports[2].has_tiered_nothing = false;
    }
    SECTION("it works") {
        input.reports[0].bucket_problem.clear();
    }
    SECTION("the controller is silent") {
        input.backup.reset();
    }
    REQUIRE(choose_bucket(input).refusal.value().reason == "BucketInUse");
}

TEST_CASE("a trouble of logs or of the bucket is a condition until its broker denies it") {
    const auto [report, type, reason] = GENERATE(table<BrokerReport, std::string, std::string>({
        {{.broker_id = 2, .damaged_segments = 1}, "RecordsWarning", "SegmentsDamaged"},
        {{.broker_id = 2, .logs_set_aside = 1}, "RecordsWarning", "RecordsSetAside"},
        {{.broker_id = 2, .awaiting_replicas = 1}, "RecordsWarning", "AwaitingReplicas"},
        {{.broker_id = 2, .bucket_problem = "gone"}, "BucketWarning", "BucketFailing"},
        {{.broker_id = 2, .bucket_warnings = "locks"}, "BucketWarning", "BucketRules"},
        {{.broker_id = 2, .tier_problem = "t-0: gone"}, "BucketWarning", "TieringFailing"},
        {{.broker_id = 2, .expiry_hold = "the clock"}, "ExpiryWarning", "ExpiryHeld"},
    }));
    ClusterInput input = backed_up();
    const BrokerReport healthy = std::exchange(input.reports[2], report);
    REQUIRE(tells(pass(input), reason));
    REQUIRE(told(input, "Ready").message.contains(type));
    input.reports.pop_back();
    pass(input);
    REQUIRE(told(input, type).reason == reason);
    input.reports.push_back(healthy);
    pass(input);
    REQUIRE(told(input, type).type.empty());
}

}  // namespace millrace::kube_operator::reconcile::backup_evidence_test
