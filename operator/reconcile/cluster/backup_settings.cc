#include "operator/reconcile/cluster/backup_settings.h"

namespace millrace::kube_operator::reconcile {

api::BackupKey wanted_backup_key(const api::Backup& backup, const api::RestoreFrom& from,
                                 const api::RestoreStatus& restore) {
    if (backup.is_set()) {
        return backup.key;
    }
    return restore.phase == api::RestorePhase::ignored ||
                   restore.phase == api::RestorePhase::abandoned
               ? api::BackupKey()
               : from.key;
}

bool needs_backup_key(std::string_view file) {
    return file.contains("millrace.backup.enable=true\n") ||
           file.contains("millrace.backup.secret.file=");
}

std::string restore_fault(const api::Bucket& bucket, const api::Backup& backup,
                          const api::RestoreFrom& from, const BackupKeyView& key) {
    const auto place_of = [](const api::BackupKey& named) {
        return std::pair(named.secret, named.entry.empty() ? "key" : named.entry);
    };
    if (!bucket.is_set()) {
        return "spec.restoreFrom needs spec.bucket, with the url that the backup was written to";
    }
    if (!backup.is_set() && !from.key.is_set()) {
        return "spec.restoreFrom needs the key of the backup; set spec.restoreFrom.key";
    }
    if (backup.is_set() && from.key.is_set() && place_of(backup.key) != place_of(from.key)) {
        return "spec.restoreFrom.key differs from spec.backup.key, but a node takes only one key; "
               "restore with the former key in both, and change spec.backup.key afterwards";
    }
    if (!from.time.empty() && !api::parse_time(from.time)) {
        return "spec.restoreFrom.time is not a time such as 2026-01-31T12:00:00Z";
    }
    if (key.version.empty()) {
        return key.problem.empty() ? "the key of the backup has not been read" : key.problem;
    }
    return "";
}

void give_backup_settings(const api::Bucket& bucket, const api::Backup& backup,
                          const BackupKeyView& key, api::ConfigEntries& settings) {
    constexpr std::int64_t kMillisInDay = 86'400'000;
    if (!backup.is_set() || !bucket.is_set() || key.version.empty()) {
        return;
    }
    settings["millrace.backup.enable"] = "true";
    if (backup.interval_s) {
        settings["millrace.backup.interval.ms"] =
            std::to_string(*backup.interval_s * kMillisPerSecond);
    }
    if (backup.retention_days) {
        settings[kBackupRetentionKey] = std::to_string(*backup.retention_days * kMillisInDay);
    }
}

std::string attempt_of(std::vector<std::string> texts) {
    return resources::Node{.arguments = std::move(texts)}.settings_hash();
}

}  // namespace millrace::kube_operator::reconcile
