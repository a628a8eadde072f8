// What the rest of the program knows of an X.509 certificate.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "lib/base/time.h"

namespace millrace::tls {

struct Certificate {
    std::string subject;                 // RFC 2253, as Java's X500Principal.getName() spells it
    std::string issuer;                  // likewise
    std::string common_name;             // the most specific CN of the subject; may be empty
    std::vector<std::string> dns_names;  // subject alternative names
    std::vector<std::string> addresses;  // likewise, as runtime::canonical_address spells them
    WallTime not_after;

    bool operator==(const Certificate&) const = default;
    // Whether it is valid for a host name or an IP address (RFC 2818). The common name counts only for a host name, and only when
    // there are no DNS names. No name is looked up.
    bool names_host(std::string_view host) const;
};

}  // namespace millrace::tls
