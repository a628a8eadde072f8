// The name of this machine, and the addresses of others.
#pragma once

#include <string>
#include <vector>

namespace millrace::runtime {

// The name that the machine's own address has, as java.net.InetAddress.getCanonicalHostName gives it: "kafka-1.example.org". The
// address where it has no name. Where the host name cannot be resolved: the address of a network interface, or "localhost" without
// one. Asks the resolver, so it may block.
std::string canonical_host_name();

// The IP addresses of a host; none when its name cannot be resolved. Asks the resolver, so it may block.
std::vector<std::string> resolve_host(const std::string& name);

}  // namespace millrace::runtime
