// The mechanism DIGEST-MD5 (RFC 2831) with the quality of protection "auth". It is ZooKeeper's login
// by password. The password does not travel, but whoever records a login can try passwords against it.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "lib/sasl/mechanism.h"

namespace millrace::sasl {

// What is logged in to: the two parts of digest-uri. The server's name is also its realm.
struct DigestService {
    std::string protocol;
    std::string server_name;
};

// The server speaks first, so the first token is empty. The exchange is complete when the server has
// proved that it knows the password too. Errors of a step: malformed, unsupported, invalid_argument.
std::unique_ptr<Login> make_digest_md5_login(DigestService service, std::string user,
                                             std::string password);

// `users` holds the passwords by name. The identity is always the user who has proved a password,
// whatever authzid says. Errors of a step: malformed, unsupported, invalid_argument.
std::unique_ptr<ServerMechanism> make_digest_md5_server(DigestService service,
                                                        std::map<std::string, std::string> users);

}  // namespace millrace::sasl
