#include "broker/admin/backup_metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "lib/kafka/backup_terms.h"

namespace millrace::broker::server {
namespace {

using DescribedRestore = kafka::DescribeBackupResponse::Restore;

constexpr double kBackupMillisPerSecond = 1000;

struct RestoreGauge {
    std::string_view name;
    std::int64_t DescribedRestore::* value;
    double divisor;
    std::string_view help;
};
constexpr auto kRestoreGauges = std::to_array<RestoreGauge>({
    {"millrace_backup_restore_done_bytes", &DescribedRestore::done_bytes, 1,
     "Bytes that a restore has checked or copied in its present state; only while known."},
    {"millrace_backup_restore_size_bytes", &DescribedRestore::total_bytes, 1,
     "All bytes that a restore checks or copies in its present state; only while known."},
    {"millrace_backup_restore_time_left_seconds", &DescribedRestore::time_left_ms,
     kBackupMillisPerSecond, "Estimated time until a restore leaves its state; only while known."},
});

std::string restore_labels(const DescribedRestore& restore) {
    return runtime::label("restore", std::to_string(restore.id)) + "," +
           runtime::label("topic", restore.new_name);
}

void write_cuts(const kafka::DescribeBackupResponse& backup, WallTime now,
                runtime::MetricText& out) {
    out.family("millrace_backup_age_seconds",
               "Time since the backup last had all acknowledged records; only while known.");
    if (backup.whole_at_ms >= 0) {
        // The cut may have its time from a former controller whose clock was ahead.
        const std::int64_t age_ms = std::max<std::int64_t>(now.millis - backup.whole_at_ms, 0);
        out.sample("", static_cast<double>(age_ms) / kBackupMillisPerSecond);
    }
    out.single("millrace_backup_age_unknown", "1 while the controller knows of no whole cut.",
               backup.whole_at_ms < 0);
    out.single("millrace_backup_interval_seconds", "The setting millrace.backup.interval.ms.",
               static_cast<double>(backup.interval_ms) / kBackupMillisPerSecond);
    out.family("millrace_backup_missed_partitions",
               "Partitions that the last cut has missed; only while known.");
    // A new controller does not know what a partial cut of the former one has missed.
    if (backup.last_cut.is_whole || backup.missed_count > 0) {
        out.sample("", backup.missed_count);
    }
    out.single("millrace_backup_problem",
               "1 while the backup has a problem. The command millrace backup status names it.",
               !backup.problem.empty());
}

struct EvidenceTime {
    std::string_view name;
    std::int64_t kafka::DescribeBackupResponse::* value;
    std::string_view help;
};
constexpr auto kEvidenceTimes = std::to_array<EvidenceTime>({
    {"millrace_backup_restorable_from_timestamp_seconds",
     &kafka::DescribeBackupResponse::restorable_from_ms,
     "The earliest time from which on all whole cuts can be restored; only while known."},
    {"millrace_backup_restorable_until_timestamp_seconds",
     &kafka::DescribeBackupResponse::restorable_until_ms,
     "The latest time that can be restored; only while known."},
    {"millrace_backup_verified_timestamp_seconds", &kafka::DescribeBackupResponse::verified_at_ms,
     "When the last check began that found the newest cut intact; only while known."},
    {"millrace_backup_all_read_timestamp_seconds", &kafka::DescribeBackupResponse::all_read_at_ms,
     "Since this time the checks have read all older objects; only while known."},
});

void write_evidence(const kafka::DescribeBackupResponse& backup, runtime::MetricText& out) {
    for (const EvidenceTime& time : kEvidenceTimes) {
        out.family(time.name, time.help);
        if (backup.*time.value >= 0) {
            out.sample("", backup.*time.value / to_millis(1s));
        }
    }
    out.family("millrace_backup_key_info",
               "Always 1; the label identifies the key of the last cut.");
    if (!backup.key_fingerprint.empty()) {
        out.sample(runtime::label("fingerprint", backup.key_fingerprint), 1);
    }
    out.single("millrace_backup_warnings",
               "Warnings of millrace backup status, such as earlier cuts that cannot be restored.",
               backup.warnings.size());
    out.single("millrace_backup_bucket_rules",
               "Known rules of the bucket that expire, lock or version objects.",
               backup.bucket_rules.size());
}

void write_restores(const std::vector<const DescribedRestore*>& restores,
                    runtime::MetricText& out) {
    out.single("millrace_backup_restore_unconfirmed",
               "1 while a restore of the whole cluster waits for its confirmation.",
               std::ranges::any_of(restores, [](const DescribedRestore* restore) {
                   return kafka::restore_state_of(restore->state) ==
                          kafka::RestoreState::unconfirmed;
               }));
    out.family("millrace_backup_restore_state",
               "Always 1; the label is the state of a restore that is not done.");
    for (const DescribedRestore* restore : restores) {
        out.sample(restore_labels(*restore) + "," + runtime::label("state", restore->state), 1);
    }
    for (const RestoreGauge& gauge : kRestoreGauges) {
        out.family(gauge.name, gauge.help);
        for (const DescribedRestore* restore : restores) {
            if (const std::int64_t value = restore->*gauge.value; value >= 0) {
                out.sample(restore_labels(*restore), static_cast<double>(value) / gauge.divisor);
            }
        }
    }
}

// MetricText::latency writes milliseconds and the quantiles of Kafka, so it does not fit here.
void write_holds(const runtime::RecentLatency& holds, Instant now, runtime::MetricText& out) {
    constexpr std::string_view kName = "millrace_backup_hold_seconds";
    out.summary(kName, "Time for which this broker has held its high watermarks for a cut.");
    if (holds.quantile(1, now) > Duration()) {
        for (const double share : {0.5, 0.99}) {
            out.sample(fmt::format("quantile=\"{}\"", share), holds.quantile(share, now) / 1.0s);
        }
    }
    out.text() += fmt::format("{0}_sum {1}\n{0}_count {2}\n", kName,
                              holds.sum_millis() / kBackupMillisPerSecond, holds.count());
}

}  // namespace

void write_backup_state(const kafka::DescribeBackupResponse& backup, WallTime now,
                        runtime::MetricText& out) {
    if (backup.error_code != 0) {
        return;
    }
    std::vector<const DescribedRestore*> not_done;
    for (const DescribedRestore& restore : backup.restores) {
        if (kafka::restore_state_of(restore.state) != kafka::RestoreState::done) {
            not_done.push_back(&restore);
        }
    }
    if (backup.is_enabled) {
        write_cuts(backup, now, out);
        write_evidence(backup, out);
    }
    // A conflict also stops tiered storage, and it lasts when the backup is switched off.
    if (backup.is_enabled || backup.has_conflict) {
        out.single("millrace_backup_conflict",
                   "1 while the backup is stopped because another cluster has written to it.",
                   backup.has_conflict);
    }
    if (backup.is_enabled || !not_done.empty()) {
        write_restores(not_done, out);
    }
}

void write_backup_work(const api::BackupFigures& figures, bool is_enabled, Instant now,
                       runtime::MetricText& out) {
    if (is_enabled) {
        write_holds(figures.holds, now, out);
        out.single("millrace_backup_expired_holds_total",
                   "Holds that this broker has ended by itself, which voids their cuts.",
                   figures.expired_holds);
        out.single("millrace_backup_uploaded_bytes_total",
                   "Bytes that this broker has uploaded for the backup.", figures.uploaded_bytes);
        out.single("millrace_backup_uploaded_objects_total",
                   "Objects that this broker has uploaded for the backup.",
                   figures.uploaded_objects);
    }
    if (is_enabled || figures.restored_bytes > 0) {
        out.single("millrace_backup_restored_bytes_total",
                   "Bytes of records that this broker has copied from a backup.",
                   figures.restored_bytes);
    }
}

}  // namespace millrace::broker::server
