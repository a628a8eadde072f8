#include "lib/runtime/version.h"

#include <fmt/format.h>

#include "lib/runtime/revision.h"

namespace millrace::runtime {
namespace {

// The format that these programs write (docs/formats.md).
constexpr int kStoredFormat = 16;

}  // namespace

std::string_view version() {
    return MILLRACE_VERSION;
}
std::string_view revision() {
    return kRevision;
}
std::string version_line(std::string_view program) {
    return fmt::format("{} {} ({}) stored format {}", program, version(), revision(),
                       kStoredFormat);
}

}  // namespace millrace::runtime
