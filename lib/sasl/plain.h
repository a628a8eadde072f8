// The mechanism PLAIN (RFC 4616). The password travels as it is, so it belongs inside TLS.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "lib/sasl/mechanism.h"

namespace millrace::sasl {

std::unique_ptr<Login> make_plain_login(std::string_view user, std::string_view password);

// `passwords` are by the name of the user.
std::unique_ptr<ServerMechanism> make_plain_server(std::map<std::string, std::string> passwords);

}  // namespace millrace::sasl
