// Words of the commands that the tools run or suggest.
#pragma once

#include <string>
#include <string_view>

#include "cli/frame/options.h"

namespace millrace::cli {

// The text as one word of a POSIX shell, in single quotes.
std::string quoted_for_shell(std::string_view word);
// A path as a user types it into a shell in the working directory: quoted where that is needed.
std::string shown_path(const std::string& path);
// The options with which the user has named the cluster, each after a space.
std::string typed_selector(const Options& options);

}  // namespace millrace::cli
