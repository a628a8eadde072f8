// Checks and stores the orders that begin and end a restore.
#pragma once

#include "broker/backup/context/control_context.h"
#include "broker/backup/format/cut_check.h"
#include "broker/backup/format/selection.h"

namespace millrace::broker::backup {

// Returns the id of the restore, which may be one that is running already. `own` is of this
// cluster's own backup.
Job<kafka::RunBackupCommandResponse> order_restore(ControlContext& context,
                                                   archive::Command command, archive::Currency own,
                                                   const events::Asker& by);
// Returns the plan of that restore as notes, and its obstacles as faults. It changes nothing.
Job<kafka::RunBackupCommandResponse> preview_restore(ControlContext& context,
                                                     archive::Command command,
                                                     archive::Currency own,
                                                     std::shared_ptr<archive::Progress> progress);
Job<kafka::RunBackupCommandResponse> cancel_restore(ControlContext& context,
                                                    archive::Command command,
                                                    const events::Asker& by);
// Lets other clusters restore to the time that the status names.
Job<kafka::RunBackupCommandResponse> attest_currency(ControlContext& context,
                                                     archive::Currency own);
// Ends the hold of retention, and resumes the links.
Job<kafka::RunBackupCommandResponse> confirm_restore(ControlContext& context,
                                                     const events::Asker& by);

inline constexpr std::string_view kRetentionHold = "millrace.retention.hold";

// Makes a running restore delete what it has created, and fail.
void abandon(kafka::RestoreOrder& order, std::string why);

// Tells that the restore has reached its present state.
events::Event restore_event(const kafka::RestoreOrder& order, const events::Asker& by = {});

}  // namespace millrace::broker::backup
