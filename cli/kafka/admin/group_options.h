// The checks of options that the tools for groups share.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cli/frame/options.h"

namespace millrace::cli {

// What Java's tools check before they connect. Returns the message, or nothing. `scenarios` are the
// options that can say where --reset-offsets moves the offsets.
std::optional<std::string> group_tool_misuse(const Options& options,
                                             std::span<const std::string_view> scenarios);

// Returns the elements of a list in the spelling of the known ones. Errors: invalid_argument.
Result<std::vector<std::string>> known_names(std::string_view text, std::string_view kind,
                                             std::span<const std::string_view> known);

}  // namespace millrace::cli
