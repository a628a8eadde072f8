// Sends changes to the replica that writes.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "lib/http/connection_pool.h"
#include "lib/http/http.h"
#include "lib/jobs/signal.h"
#include "registry/api/reply.h"

namespace millrace::registry {

// The generation of the group in which the sender took the receiver for the writer.
inline constexpr const char* kGenerationHeader = "x-millrace-generation";
// The user whose certificate the sender has checked, percent-encoded.
inline constexpr const char* kCallerHeader = "x-millrace-caller";

class Forwarder {
 public:
    // `network` speaks TLS if the replicas do.
    Forwarder(runtime::Loop& loop, runtime::Network& network, bool has_tls)
        : x_loop(loop), x_network(network), x_scheme(has_tls ? "https://" : "http://") {}

    // Gives up when `is_deposed` says that the group has elected another writer.
    // Errors: invalid_argument if no further try can succeed. After any other error, the writer may
    // have made the change.
    jobs::Job<Reply> send(const runtime::HttpRequest& request, std::string url,
                          std::int32_t generation, Instant deadline,
                          std::function<bool()> is_deposed);

 private:
    runtime::Loop& x_loop;
    runtime::Network& x_network;
    std::string x_scheme;
    std::string x_url;
    // Jobs keep the connections to an earlier writer for as long as they wait for it.
    std::shared_ptr<runtime::ConnectionPool> x_pool;
};

}  // namespace millrace::registry
