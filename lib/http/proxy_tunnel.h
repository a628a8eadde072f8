// A network whose connections go through an HTTP proxy, by CONNECT (RFC 9110, section 9.3.6).
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "lib/runtime/loop.h"
#include "lib/runtime/network.h"

namespace millrace::runtime {

// Gives USER:PASSWORD, at once or later. It is called for each connection.
using ProxyLogin = std::function<void(std::move_only_function<void(Result<std::string>)>)>;

// The proxy resolves the names. `login` may be null. Destroying the network ends its attempts.
// connect fails with invalid_argument if the proxy forbids the connection.
std::unique_ptr<Network> make_proxy_network(Loop& loop, Network& direct, Endpoint proxy,
                                            ProxyLogin login);

}  // namespace millrace::runtime
