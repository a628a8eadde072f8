// A server.properties that is mounted over the one of an image.
#pragma once

#include <string>
#include <vector>

#include "cli/container/container_facts.h"
#include "cli/container/image_variables.h"

namespace millrace::cli {

struct MountedSettings {
    // The file and the variables that win over it, for millrace-broker. Empty if no file is
    // mounted, or if the broker cannot read it and its settings have become variables.
    std::vector<std::string> arguments;
    std::string log_directories;
    std::string broker_id;  // of the file; empty if it has none
};

// Looks for such a file, and adds to the variables what the plan needs to know of it.
// Errors: invalid_argument.
Result<MountedSettings> read_mounted_settings(const Container& container, Image image,
                                              Variables& variables, Notices& notices);

}  // namespace millrace::cli
