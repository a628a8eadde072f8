// A network all of whose connections speak TLS, for clients and servers that know nothing of it.
#pragma once

#include <memory>

#include "lib/tls/reloading_context.h"
#include "lib/tls/stream.h"

namespace millrace::tls {

// Accepted streams are those of make_server_stream; connect() answers after the handshake, as connect_stream does, and its time-out
// covers both steps. loop and plain outlive the result. Listeners, streams and attempts to connect may outlive it.
std::unique_ptr<runtime::Network> make_network(runtime::Loop& loop, runtime::Network& plain,
                                               std::shared_ptr<const ReloadingContext> context,
                                               ServerOptions options = {});

}  // namespace millrace::tls
