// The schema registry of a command.
#pragma once

#include "cli/frame/options.h"
#include "lib/base/config.h"
#include "registry/client/client_settings.h"

namespace millrace::cli {

inline constexpr Option kRegistryOption{
    "registry", "url,...", "The schema registry; default MILLRACE_REGISTRY or the profile's."};
inline constexpr Option kRegistryConfigOption{
    "registry-config", "file",
    "The properties of a client of the registry, such as basic.auth.user.info and schema.registry.ssl.truststore.location."};

// Takes the first of these: the options, MILLRACE_REGISTRY, the properties of the cluster, and
// localhost:8081 for an everyday command whose cluster is localhost:9092.
Result<std::optional<registry::ClientSettings>> registry_of(const Options& options,
                                                            const Config& kafka_properties);

}  // namespace millrace::cli
