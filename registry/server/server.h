// One replica of the schema registry, with its HTTP server.
#pragma once

#include <functional>
#include <memory>

#include "registry/api/examination.h"
#include "registry/server/options.h"

namespace millrace::registry {

class Server {
 public:
    virtual ~Server() = default;

    // Errors: address_in_use, invalid_argument.
    virtual Result<runtime::Endpoint> listen(const runtime::Endpoint& at) = 0;
    // Takes no more requests, finishes those that it has, and leaves the group of the replicas.
    virtual void stop(std::function<void()> then) = 0;
};

// `callers` is the network with TLS, if the registry has it.
std::unique_ptr<Server> make_server(runtime::Loop& loop, runtime::Network& callers,
                                    runtime::Network& brokers, Options options,
                                    const Formats& formats);

}  // namespace millrace::registry
