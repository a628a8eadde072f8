// What this build calls itself.
#pragma once

#include <string>
#include <string_view>

namespace millrace::runtime {

// The version of the project, MAJOR.MINOR.PATCH.
std::string_view version();
// The commit it was built from, 12 digits; "unknown" when the sources do not name one.
std::string_view revision();
// What --version prints: "PROGRAM VERSION (REVISION) stored format N". Scripts take words from it
// by their position, so it stays one line and grows only at its end.
std::string version_line(std::string_view program);

}  // namespace millrace::runtime
