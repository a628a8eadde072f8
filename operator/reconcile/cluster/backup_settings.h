// What spec.backup and spec.restoreFrom mean for the settings and the pod of a node.
#pragma once

#include "operator/api/config_field.h"
#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

inline constexpr const char* kBackupRetentionKey = "millrace.backup.retention.ms";

// The key that the nodes are to have; unset: none. They take one key for backup and restore.
api::BackupKey wanted_backup_key(const api::Backup& backup, const api::RestoreFrom& from,
                                 const api::RestoreStatus& restore);

// Whether a node with this server.properties or zoo.cfg cannot start without a key.
bool needs_backup_key(std::string_view file);

// Why the nodes cannot be given what a restore needs, in the words of the spec; empty: they can.
std::string restore_fault(const api::Bucket& bucket, const api::Backup& backup,
                          const api::RestoreFrom& from, const BackupKeyView& key);

// Adds the settings of the backup, if the nodes have a bucket and the key.
void give_backup_settings(const api::Bucket& bucket, const api::Backup& backup,
                          const BackupKeyView& key, api::ConfigEntries& settings);

// 16 hexadecimal digits that change with any of the texts.
std::string attempt_of(std::vector<std::string> texts);

}  // namespace millrace::kube_operator::reconcile
