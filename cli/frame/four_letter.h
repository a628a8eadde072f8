// Sends one of ZooKeeper's four-letter words and waits for the answer.
#pragma once

#include <string>
#include <string_view>

#include "cli/frame/event_runner.h"
#include "lib/base/result.h"

namespace millrace::cli {

// network: null for plain text. Errors: connection_lost, timed_out, too_large (more than 64 KiB).
Result<std::string> ask_four_letters(EventRunner& runner, const runtime::Endpoint& server,
                                     std::string_view word, runtime::Network* network = nullptr);

}  // namespace millrace::cli
