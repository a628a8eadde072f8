// What the metrics say about backups and restores.
#include "broker/admin/backup_metrics.h"

#include <catch2/catch.hpp>

namespace backup_metrics_test {

using namespace millrace;

struct BackedUp {
    kafka::DescribeBackupResponse backup{.is_enabled = true,
                                         .interval_ms = 10'000,
                                         .last_cut = {7, 20'000, true},
                                         .last_whole_cut = {7, 20'000, true},
                                         .whole_at_ms = 98'500};
    broker::api::BackupFigures figures;
    Instant now;

    std::string page() const {
        runtime::MetricText out;
        broker::server::write_backup_state(backup, WallTime{100'000}, out);
        broker::server::write_backup_work(figures, backup.is_enabled, now, out);
        return out.text();
    }

    // The value of a series as it is written, or "absent".
    std::string value(const std::string& series) const {
        const std::string text = page();
        const std::string start = "\nmillrace_backup_" + series + " ";
        if (!text.contains(start)) {
            return "absent";
        }
        const std::size_t from = text.find(start) + start.size();
        return text.substr(from, text.find('\n', from) - from);
    }
};

TEST_CASE_METHOD(BackedUp, "A backup that is off has no metrics, also after a restore") {
    backup.is_enabled = false;
    REQUIRE(page().empty());
    backup.restores = {{.id = 1, .state = "done"}};
    REQUIRE(page().empty());
}

TEST_CASE_METHOD(BackedUp, "The age of an idle cluster's backup is not that of its last cut") {
    REQUIRE(value("age_seconds") == "1.5");
    REQUIRE(value("age_unknown") == "0");
    REQUIRE(value("interval_seconds") == "10");
    for (const char* name : {"missed_partitions", "problem", "conflict", "restore_unconfirmed"}) {
        REQUIRE(value(name) == "0");
    }
    backup.whole_at_ms = 100'001;
    REQUIRE(value("age_seconds") == "0");
}

TEST_CASE_METHOD(BackedUp, "A backup without a cut has no age, and a gauge says so") {
    backup = {.is_enabled = true};
    REQUIRE(value("age_seconds") == "absent");
    REQUIRE(value("missed_partitions") == "absent");
    REQUIRE(value("age_unknown") == "1");
}

TEST_CASE_METHOD(BackedUp, "The restorable times are absent until a check has shown them") {
    REQUIRE(value("restorable_from_timestamp_seconds") == "absent");
    REQUIRE(value("verified_timestamp_seconds") == "absent");
    backup.restorable_from_ms = 20'000;
    backup.verified_at_ms = 90'000;
    backup.key_fingerprint = "ab12";
    backup.bucket_rules = {"objects expire"};
    REQUIRE(value("restorable_from_timestamp_seconds") == "20");
    REQUIRE(value("verified_timestamp_seconds") == "90");
    REQUIRE(value(R"(key_info{fingerprint="ab12"})") == "1");
    REQUIRE(value("bucket_rules") == "1");
    REQUIRE(value("warnings") == "0");
}

TEST_CASE_METHOD(BackedUp, "Missed partitions, a problem and a conflict each have a gauge") {
    backup.last_cut.is_whole = false;
    REQUIRE(value("missed_partitions") == "absent");
    backup.missed_count = 12;
    REQUIRE(value("missed_partitions") == "12");
    backup.problem = "The store does not answer.";
    REQUIRE(value("problem") == "1");
    REQUIRE(value("conflict") == "0");
    backup.has_conflict = true;
    backup.is_enabled = GENERATE(true, false);
    REQUIRE(value("conflict") == "1");
}

TEST_CASE_METHOD(BackedUp, "A broker that is not the controller reports only its own work") {
    backup.error_code = 41;
    figures.expired_holds = 1;
    figures.uploaded_bytes = 2;
    figures.uploaded_objects = 3;
    REQUIRE(value("age_unknown") == "absent");
    REQUIRE(value("restore_unconfirmed") == "absent");
    REQUIRE(value("expired_holds_total") == "1");
    REQUIRE(value("uploaded_bytes_total") == "2");
    REQUIRE(value("uploaded_objects_total") == "3");
}

TEST_CASE_METHOD(BackedUp, "Holds are in seconds, and have quantiles only while they are recent") {
    for (const Duration hold : {1024us, 1024us, 1024us, 8192us}) {
        figures.holds.add(hold, now);
    }
    REQUIRE(value(R"(hold_seconds{quantile="0.5"})") == "0.001024");
    REQUIRE(value(R"(hold_seconds{quantile="0.99"})") == "0.008192");
    REQUIRE(value("hold_seconds_sum").starts_with("0.01126"));
    now = now + 120s;
    REQUIRE(value(R"(hold_seconds{quantile="0.99"})") == "absent");
    REQUIRE(value("hold_seconds_count") == "4");
}

TEST_CASE_METHOD(BackedUp, "A restore has its progress, also in a cluster without a backup") {
    backup.is_enabled = false;
    figures.restored_bytes = 25;
    backup.restores = {{.id = 4,
                        .topic = "orders",
                        .new_name = "again",
                        .state = "copying",
                        .done_bytes = 25,
                        .total_bytes = 100}};
    REQUIRE(value(R"(restore_state{restore="4",topic="again",state="copying"})") == "1");
    REQUIRE(value(R"(restore_done_bytes{restore="4",topic="again"})") == "25");
    REQUIRE(value(R"(restore_size_bytes{restore="4",topic="again"})") == "100");
    REQUIRE(value(R"(restore_time_left_seconds{restore="4",topic="again"})") == "absent");
    REQUIRE(value("restored_bytes_total") == "25");
    REQUIRE(value("age_unknown") == "absent");
    REQUIRE(value("restore_unconfirmed") == "0");
    backup.restores[0].time_left_ms = 2500;
    REQUIRE(value(R"(restore_time_left_seconds{restore="4",topic="again"})") == "2.5");
    backup.restores.push_back({.id = 5, .state = "unconfirmed"});
    REQUIRE(value("restore_unconfirmed") == "1");
}

}  // namespace backup_metrics_test
