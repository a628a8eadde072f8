// Checks and stores the orders that begin and end a restore.
#pragma once

#include "broker/backup/context/control_context.h"
#include "broker/backup/format/selection.h"

namespace millrace::broker::backup {

// Returns the id of the restore, which may be one that is running already. own_whole_at_ms is when
// this cluster's own backup was last known to be complete.
Job<kafka::RunBackupCommandResponse> order_restore(ControlContext& context,
                                                   archive::Command command,
                                                   std::int64_t own_whole_at_ms,
                                                   const events::Asker& by);
// Ends the hold of retention, and resumes the links.
Job<kafka::RunBackupCommandResponse> confirm_restore(ControlContext& context,
                                                     const events::Asker& by);

inline constexpr std::string_view kRetentionHold = "millrace.retention.hold";

// Tells that the restore has reached its present state.
events::Event restore_event(const kafka::RestoreOrder& order, const events::Asker& by = {});

}  // namespace millrace::broker::backup
