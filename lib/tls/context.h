// The keys, trusted certificates and rules from which TLS connections are made.
#pragma once

#include <memory>
#include <vector>

#include "lib/runtime/file_system.h"
#include "lib/tls/certificate.h"
#include "lib/tls/settings.h"

namespace millrace::tls {

// Serves both ends of a connection. It never changes, and may be used from any thread. A session is resumed only with the context
// that made it, so new trust applies to every later connection.
class Context {
 public:
    // Reads the stores. Errors: not_found, io_error, too_large (a file); malformed (a store); invalid_argument (a password, a key
    // that does not fit its certificate, no usable protocol or cipher suite); unsupported. No message holds a secret.
    static Result<std::shared_ptr<const Context>> load(runtime::FileSystem& files,
                                                       const Settings& settings);
    virtual ~Context() = default;

    virtual const Settings& settings() const = 0;
    // The certificate of each key in the key store.
    virtual const std::vector<Certificate>& certificates() const = 0;
    // Makes a handshake in memory, with this context as the client. Errors: invalid_argument, with the reason of the end that refused.
    virtual Status check_handshake_with(const Context& server) const = 0;
};

}  // namespace millrace::tls
