#include "cli/kafka/backup/backup_verdicts.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/kafka/admin/report_text.h"
#include "cli/kafka/backup/backup_text.h"
#include "lib/base/collections.h"
#include "lib/base/unicode.h"
#include "lib/kafka/backup_terms.h"

namespace millrace::cli {
namespace {

constexpr std::int64_t kAgeMaxMs = 300'000;
constexpr std::int64_t kIntervalsMax = 3;

// What does not pass unless somebody acts.
std::string lasting_failure(const BackupView& backup) {
    if (!backup.is_enabled) {
        return "it is switched off. Set millrace.backup.enable=true, millrace.backup.secret and "
               "millrace.bucket.url on all brokers";
    }
    if (backup.has_conflict) {
        return "another cluster with the same id has written to it, or this one has gone back to a copy. Stop any other cluster or give it "
               "another bucket, and then run 'millrace backup resume'";
    }
    return "";
}

std::string passing_failure(const BackupView& backup) {
    if (!backup.problem.empty()) {
        return unicode::visible(backup.problem);
    }
    if (backup.is_closed) {
        return "the cluster waits for the end of a restore";
    }
    if (backup.missed_count > 0) {
        return fmt::format("the last cut has missed {}", counted(backup.missed_count, "partition"));
    }
    if (backup.whole_at_ms < 0) {
        return "there is no whole cut yet";
    }
    return awaits_check(backup) ? "this controller has not verified it yet" : "";
}

}  // namespace

bool awaits_check(const BackupView& backup) {
    return backup.check_period_ms > 0 && backup.verified_at_ms < 0 && backup.problem.empty();
}

std::int64_t backup_age_ms(const BackupView& backup, std::int64_t now_ms) {
    return backup.whole_at_ms < 0 ? -1 : std::max<std::int64_t>(now_ms - backup.whole_at_ms, 0);
}

std::string backup_failure(const BackupView& backup, std::int64_t now_ms) {
    for (const std::string& why : {lasting_failure(backup), passing_failure(backup)}) {
        if (!why.empty()) {
            return why;
        }
    }
    const std::int64_t age = backup_age_ms(backup, now_ms);
    if (age > kAgeMaxMs && age / kIntervalsMax > backup.interval_ms) {
        return fmt::format(
            "the last whole cut is {} old. See the controller's log, and compare its clock with "
            "that of this machine",
            time_span_text(age));
    }
    return "";
}

BackupVerdict await_restore(const BackupView& backup, std::int64_t id) {
    const RestoreView* const restore = find_by(backup.restores, id, &RestoreView::id);
    if (restore == nullptr) {
        return {BackupVerdict::doubtful,
                fmt::format("the controller does not know restore {}", id)};
    }
    if (kafka::restore_state_of(restore->state) == kafka::RestoreState::failed) {
        return {BackupVerdict::failed,
                "the restore has failed: " + unicode::visible(restore->problem)};
    }
    if (kafka::restore_state_of(restore->state) == kafka::RestoreState::done ||
        kafka::restore_state_of(restore->state) == kafka::RestoreState::unconfirmed) {
        return {};
    }
    return {BackupVerdict::waiting, restore_progress_text(*restore)};
}

BackupVerdict await_cancellation(const BackupView& backup, std::int64_t id) {
    const BackupVerdict verdict = await_restore(backup, id);
    return verdict.kind == BackupVerdict::failed ? BackupVerdict() : verdict;
}

// The second value may be that of a cut which was under way at the first look. A new controller
// may report an older time at first.
BackupVerdict FreshCutWait::look(const BackupView& backup) {
    constexpr int kValuesNeeded = 3;
    if (const std::string why = lasting_failure(backup); !why.empty()) {
        return {BackupVerdict::failed, "the backup does not work: " + why};
    }
    if (backup.whole_at_ms > x_whole_at_ms) {
        ++x_values_seen;
        x_whole_at_ms = backup.whole_at_ms;
    }
    if (x_values_seen >= kValuesNeeded && !awaits_check(backup)) {
        return {};
    }
    const std::string why = passing_failure(backup);
    return {BackupVerdict::waiting, "waiting for a whole cut" + (why.empty() ? "" : "; " + why)};
}

}  // namespace millrace::cli
