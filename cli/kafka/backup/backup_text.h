// What `millrace backup` prints. A figure that is not known is never shown as 0.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "cli/kafka/backup/backup_verdicts.h"

namespace millrace::cli {

using CommandOutcome = kafka::RunBackupCommandResponse;

// "cut 12 of 2026-03-01T12:30:00.250Z", and whether it is partial.
std::string cut_text(const kafka::BackupCut& cut);
// "1.5 GiB of 3 GiB (50 %)"; empty if nothing is known.
std::string bytes_done_text(std::int64_t done, std::int64_t total);
// A line for each sentence.
std::string sentences_text(std::span<const std::string> sentences);

std::string backup_status_text(const BackupView& backup, std::int64_t now_ms);
std::string backup_status_json(const BackupView& backup, std::int64_t now_ms);
std::string backup_list_text(const CommandOutcome& list);
std::string backup_list_json(const CommandOutcome& list);
std::string verification_text(const CommandOutcome& outcome, bool is_quick);
std::string verification_json(const CommandOutcome& outcome);

// The state, the progress and the time left, in one line without a line end.
std::string restore_progress_text(const RestoreView& restore);
// What to add to the refusal of an order whose target is the result of a restore; often empty.
std::string earlier_restore_text(const BackupView& backup, std::string_view new_name);
// The report of a restore that has ended well, and the next step. `connection` is BackupTask's.
std::string restore_report_text(const RestoreView& restore, std::string_view connection);

}  // namespace millrace::cli
