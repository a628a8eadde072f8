// Decides from the controller's descriptions whether a backup works, and whether waiting is over.
#pragma once

#include <cstdint>
#include <string>

#include "lib/kafka/backup.h"

namespace millrace::cli {

using BackupView = kafka::DescribeBackupResponse;
using RestoreView = BackupView::Restore;

// -1 without a whole cut. The controller's clock may be ahead of this one.
std::int64_t backup_age_ms(const BackupView& backup, std::int64_t now_ms);
// Whether the controller checks its backup, and has no result yet.
bool awaits_check(const BackupView& backup);
// Why the backup does not work; empty if it does.
std::string backup_failure(const BackupView& backup, std::int64_t now_ms);

struct BackupVerdict {
    enum Kind : std::uint8_t {
        done,
        waiting,
        doubtful,  // waiting is in vain, unless a new controller has not read everything yet
        failed,
    };
    Kind kind = done;
    std::string text = {};  // what is waited for, or why that is in vain
};

BackupVerdict await_restore(const BackupView& backup, std::int64_t id);
BackupVerdict await_cancellation(const BackupView& backup, std::int64_t id);

// Waits for a whole cut that was begun after the first look. It compares no clocks.
class FreshCutWait {
 public:
    BackupVerdict look(const BackupView& backup);

 private:
    std::int64_t x_whole_at_ms = -1;
    int x_values_seen = 0;
};

}  // namespace millrace::cli
