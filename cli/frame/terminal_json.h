// JSON that is safe to print.
#pragma once

#include <string>
#include <string_view>

namespace millrace::cli {

// The same value on one line, with escapes for all that a terminal would hide or act on.
std::string json_for_terminal(std::string_view json);

}  // namespace millrace::cli
