// Shows the result of a verb. No control character in a name or a value reaches the terminal.
#pragma once

#include <string>
#include <string_view>

#include "lib/base/result.h"

namespace millrace::cli {

// A list of flat objects with the same keys becomes one table. An object that holds such lists
// becomes a line for each field, and a table for each list. Errors: those of read_json.
Result<std::string> json_tables(std::string_view json);

}  // namespace millrace::cli
