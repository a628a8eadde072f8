// spec.backup and spec.restoreFrom of a CoordinatorEnsemble.
#include <catch2/catch.hpp>

#include "operator/reconcile/cluster/ensemble_restore.h"
#include "tests/unit/operator/reconcile/ensemble.h"

namespace millrace::kube_operator::reconcile::ensemble_backup_test {
namespace {

using ensemble_fixture::applied;
using ensemble_fixture::told;

EnsembleInput with_backup() {
    EnsembleInput input = ensemble_fixture::fresh(3);
    input.ensemble.metadata.uid = "0123456789ab";
    input.ensemble.spec.bucket = {.url = "file:///bucket"};
    input.ensemble.spec.backup.key.secret = "key";
    input.backup_key.version = "v1";
    return input;
}

EnsemblePlan pass(EnsembleInput& input) {
    screen_restore(input);
    const EnsemblePlan plan = plan_ensemble(input);
    input.ensemble.status = plan.status;
    input.is_restore_new = false;
    return plan;
}

// The members run with the backup to start from, and none serves yet.
EnsembleInput restoring() {
    EnsembleInput input = with_backup();
    input.ensemble.spec.restore_from = {.source = "old", .time = "2026-01-01T00:00:00Z"};
    REQUIRE(applied(pass(input), "Pod").empty());
    REQUIRE(applied(pass(input), "Pod").size() == 3);
    ensemble_fixture::serve(input, 1, {1, 2, 3});
    input.reports.clear();
    for (PodView& pod : input.pods) {
        pod.ready = false;
    }
    return input;
}

std::string defaults_of(const EnsembleInput& input) {
    return wanted_members(input).at(0).variables.at("ZOO_CFG_EXTRA");
}

}  // namespace

TEST_CASE("members get the bucket, a name for their backup and its key in a file") {
    EnsembleInput input = with_backup();
    const resources::Node member = wanted_members(input).at(0);
    REQUIRE(member.files.at("zoo.cfg").contains(
        "millrace.backup.enable=true\nmillrace.backup.name=ns.zoo.01234567\n"
        "millrace.backup.secret.file=/etc/millrace-bucket/backup-key\n"
        "millrace.bucket.url=file:///bucket\n"));
    REQUIRE(!member.files.at("zoo.cfg").contains("remote.log"));
    REQUIRE(resources::pod(member).contains("zoo-coordinator-bucket-access"));
    REQUIRE(pass(input).status.backup.name == "ns.zoo.01234567");

    input.backup = BackupView{.is_enabled = true, .complete_until = input.environment.now};
    REQUIRE(told(pass(input), "BackedUp").status == "True");
    input.backup_key = {.problem = "there is no Secret key"};
    REQUIRE(member_backup_fault(input) == "there is no Secret key");
}

TEST_CASE("members forget the backup to start from once one has served, without a restart") {
    EnsembleInput input = restoring();
    REQUIRE(defaults_of(input).ends_with(
        " millrace.restore.from=old millrace.restore.time=2026-01-01T00:00:00Z"));
    input.pods[0].ready = true;
    input.backup = BackupView{
        .restore = RestoreView{.state = kafka::restore_state_of("done"), .time = WallTime{0}}};
    REQUIRE(pass(input).status.restore.phase == api::RestorePhase::completed);
    REQUIRE(input.ensemble.status.restore.time == "1970-01-01T00:00:00Z");
    REQUIRE(!defaults_of(input).contains("restore.from"));
    REQUIRE(api::find_condition(input.ensemble.status.conditions, "RestoreIgnored") == nullptr);
    input.ensemble.spec.restore_from = {};
    REQUIRE(wanted_members(input).at(0).settings_hash() == input.pods[0].settings_hash);
}

TEST_CASE("a member's refusal to restore is shown until a corrected spec restarts the members") {
    EnsembleInput input = restoring();
    input.backup = BackupView{.restore = RestoreView{.state = kafka::restore_state_of("failed"),
                                                     .problem = "no snapshot"}};
    REQUIRE(told(pass(input), "Ready").reason == "RestoreFailed");
    input.backup->restore = RestoreView{.state = kafka::restore_state_of("copying")};
    REQUIRE(told(pass(input), "Ready").message == "no snapshot");
    input.ensemble.spec.restore_from.source = "older";
    const EnsemblePlan plan = pass(input);
    REQUIRE(plan.status.restore.phase == api::RestorePhase::pending);
    REQUIRE(ensemble_fixture::deleted_pods(plan).size() == 1);
}

TEST_CASE("an image that starts empty in place of a restore is not called restored") {
    EnsembleInput input = restoring();
    input.pods[0].ready = true;
    REQUIRE(pass(input).status.restore.phase == api::RestorePhase::pending);
    input.backup = BackupView{.is_supported = false};
    REQUIRE(pass(input).status.restore.problem.contains("has started empty"));
}

TEST_CASE("restoreFrom does nothing to an ensemble that has served") {
    EnsembleInput input = ensemble_fixture::settled(with_backup(), 1);
    input.ensemble.spec.restore_from.source = "old";
    SECTION("it runs") {}
    SECTION("it is created again on its claims") {
        input.ensemble.status = {};
        input.pods.clear();
    }
    REQUIRE(pass(input).status.restore.phase == api::RestorePhase::ignored);
    REQUIRE(told(pass(input), "RestoreIgnored").status == "True");
    REQUIRE(ensemble_fixture::deleted_pods(pass(input)).empty());
    REQUIRE(!defaults_of(input).contains("restore.from"));
}

}  // namespace millrace::kube_operator::reconcile::ensemble_backup_test
