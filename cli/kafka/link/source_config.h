// Turns the client.properties of a source into settings of a link, which name no file.
#pragma once

#include <string>
#include <vector>

#include "cli/kafka/link/link_task.h"
#include "lib/base/result.h"

namespace millrace::cli {

struct SourceConfig {
    LinkSettings settings;           // with bootstrap.servers, if the file has it
    std::vector<std::string> notes;  // for the user; they quote no secret
};

// Resolves config providers, and reads key stores and trust stores into PEM text. Errors, each with
// the path: those of reading the file and its stores; invalid_argument for an incomplete login.
Result<SourceConfig> read_source_config(const std::string& path);

}  // namespace millrace::cli
