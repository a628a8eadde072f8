// spec.backup and spec.restoreFrom of a KafkaCluster.
#include <catch2/catch.hpp>

#include "operator/reconcile/cluster/bucket_choice.h"
#include "operator/reconcile/cluster/cluster_restore.h"
#include "operator/reconcile/cluster/empty_start.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/model/spec_check.h"
#include "operator/reconcile/topics/plan_link.h"
#include "operator/reconcile/topics/plan_topic.h"
#include "tests/unit/operator/reconcile/backup.h"

namespace millrace::kube_operator::reconcile::backup_test {

using namespace backup_fixture;

TEST_CASE("brokers get the settings of a backup, and its key only from a Secret") {
    ClusterInput input = with_backup();
    input.cluster.spec.backup.interval_s = 5;
    input.cluster.spec.backup.retention_days = 2;
    const resources::Node broker = brokers_of(input).at(0);
    REQUIRE(broker.files.at("server.properties")
                .contains("millrace.backup.enable=true\nmillrace.backup.interval.ms=5000\n"
                          "millrace.backup.retention.ms=172800000\n"));
    REQUIRE(resources::pod(broker).contains(
        R"("KAFKA_MILLRACE_BACKUP_SECRET","valueFrom":{"secretKeyRef":{"key":"backup-key")"));
    REQUIRE(!resources::pod(broker).contains("restore"));
    input.backup_key.version = "v2";
    REQUIRE(brokers_of(input).at(0).settings_hash() != broker.settings_hash());

    input.cluster.spec.config["millrace.backup.secret"] = "x";
    screen_specs(input);
    REQUIRE(input.known.refused_settings.at("brokers").contains("conflicts with spec.backup"));
}

TEST_CASE("without the Secret of the key, a new cluster waits and one that runs stays as it is") {
    ClusterInput input = with_backup();
    input.backup_key = {.problem = "there is no Secret key"};
    REQUIRE(count_applies(pass(input), "Pod") == 0);
    REQUIRE(told(input, "Ready").reason == "BackupKey");

    input = backed_up();
    input.backup_key.problem = "there is no Secret key";
    pass(input);
    REQUIRE(told(input, "Ready").status == "True");
    REQUIRE(input.cluster.status.rollout.phase == "Idle");
    REQUIRE(told(input, kBackedUp).message.contains("there is no Secret key; the nodes keep"));
}

TEST_CASE("the figures of a backup are written once a minute") {
    ClusterInput input = backed_up();
    REQUIRE(told(input, kBackedUp).status == "True");
    for (int cut = 8; cut <= 13; ++cut) {
        REQUIRE(input.cluster.status.backup.last_cut == 7);
        input.backup->last_cut = cut;
        input.backup->complete_until->millis += 10'000;
        pass(input, 10'000);
    }
    REQUIRE(input.cluster.status.backup.last_cut == 13);
    REQUIRE(input.cluster.status.backup.complete_until == to_iso8601({kStart + 60'000}));
}

TEST_CASE("a backup that is overdue names its cause, and a passing trouble is no news") {
    ClusterInput input = backed_up();
    std::string reason = "BackupTooOld";
    std::int64_t patience = 60'000;
    SECTION("a problem") {
        input.backup->problem = "the store is down";
        reason = "BackupFailing";
        patience = 40'000;
    }
    SECTION("missed partitions") {
        input.backup->missed_count = 2;
        reason = "PartitionsMissed";
        patience = 40'000;
    }
    SECTION("no known cause") {}
    SECTION("no controller") {
        input.backup.reset();
        patience = 120'000;
    }
    pass(input, patience);
    REQUIRE(told(input, kBackedUp).status == "True");
    REQUIRE(tells(pass(input, 1'000), reason));
    REQUIRE(told(input, kBackedUp).status == "False");
    REQUIRE(told(input, kBackedUp).message.contains(to_iso8601({kStart})));
    REQUIRE(told(input, "Ready").status == "True");
}

TEST_CASE("a conflict of two backups is shown at once") {
    ClusterInput input = backed_up();
    input.backup->has_conflict = true;
    REQUIRE(tells(pass(input), "BackupConflict"));
}

TEST_CASE("a backup that has ended leaves no status, unless tiered objects wait for its level") {
    ClusterInput input = backed_up();
    input.cluster.spec.backup = {};
    input.backup = BackupView();
    pass(input);
    REQUIRE(told(input, kBackedUp).type.empty());
    REQUIRE(!input.cluster.status.backup.last_cut);
    input.reports[0].features->levels.set(kafka::Feature::tier, 1);
    pass(input);
    REQUIRE(told(input, kBackedUp).reason == "BackupOff");
}

TEST_CASE("the bucket of a backup stays, but a restore may be given another one") {
    ClusterInput input = backed_up();
    input.cluster.spec.bucket.url = "file:///other";
    REQUIRE(choose_bucket(input).refusal->message.contains("millrace.backup.version=0"));
    input = closed();
    pass(input);
    input.cluster.spec.bucket.url = "file:///other";
    REQUIRE(!choose_bucket(input).refusal);
}

TEST_CASE("no broker of a cluster that is to be restored starts open") {
    ClusterInput input = with_backup();
    input.cluster.spec.restore_from.source = "old";
    REQUIRE(awaits_restore(input.cluster));
    ClusterInput good = input;
    REQUIRE(count_applies(pass(good), "Pod") == 3);
    REQUIRE(resources::pod(brokers_of(good).at(0)).contains("millrace.restore.expected=true"));

    std::string words;
    SECTION("no bucket") {
        input.cluster.spec.bucket = {};
        words = "needs spec.bucket";
    }
    SECTION("no key") {
        input.cluster.spec.backup = {};
        words = "set spec.restoreFrom.key";
    }
    SECTION("two keys") {
        input.cluster.spec.restore_from.key.secret = "other";
        words = "differs";
    }
    SECTION("no features") {
        input.cluster.spec.features = "None";
        words = "spec.features is None";
    }
    REQUIRE(count_applies(pass(input), "Pod") == 0);
    REQUIRE(told(input, "Ready").message.contains(words));
}

TEST_CASE("a restore is ordered once, when all brokers are up") {
    ClusterInput input = closed();
    input.pods[2].ready = false;
    REQUIRE(!pass(input).requests.restore);
    input.pods[2].ready = true;
    REQUIRE(pass(input).requests.restore->source == "old");
    REQUIRE(told(input, "Ready").reason == "RestorePending");
    input.answers.restore = RestoreAnswer{.id = 4};
    pass(input);
    REQUIRE(told(input, "Ready").reason == "RestoreChecking");
    input.backup.reset();
    REQUIRE(!pass(input).requests.restore);
    REQUIRE(input.cluster.status.restore.phase == api::RestorePhase::checking);
}

TEST_CASE("a restore shows its progress every five seconds, and ends with its report") {
    ClusterInput input = in_state("copying");
    RestoreView& restore = *input.backup->restore;
    restore.done_bytes = 600;
    restore.total_bytes = 1000;
    restore.millis_left = 11'500;
    REQUIRE(!pass(input, 4'000).status.restore.done_bytes);
    REQUIRE(tells(pass(input, 1'000), "RestoreProgress"));
    REQUIRE(told(input, "Ready").status == "False");
    REQUIRE(told(input, "Ready").message.contains("about 12 s left"));
    const std::string hash = brokers_of(input).at(0).settings_hash();

    restore.state = kafka::RestoreState::unconfirmed;
    restore.report = {"One transaction was aborted."};
    input.backup->is_closed = false;
    REQUIRE(tells(pass(input), "Restored"));
    REQUIRE(told(input, "Ready").status == "True");
    REQUIRE(input.cluster.status.restore.report == restore.report);
    REQUIRE(!tells(pass(input, 10'000), "Restored"));

    input.cluster.spec.restore_from = {};
    pass(input);
    REQUIRE(brokers_of(input).at(0).settings_hash() == hash);
    REQUIRE(!brokers_of(input).at(0).expects_restore);
}

TEST_CASE("a rollout waits for a restore, unless that waits for something itself") {
    ClusterInput input = in_state("copying");
    input.cluster.spec.image = "other";
    REQUIRE(cluster_fixture::deleted_pods(pass(input)).empty());
    REQUIRE(input.cluster.status.rollout.waiting_for == "the restore to end");
    input.backup->restore->problem = "the store refuses the region";
    pass(input, 5'000);
    REQUIRE(!cluster_fixture::deleted_pods(pass(input)).empty());
}

TEST_CASE("a refused order is repeated, but a failed restore only after a change") {
    ClusterInput input = closed();
    input.answers.restore = RestoreAnswer{.refusal = "no cut is that old"};
    REQUIRE(tells(pass(input), "RestoreFailed"));
    REQUIRE(!pass(input, 1'000).requests.restore);
    REQUIRE(pass(input, 20'000).requests.restore);
    REQUIRE(told(input, "Ready").message == "no cut is that old");

    input = in_state("failed");
    REQUIRE(!pass(input, 60'000).requests.restore);
    REQUIRE(awaits_restore(input.cluster));
    ++input.cluster.metadata.generation;
    REQUIRE(pass(input).requests.restore);
}

TEST_CASE("an order that takes long is followed by its ticket, unless the spec changes") {
    ClusterInput input = closed();
    input.answers.restore = RestoreAnswer{.ticket = 77};
    pass(input);
    REQUIRE(pass(input).requests.restore_ticket == 77);
    SECTION("the spec changes") {
        ++input.cluster.metadata.generation;
    }
    SECTION("the store does not answer") {
        input.answers.restore = RestoreAnswer{.refusal = "timed out", .is_passing = true};
        REQUIRE(pass(input).status.restore.problem == "timed out");
    }
    const ClusterPlan plan = pass(input);
    REQUIRE((plan.requests.restore && plan.requests.restore_ticket == 0));
    REQUIRE(plan.status.restore.phase == api::RestorePhase::pending);
}

TEST_CASE("brokers are restarted to open when a restore is given up") {
    ClusterInput input = in_state("failed");
    input.cluster.spec.restore_from = {};
    pass(input);
    REQUIRE(told(input, "Ready").status == "False");
    REQUIRE(pass(input).status.rollout.phase != "Idle");
    REQUIRE(!brokers_of(input).at(0).expects_restore);
}

TEST_CASE("restoreFrom does nothing to a cluster that has data") {
    ClusterInput input = backed_up();
    input.cluster.spec.restore_from = {.source = "old", .confirmed_for = "own"};
    SECTION("it runs") {}
    SECTION("it is created again on claims with a mark") {
        input.cluster.status = {};
        input.known.claims["demo-brokers-9-data"].marks[std::string(kAnnotationRestored)] = "true";
        screen_restore(input);
        REQUIRE(!awaits_restore(input.cluster));
    }
    SECTION("only its brokers know that") {
        input.cluster.status = {};
    }
    const ClusterPlan plan = pass(input);
    REQUIRE(tells(plan, "RestoreIgnored"));
    REQUIRE((!plan.requests.restore && !plan.requests.confirms_restore));
    REQUIRE(plan.status.rollout.phase == "Idle");
    REQUIRE(told(input, "Ready").status == "True");
    REQUIRE(is_stalled(input));
    input.cluster.spec.restore_from = {};
    REQUIRE(!is_stalled(input));
}

TEST_CASE("a cluster that was restored is not restored again when it has lost its metadata") {
    ClusterInput input = in_state("done");
    input.backup = BackupView{.is_closed = true};
    REQUIRE(!pass(input).requests.restore);
    REQUIRE(told(input, "Ready").status == "False");
}

TEST_CASE("only the confirmation of a restore ends its hold") {
    ClusterInput input = in_state("copying");
    input.cluster.spec.restore_from.confirmed_for = "own";
    for (BrokerReport& report : input.reports) {
        input.settings[report.broker_id][kRetentionHoldKey] = {.type = SettingType::boolean,
                                                               .for_all = "true"};
        report.held.emplace();
    }
    REQUIRE(!pass(input).requests.confirms_restore);
    REQUIRE(input.cluster.status.retention_hold.id.empty());

    input.cluster.spec.restore_from.confirmed_for = "of an earlier restore";
    input.backup->restore->state = kafka::RestoreState::unconfirmed;
    input.backup->is_closed = false;
    pass(input);
    REQUIRE(!pass(input).requests.confirms_restore);
    REQUIRE(told(input, "RetentionHeld").message.contains("spec.restoreFrom.confirmedFor to own"));
    SECTION("by the field") {
        input.cluster.spec.restore_from.confirmed_for = "own";
    }
    SECTION("by the annotation") {
        input.cluster.metadata.annotations["millrace.dev/confirm-retention"] =
            input.cluster.status.retention_hold.id;
    }
    const ClusterPlan plan = pass(input);
    REQUIRE((plan.requests.confirms_restore && plan.requests.defaults.empty()));
    input.backup->restore->state = kafka::RestoreState::done;
    REQUIRE(tells(pass(input), "RestoreConfirmed"));
}

TEST_CASE("the confirmation of an earlier hold does not end that of a running restore") {
    ClusterInput input = in_state("copying");
    for (BrokerReport& report : input.reports) {
        input.settings[report.broker_id][kRetentionHoldKey] = {.type = SettingType::boolean,
                                                               .for_all = "true"};
    }
    input.cluster.status.retention_hold = {.id = "hold-1", .cause = "Restore"};
    input.cluster.metadata.annotations["millrace.dev/confirm-retention"] = "hold-1";
    REQUIRE(pass(input).requests.defaults.empty());
}

TEST_CASE("the rollout that ends a backup does not wait for the lowering that needs it") {
    ClusterInput input = backed_up();
    input.cluster.spec.backup = {};
    input.cluster.spec.features = "None";
    for (PodView& pod : input.pods) {
        pod.origin.image = input.cluster.status.image;
    }
    ClusterInput downgraded = input;
    REQUIRE(!cluster_fixture::deleted_pods(pass(input)).empty());
    downgraded.cluster.spec.image = "older";
    REQUIRE(cluster_fixture::deleted_pods(pass(downgraded)).empty());
}

TEST_CASE("a topic waits for a restore, deletes nothing meanwhile, and then adopts") {
    TopicInput input;
    input.cluster = in_state("copying").cluster;
    input.cluster_reachable = true;
    input.cluster->spec.topic_deletion_policy = "Delete";
    input.topic.metadata.name = "orders";
    input.topic.metadata.generation = 1;
    input.topic.spec.management_policy = "Managed";
    const TopicPlan waiting = plan_topic(input);
    REQUIRE(waiting.actions.empty());
    REQUIRE(api::find_condition(waiting.status.conditions, "Ready")->reason == kWaitingForRestore);

    input.observed.emplace().config = {{"retention.ms", "-1"}};
    TopicInput deleted = input;
    deleted.topic.metadata.deletion_timestamp = "now";
    deleted.topic.metadata.finalizers = {std::string(kTopicFinalizer)};
    REQUIRE(std::holds_alternative<SetFinalizer>(plan_topic(deleted).actions.at(0)));
    REQUIRE(plan_topic(deleted).actions.size() == 1);

    input.topic.status = waiting.status;
    input.cluster->status.restore.phase = api::RestorePhase::unconfirmed;
    REQUIRE(plan_topic(input).status.adopted_config == input.observed->config);
}

TEST_CASE("a link does not resume before the restore is confirmed") {
    LinkInput input;
    input.link.metadata.finalizers = {std::string(kLinkFinalizer)};
    input.link.spec.state = api::LinkGoal::mirroring;
    input.observed.emplace().state = "paused";
    for (const char* state : {"copying", "unconfirmed", "done"}) {
        input.cluster = in_state(state).cluster;
        REQUIRE(plan_link(input).request.has_value() == (state == std::string_view("done")));
    }
}

TEST_CASE("a restored cluster is stalled only while its spec asks for other data") {
    ClusterInput input = in_state("done");
    SECTION("it runs") {}
    SECTION("it is created again on its claims") {
        input.cluster.status = {};
        input.backup.reset();
        input.known.claims["demo-brokers-9-data"].marks[std::string(kAnnotationRestored)] = "old";
    }
    REQUIRE(!is_stalled(input));
    for (const api::RestoreFrom& other :
         std::vector<api::RestoreFrom>{{.source = "other"},
                                       {.source = "old", .cut = 3},
                                       {.source = "old", .time = "2026-01-01T00:00:00Z"},
                                       {.source = "old", .excluded_topics = {"logs"}}}) {
        input.cluster.spec.restore_from = other;
        REQUIRE(is_stalled(input));
    }
}

TEST_CASE("brokers without data never start in a chroot that may have topics") {
    ClusterInput input = with_backup();
    input.cluster.metadata.uid = "0123456789";
    input.cluster.spec.restore_from.source = "old";
    const auto count_starts = [&input](const Status& checked) {
        screen_restore(input);
        screen_empty_start(input);
        REQUIRE(input.chroot_obstacle);
        choose_chroot(checked, input);
        return count_applies(pass(input), "Pod");
    };
    const Errc code = GENERATE(Errc::conflict, Errc::busy);
    std::string chroot = "/default-demo";
    SECTION("it is empty") {}
    SECTION("the default one is left") {
        REQUIRE(count_starts(fail(code, "why")) == 0);
        chroot = "/default-demo-01234567";
    }
    SECTION("one of the spec has to be emptied") {
        chroot = input.cluster.spec.chroot = "/kafka";
        REQUIRE(count_starts(fail(code, "why")) == 0);
        REQUIRE(is_stalled(input) == (code == Errc::conflict));
    }
    REQUIRE(count_starts({}) == 3);
    REQUIRE(chroot_of(input.cluster) == chroot);
}

TEST_CASE("a cluster that gets restoreFrom and loses its claims does not start empty") {
    ClusterInput input = backed_up();
    input.cluster.spec.restore_from.source = "own";
    input.pods.clear();
    input.reports.clear();
    input.backup.reset();
    REQUIRE(count_applies(pass(input), "Pod") == 0);
    REQUIRE(is_stalled(input));
    input.known.claims["demo-brokers-0-data"].pool = "brokers";
    REQUIRE(!empty_start_obstacle(input));
}

TEST_CASE("no option of a restore goes to a controller that would ignore it") {
    ClusterInput input = closed();
    input.cluster.spec.restore_from.excluded_topics = {"logs"};
    REQUIRE(!pass(input).requests.restore);
    REQUIRE(told(input, "Ready").message.contains("newer spec.image"));
    input.backup->knows_plans = true;
    REQUIRE(pass(input).requests.restore);
    input.answers.restore = RestoreAnswer{.refusal = "add --allow-partial"};
    REQUIRE(pass(input).status.restore.problem == "add spec.restoreFrom.allowPartial");
}

TEST_CASE("a restore shows its plan, and begins again when the spec asks for another cut") {
    ClusterInput input = in_state("copying");
    input.backup->knows_plans = true;
    input.backup->restore->report.assign(40, "A setting differs.");
    input.backup->restore->report.back() = "It fits.";
    REQUIRE(tells(pass(input, 5'000), "RestorePlan"));
    REQUIRE(input.cluster.status.restore.report.at(api::kRestoreReportMax - 1) == "It fits.");
    REQUIRE(!pass(input).requests.backup_action);
    input.cluster.spec.restore_from.cut = 3;
    ++input.cluster.metadata.generation;
    REQUIRE(pass(input).requests.backup_action == kafka::BackupAction::cancel);
    input.backup->restore->state = kafka::RestoreState::failed;
    REQUIRE(pass(input).requests.restore.value().cut == 3);
}

}  // namespace millrace::kube_operator::reconcile::backup_test
