#include "operator/reconcile/cluster/backup_status.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "operator/reconcile/cluster/ensemble_restore.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"

namespace millrace::kube_operator::reconcile {
namespace {

constexpr std::int64_t kBackupRefreshMillis = 60'000;
constexpr const char* kBackupWarning = "BackupWarning";

struct BackupCase {
    const std::optional<BackupView>& view;  // none: nobody has answered
    const BackupKeyView& key;
    std::int64_t interval_ms = 0;
    bool awaits_restore = false;
    std::int64_t generation = 0;
    WallTime now;
    const api::Backup& spec;
    std::string key_copy;  // the Secret from which the nodes have the key
};

api::Condition not_backed_up(const char* reason, const std::string& message) {
    return condition(std::string(kBackedUp), false, reason, fmt::format("{:.2000}", message));
}

// Why the backup falls behind, if the nodes know that.
std::optional<api::Condition> backup_trouble(const BackupView& view, const std::string& state) {
    if (view.missed_count > 0 && view.problem.empty()) {
        return not_backed_up("PartitionsMissed",
                             fmt::format("{}; the last cut has missed {} partitions, such as {}",
                                         state, view.missed_count, view.first_missed));
    }
    if (!view.problem.empty()) {
        return not_backed_up("BackupFailing", fmt::format("{}; {}", state, view.problem));
    }
    return std::nullopt;
}

// A cut that fails once, as during an election, is no news. One that is overdue is.
api::Condition backup_age_condition(const BackupCase& at, const api::BackupStatus& status) {
    constexpr std::int64_t kGraceMillis = 30'000;
    constexpr std::int64_t kSilentIntervals = 3;
    const BackupView view = at.view.value_or(BackupView());
    const std::optional<WallTime> until = api::parse_time(status.complete_until);
    if (!until) {
        const std::string state = "there is no complete backup yet";
        return backup_trouble(view, state).value_or(not_backed_up("BackupStarting", state));
    }
    const std::string state = "the backup is complete only until " + status.complete_until;
    const std::optional<api::Condition> trouble = backup_trouble(view, state);
    // The stored time may lag by one refresh.
    const std::int64_t limit = kGraceMillis + (at.interval_ms * (trouble ? 1 : kSilentIntervals)) +
                               (view.complete_until ? 0 : kBackupRefreshMillis);
    if (at.now.millis - until->millis <= limit) {
        return condition(std::string(kBackedUp), true, "BackupCurrent",
                         "the backup is up to date; see status.backup");
    }
    return trouble.value_or(not_backed_up(
        "BackupTooOld", state + (at.view ? "; read the log of the controller or the leader"
                                         : "; no controller or leader answers")));
}

// Recent cuts are not enough: the controller's check must have found them restorable.
std::optional<api::Condition> unverified_backup(const BackupCase& at,
                                                const api::BackupStatus& status) {
    if (!at.view || !at.view->check_period_ms) {
        return std::nullopt;
    }
    const std::optional<WallTime> verified = api::parse_time(status.verified_at);
    const bool is_recent =
        verified && at.now.millis - verified->millis <= *at.view->check_period_ms;
    if (!at.view->problem.empty() && (!is_recent || at.view->is_unrestorable)) {
        return not_backed_up("BackupUnverified", at.view->problem);
    }
    if (status.restorable_until.empty()) {
        return not_backed_up("BackupStarting",
                             "the controller has verified no restorable time yet");
    }
    return std::nullopt;
}

std::optional<api::Condition> backup_warning(const BackupCase& at) {
    constexpr std::int64_t kMillisInDay = 86'400'000;
    constexpr std::int64_t kDefaultDays = 7;
    std::vector<std::string> texts = at.view ? at.view->warnings : std::vector<std::string>();
    const bool has_new_key =
        at.key.changed_at && at.now.millis - at.key.changed_at->millis <
                                 at.spec.retention_days.value_or(kDefaultDays) * kMillisInDay;
    if (has_new_key) {
        texts.insert(
            texts.begin(),
            fmt::format("the key of the backup has changed at {}, and a restore to an earlier time "
                        "needs the former key; save that from the entry {} of Secret {}",
                        to_iso8601(*at.key.changed_at), resources::kReplacedKeysEntry,
                        at.key_copy));
    }
    if (texts.empty()) {
        return std::nullopt;
    }
    return condition(kBackupWarning, true, has_new_key ? "BackupKeyChanged" : "BackupLimited",
                     fmt::format("{:.4000}", fmt::to_string(fmt::join(texts, "; "))));
}

std::string time_or_nothing(const std::optional<WallTime>& time) {
    return time ? to_iso8601(*time) : "";
}

// A new controller or leader knows nothing until it has read the bucket.
void take_backup_figures(const BackupView& view, api::BackupStatus& status) {
    if (view.complete_until) {
        status.complete_until = to_iso8601(*view.complete_until);
        status.last_cut = view.last_cut;
        status.last_time = time_or_nothing(view.last_time);
    }
    if (view.verified_at || view.is_unrestorable ||
        view.key_fingerprint != status.key_fingerprint) {
        // Rounded down, it would lie before the oldest cut.
        status.restorable_from =
            view.restorable_from
                ? to_iso8601(WallTime{view.restorable_from->millis + kMillisPerSecond - 1})
                : "";
        status.restorable_until = time_or_nothing(view.restorable_until);
        status.verified_at = time_or_nothing(view.verified_at);
        status.key_fingerprint = view.key_fingerprint;
    }
}

api::Condition backup_condition(const BackupCase& at, const api::BackupStatus& status) {
    if (at.view && at.view->has_conflict) {
        return not_backed_up("BackupConflict", at.view->problem);
    }
    if (!at.key.problem.empty()) {
        return not_backed_up(
            "BackupKey",
            at.key.problem + (at.key.version.empty() ? "; nothing is backed up"
                                                     : "; the nodes keep the key that they have"));
    }
    if (at.view && !at.view->is_supported) {
        return not_backed_up("BackupUnsupported",
                             "the image has no backups to a bucket; set a newer spec.image");
    }
    if (at.awaits_restore) {
        return not_backed_up(kWaitingForRestore, "the backup begins after the restore");
    }
    if (at.view && !at.view->is_enabled) {
        return not_backed_up("BackupStarting",
                             "the controller or the leader does not run with spec.backup yet");
    }
    const api::Condition by_age = backup_age_condition(at, status);
    return by_age.status == "True" ? unverified_backup(at, status).value_or(by_age) : by_age;
}

void update_backup(const BackupCase& at, api::BackupStatus& status,
                   std::vector<api::Condition>& conditions) {
    api::BackupStatus next = status;
    next.checked_at = to_iso8601(at.now);
    next.key_changed_at = time_or_nothing(at.key.changed_at);
    if (at.view) {
        take_backup_figures(*at.view, next);
    }
    const std::optional<api::Condition> warning = backup_warning(at);
    const api::Condition* warned = api::find_condition(conditions, kBackupWarning);
    const bool has_news = next.key_changed_at != status.key_changed_at ||
                          next.key_fingerprint != status.key_fingerprint ||
                          (warning && (warned == nullptr || warned->message != warning->message));
    if (warning || at.view) {
        stamp_or_withdraw(conditions, kBackupWarning, warning, at.generation, at.now);
    }
    api::Condition found = backup_condition(at, next);
    const api::Condition* before = api::find_condition(conditions, kBackedUp);
    const std::optional<WallTime> checked = api::parse_time(status.checked_at);
    if (has_news || before == nullptr || before->reason != found.reason ||
        before->observed_generation != at.generation || !checked ||
        std::abs(at.now.millis - checked->millis) >= kBackupRefreshMillis) {
        status = std::move(next);
        stamp(conditions, std::move(found), at.generation, at.now);
    }
}

// An idle cluster takes no cuts. The bucket has to learn a later time that the status names, or a
// restore to it would be refused.
void attest_new_time(const ClusterInput& input, ClusterPlan& plan) {
    const api::BackupStatus& backup = plan.status.backup;
    if (input.backup && input.backup->knows_plans && input.backup->problem.empty() &&
        backup.complete_until != input.cluster.status.backup.complete_until &&
        backup.complete_until > backup.last_time && !plan.requests.backup_action &&
        !input.answers.backup_action) {
        plan.requests.backup_action = kafka::BackupAction::attest;
    }
}

// Without a backup, nothing deletes tiered objects while the level is raised.
std::optional<api::Condition> leftover_level(const api::KafkaClusterStatus& status) {
    const kafka::FeatureLevels& levels = status.features.levels;
    if (!levels.has(kafka::Feature::backup) || !levels.has(kafka::Feature::tier) ||
        is_restoring(status.restore)) {
        return std::nullopt;
    }
    return not_backed_up("BackupOff",
                         "there is no backup, and tiered objects are not deleted while its feature "
                         "level is raised; set spec.backup, or run kafka-features.sh downgrade "
                         "--feature millrace.backup.version=0");
}

}  // namespace

void report_backup(const ClusterInput& input, ClusterPlan& plan) {
    constexpr std::int64_t kDefaultSeconds = 10;
    const api::KafkaCluster& cluster = input.cluster;
    api::KafkaClusterStatus& status = plan.status;
    // spec.config can switch the backup on too, and a rollout may not have switched it off yet.
    const bool is_enabled = input.backup ? input.backup->is_enabled
                                         : status.features.levels.has(kafka::Feature::backup) &&
                                               !status.backup.checked_at.empty();
    if (!cluster.spec.backup.is_set() && !is_enabled) {
        status.backup = {};
        withdraw(status.conditions, kBackupWarning);
        stamp_or_withdraw(status.conditions, kBackedUp, leftover_level(status),
                          cluster.metadata.generation, input.environment.now);
        return;
    }
    update_backup(
        {.view = input.backup,
         .key = input.backup_key,
         .interval_ms =
             input.backup && is_enabled
                 ? input.backup->interval_ms
                 : cluster.spec.backup.interval_s.value_or(kDefaultSeconds) * kMillisPerSecond,
         .awaits_restore = is_restore_pending(status.restore) || is_restoring(status.restore),
         .generation = cluster.metadata.generation,
         .now = input.environment.now,
         .spec = cluster.spec.backup,
         .key_copy = resources::bucket_secret_name(cluster.metadata.name, resources::Role::broker)},
        status.backup, status.conditions);
    attest_new_time(input, plan);
}

void report_backup(const EnsembleInput& input, EnsemblePlan& plan) {
    constexpr std::int64_t kDefaultSeconds = 3'600;
    const api::CoordinatorEnsemble& ensemble = input.ensemble;
    api::CoordinatorEnsembleStatus& status = plan.status;
    if (!ensemble.spec.backup.is_set()) {
        status.backup = {};
        withdraw(status.conditions, kBackupWarning);
        withdraw(status.conditions, kBackedUp);
        return;
    }
    status.backup.name = backup_name(ensemble.metadata);
    update_backup({.view = input.backup,
                   .key = input.backup_key,
                   .interval_ms =
                       ensemble.spec.backup.interval_s.value_or(kDefaultSeconds) * kMillisPerSecond,
                   .awaits_restore = is_restore_pending(status.restore),
                   .generation = ensemble.metadata.generation,
                   .now = input.environment.now,
                   .spec = ensemble.spec.backup,
                   .key_copy = resources::bucket_secret_name(ensemble.metadata.name,
                                                             resources::Role::coordinator)},
                  status.backup, status.conditions);
}

}  // namespace millrace::kube_operator::reconcile
