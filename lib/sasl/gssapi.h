// The mechanism GSSAPI (RFC 4752): Kerberos 5 by libgssapi_krb5.so.2, which is loaded by the first
// call of a function here. The entries are those of Java's Krb5LoginModule.
#pragma once

#include <memory>
#include <string>

#include "lib/sasl/jaas.h"
#include "lib/sasl/mechanism.h"

namespace millrace::runtime {
class Loop;
}

namespace millrace::sasl {

struct GssapiClientOptions {
    // The server's principal is service/host, with the host given to Login::begin.
    std::string service;
    // If not empty, the server's whole principal instead (zookeeper.server.principal).
    std::string server_principal;
    // The JVM options of the process, for -Djava.security.krb5.conf.
    std::string jvm_flags;
};

// Takes tickets by keyTab and principal, or from the ticket cache with useTicketCache=true. The KDC
// is asked on a thread of its own. Errors: unsupported (no library), invalid_argument (the entry).
Result<std::unique_ptr<Login>> make_gssapi_login(runtime::Loop& loop, const JaasEntry& entry,
                                                 GssapiClientOptions options);

// Accepts tickets for the entry's principal with the keys in its keyTab. Errors: as above.
Result<std::unique_ptr<ServerMechanism>> make_gssapi_server(const JaasEntry& entry,
                                                            std::string_view jvm_flags);

// The default realm of krb5.conf; empty if there is none or no library.
std::string default_kerberos_realm(std::string_view jvm_flags);

}  // namespace millrace::sasl
