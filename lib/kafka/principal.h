// Who a client is, as ACLs, quotas and delegation tokens name it.
#pragma once

#include <string>

namespace millrace::kafka {

// Kafka's KafkaPrincipal. The default is that of a client that has not logged in.
struct Principal {
    std::string type = "User";
    std::string name = "ANONYMOUS";

    auto operator<=>(const Principal&) const = default;
    // "User:alice".
    std::string to_string() const { return type + ":" + name; }
};

}  // namespace millrace::kafka
