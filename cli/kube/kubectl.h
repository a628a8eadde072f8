// Runs kubectl with a command's --namespace, --context and --kubeconfig.
#pragma once

#include "cli/frame/options.h"

namespace millrace::cli {

// Returns what it prints for two or more words. Its errors go to standard error as they are.
// `before` precedes it in the line of the shell. Errors: io_error.
Result<std::string> run_kubectl(const Options& options, const std::vector<std::string>& words,
                                std::string_view before = ": |");

}  // namespace millrace::cli
