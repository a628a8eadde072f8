// Values that stand elsewhere (KIP-297): ${file:/etc/kafka/secrets:key}, ${env:NAME}, ${directory:/etc/kafka:name}.
#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>

#include "lib/base/config.h"
#include "lib/base/result.h"

namespace millrace::kafka {

struct ValueSources {
    std::function<Result<std::string>(const std::string& path)> read_file;
    const std::map<std::string, std::string>& environment;
};

// Replaces variables with the values that config.providers can find, and marks those entries as
// provided. A provider that one layer declares counts in all. As in Kafka, a variable without a
// value stays as it stands. Errors, each with the key: those of reading a file; invalid_argument
// for a file that cannot be parsed, a misspelled limit, or a variable that allowed.paths or
// allowlist.pattern forbids; unsupported for a provider of another class than Kafka's three.
Status resolve_variables(std::span<ConfigSource> layers, const ValueSources& sources);

// The message with "[hidden]" in place of each provided value of the layers, and of its parts, such
// as a host in a list of addresses. It is for the checks that run after Config::build.
std::string hide_provided_values(std::string message, std::span<const ConfigSource> layers);

}  // namespace millrace::kafka
