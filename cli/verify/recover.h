// millrace recover: replays the journals of a broker that is not running.
#pragma once

#include "cli/frame/command.h"

namespace millrace::cli {

int recover_directories(const Invocation& invocation);

}  // namespace millrace::cli
