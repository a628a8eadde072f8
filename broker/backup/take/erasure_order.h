// Runs purge and retire on the controller, which knows more about its own cluster than the cuts do.
#pragma once

#include "broker/backup/context/control_context.h"
#include "broker/backup/format/purge.h"

namespace millrace::broker::backup {

Job<kafka::RunBackupCommandResponse> erase_on_order(ControlContext& context,
                                                    archive::Command command, events::Asker by,
                                                    std::shared_ptr<archive::Progress> progress);

}  // namespace millrace::broker::backup
