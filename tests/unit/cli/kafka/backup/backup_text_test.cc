#include "cli/kafka/backup/backup_text.h"

#include <catch2/catch.hpp>

namespace millrace::cli::backup_text_test {
namespace {

using Catch::Contains;

constexpr std::int64_t kNow = 1'772'375'400'000;  // 2026-03-01T14:30:00Z
constexpr kafka::BackupCut kCut{.number = 12, .time_ms = kNow - 4'500, .is_whole = true};

BackupView working() {
    return {.is_enabled = true,
            .bucket = "s3://records/prod",
            .cluster_id = "abc",
            .interval_ms = 10'000,
            .retention_ms = 604'800'000,
            .last_cut = kCut,
            .last_whole_cut = kCut,
            .whole_at_ms = kNow - 2'000};
}

BackupView restoring(const std::string& state) {
    BackupView backup = working();
    backup.restores.push_back({.id = 3, .source = "old", .cut = kCut, .state = state});
    return backup;
}

TEST_CASE("The status of a backup shows its age") {
    REQUIRE(backup_status_text(working(), kNow) ==
            "Backup of cluster abc: working\n"
            "  Bucket          s3://records/prod\n"
            "  Schedule        a cut every 10.0 s, kept for 7 days\n"
            "  Last whole cut  cut 12 of 2026-03-01T14:29:55.500Z\n"
            "  Age             2.0 s; the bucket has everything up to 2026-03-01T14:29:58.000Z\n");
    REQUIRE(backup_age_ms(working(), kNow - 60'000) == 0);
}

TEST_CASE("A backup without a whole cut has an unknown age, and does not work") {
    BackupView backup = working();
    backup.last_whole_cut = {};
    backup.last_cut.is_whole = false;
    backup.whole_at_ms = -1;
    REQUIRE(backup_failure(backup, kNow) == "there is no whole cut yet");
    backup.missed = {"a-0: \x1b[2J"};
    backup.missed_count = 3;
    REQUIRE_THAT(backup_status_text(backup, kNow),
                 Contains("abc: failing\n") && Contains("whole cut  none\n") &&
                     Contains("partial cut 12") && Contains("Age             unknown\n") &&
                     Contains("2 more partitions") && !Contains("\x1b"));
    REQUIRE_THAT(backup_status_json(backup, kNow), Contains(R"("age_ms": null)") &&
                                                       Contains(R"("last_whole_cut": null)") &&
                                                       Contains(R"("is_working": false)"));
}

TEST_CASE("Each way in which a backup fails has its reason") {
    BackupView backup = working();
    REQUIRE(backup_failure(backup, kNow + 290'000).empty());
    REQUIRE_THAT(backup_failure(backup, kNow + 300'000), Contains("is 5 min 2 s old"));
    backup.interval_ms = 3'600'000;
    REQUIRE(backup_failure(backup, kNow + 7'200'000).empty());
    backup.missed_count = 1;
    REQUIRE(backup_failure(backup, kNow) == "the last cut has missed 1 partition");
    backup.problem = "access is denied";
    REQUIRE(backup_failure(backup, kNow) == "access is denied");
    backup.has_conflict = true;
    REQUIRE_THAT(backup_failure(backup, kNow), Contains("millrace backup resume"));
    backup.is_enabled = false;
    REQUIRE_THAT(backup_failure(backup, kNow), Contains("millrace.backup.enable=true"));
}

TEST_CASE("A cut that was under way at the first look does not end the wait") {
    BackupView backup = working();
    FreshCutWait wait;
    for (const std::int64_t time : {kNow, kNow, kNow + 1, std::int64_t{-1}, kNow, kNow + 1}) {
        backup.whole_at_ms = time;
        REQUIRE(wait.look(backup).kind == BackupVerdict::waiting);
    }
    backup.whole_at_ms = kNow + 2;
    REQUIRE(wait.look(backup).kind == BackupVerdict::done);
    REQUIRE(FreshCutWait().look({}).kind == BackupVerdict::failed);
}

TEST_CASE("A restore is waited for until it serves clients or has failed") {
    BackupView backup = restoring("copying");
    REQUIRE(await_restore(backup, 3).text == "copying, time left unknown");
    backup.restores[0].done_bytes = 256;
    backup.restores[0].total_bytes = 1000;
    backup.restores[0].time_left_ms = 200'000;
    backup.restores[0].problem = "a-0 has no leader";
    REQUIRE(await_restore(backup, 3).kind == BackupVerdict::waiting);
    REQUIRE_THAT(await_restore(backup, 3).text,
                 Catch::StartsWith("copying: 256 B of ") &&
                     Catch::EndsWith(" (25 %), time left 3 min 20 s; a-0 has no leader"));
    REQUIRE(await_restore(backup, 4).kind == BackupVerdict::doubtful);
    REQUIRE(await_restore(restoring("a later state"), 3).kind == BackupVerdict::waiting);
    REQUIRE(await_restore(restoring("failed"), 3).kind == BackupVerdict::failed);
    REQUIRE(await_restore(restoring("unconfirmed"), 3).kind == BackupVerdict::done);
    REQUIRE(await_restore(restoring("done"), 3).kind == BackupVerdict::done);
}

TEST_CASE("The report of a restore ends with the next step") {
    RestoreView restore = restoring("unconfirmed").restores[0];
    restore.report = {"One transaction was aborted."};
    REQUIRE_THAT(restore_report_text(restore, " --bootstrap-server a:1"),
                 Contains("One transaction was aborted.\n") &&
                     Catch::EndsWith("  millrace backup confirm --bootstrap-server a:1\n"));
    restore.state = "done";
    REQUIRE_THAT(restore_report_text(restore, ""), !Contains("Next"));
    restore.topic = "orders";
    restore.new_name = "again";
    REQUIRE_THAT(restore_report_text(restore, ""), Contains("--topic again --from-beginning"));
}

TEST_CASE("A list marks deleted and purged topics, and shows no unknown size as zero") {
    REQUIRE(backup_list_text({}) == "The bucket has no backup.\n");
    CommandOutcome list;
    list.backups.push_back(
        {.cluster_id = "abc",
         .cut_count = 2,
         .cuts = {kCut},
         .topics = {{.name = "gone", .last_seen_ms = kNow}, {.name = "erased", .is_purged = true}},
         .pins = {{.owner = "drill", .cut = 12}}});
    REQUIRE_THAT(backup_list_text(list),
                 Contains("abc: 2 cuts\n") && Contains("12  2026-03-01T14:29:55.500Z whole\n") &&
                     Contains("unknown    unknown       deleted; last seen 2026-03-01T14:30:00") &&
                     Contains(" purged\n") && Contains("drill     12\n"));
    REQUIRE_THAT(backup_list_json(list), Contains(R"("bytes": null)"));
}

TEST_CASE("A verification says what it has checked, and never calls a damaged cut intact") {
    CommandOutcome outcome{.cut = kCut};
    REQUIRE_THAT(verification_text(outcome, true),
                 Contains("names and sizes") && Contains("no damage found"));
    outcome.faults = {"packs/1 is missing"};
    outcome.notes = {"Cut 11 is whole."};
    REQUIRE(verification_text(outcome, false) == "DAMAGE: packs/1 is missing\nCut 11 is whole.\n");
}

}  // namespace
}  // namespace millrace::cli::backup_text_test
