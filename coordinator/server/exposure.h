// Which ports of a server other machines can use without authentication.
#pragma once

#include <optional>
#include <string>

#include "coordinator/database/options.h"

namespace millrace::coordinator::server {

// What the AdminServer offers to anyone on the network, as a line for the log. Nothing if it is
// disabled, listens on loopback or requires a client certificate.
std::optional<std::string> admin_exposure(const ServerOptions& options);

}  // namespace millrace::coordinator::server
