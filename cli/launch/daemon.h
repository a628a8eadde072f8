// The option -daemon of Kafka's scripts.
#pragma once

#include <string_view>

#include "cli/frame/command.h"
#include "cli/frame/server_process.h"

namespace millrace::cli {

// Starts the command in the background, with its output appended to a file of this name in the log
// directory. Waits up to three seconds for a server to send its readiness notification. If the
// process fails before that, its output is shown. Returns the script's exit status.
Result<int> start_daemon(const Invocation& invocation, const ServerCommand& command,
                         std::string_view output_name);

}  // namespace millrace::cli
