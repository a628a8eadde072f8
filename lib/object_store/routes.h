// The networks over which a store reaches its servers: with or without TLS and a proxy.
#pragma once

#include <memory>
#include <vector>

#include "lib/object_store/configuration.h"

namespace millrace::object_store {

struct Routes {
    runtime::Network* to_store = nullptr;
    runtime::Network* to_credentials = nullptr;
    std::vector<std::unique_ptr<runtime::Network>> layers;
};

// Reads the trusted authorities, if a server has TLS. Errors: invalid_argument, sealed.
Result<Routes> open_routes(runtime::Runtime runtime, const HttpConfiguration& configuration);

}  // namespace millrace::object_store
