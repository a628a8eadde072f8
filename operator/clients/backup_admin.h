// Asks the controller of a cluster about its backup, and orders and confirms a restore. Also reads
// what the members of an ensemble say of theirs.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "lib/kafka/backup.h"
#include "operator/clients/topic_link.h"

namespace millrace::kube_operator::server {

reconcile::BackupView backup_view_of(const kafka::DescribeBackupResponse& response);

// Adds one member's answer to GET /v1/backup. The view stays unset until a member knows something.
void add_member_backup(const nlohmann::json& answer, std::optional<reconcile::BackupView>& view);

// Gives nothing if the controller has not answered within two seconds.
void describe_backup(runtime::Loop& loop, const std::shared_ptr<TopicLink>& link,
                     std::move_only_function<void(std::optional<reconcile::BackupView>)> then);

kafka::RunBackupCommandRequest restore_request(const api::RestoreFrom& from);

// Waits a few seconds for the end of a command, and otherwise gives its ticket.
void run_backup_command(const std::shared_ptr<TopicLink>& link,
                        const kafka::RunBackupCommandRequest& request,
                        std::move_only_function<void(reconcile::RestoreAnswer)> then);

}  // namespace millrace::kube_operator::server
