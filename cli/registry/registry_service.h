// Runs one replica of the registry as the whole process.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "lib/tls/certificate.h"
#include "lib/tls/settings.h"
#include "registry/server/options.h"

namespace millrace::cli {

struct RegistryListener {
    runtime::Endpoint at;
    bool has_tls = false;
};

struct RegistryPlan {
    std::vector<RegistryListener> listeners;  // the other replicas use the first one
    registry::Options options;
    // It is set if a listener has TLS, and is called again and again to find renewed certificates.
    std::function<Result<tls::Settings>()> read_tls;
    // The part of a caller's certificate that names its user. Null: it is no login.
    std::string tls::Certificate::* user_name = nullptr;
    std::string_view port_option = "--port";  // for messages
    std::string_view announcement;            // printed when the topic has been read
};

// Returns when the process is interrupted. Errors: those of the TLS stores and of the listeners.
Status serve_registry(RegistryPlan plan);

}  // namespace millrace::cli
