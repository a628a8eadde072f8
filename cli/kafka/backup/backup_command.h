// millrace backup.
#pragma once

#include "cli/frame/command.h"

namespace millrace::cli {

int backup_command(const Invocation& invocation);

}  // namespace millrace::cli
