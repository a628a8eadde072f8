// The one implementation of Context. Not for other modules.
#pragma once

#include <map>

#include "lib/tls/context.h"
#include "lib/tls/store_reader.h"

namespace millrace::tls {

using OwnedSession = Owned<SSL_SESSION, SSL_SESSION_free>;

// The bytes of the stores and revocation lists that settings name.
struct StoreFiles {
    Bytes key_store;
    Bytes trust_store;
    std::vector<Bytes> crls;

    // Errors: not_found, io_error, too_large.
    static Result<StoreFiles> read(runtime::FileSystem& files, const Settings& settings);
    // SHA-256 over all of them.
    std::string fingerprint() const;
};

class OpensslContext final : public Context {
 public:
    static Result<std::shared_ptr<const Context>> make(const Settings& settings,
                                                       const StoreFiles& files);
    static const OpensslContext& of(const Context& context) {
        return static_cast<const OpensslContext&>(context);
    }

    const Settings& settings() const override { return x_settings; }
    const std::vector<Certificate>& certificates() const override { return x_certificates; }
    Status check_handshake_with(const Context& server) const override;

    SSL_CTX* native() const { return x_native.get(); }
    const std::string& fingerprint() const { return x_fingerprint; }

    // A client's sessions for resumption, the latest one of each server.
    void keep_session(const std::string& server, OwnedSession session) const;
    void offer_session(const std::string& server, SSL* connection) const;

 private:
    Status use_key_store(BytesView content);
    Status use_trust_store(BytesView content);
    // Of several keys: the one that names the host asked for, or whose issuer the server accepts.
    static int choose_key(SSL* connection, void* context);

    Settings x_settings;
    std::string x_fingerprint;
    Owned<SSL_CTX, SSL_CTX_free> x_native{SSL_CTX_new(TLS_method())};
    std::vector<KeyEntry> x_keys;
    std::vector<Certificate> x_certificates;  // in the order of x_keys
    Owned<CRYPTO_RWLOCK, CRYPTO_THREAD_lock_free> x_sessions_lock{CRYPTO_THREAD_lock_new()};
    mutable std::map<std::string, OwnedSession> x_sessions;
};

}  // namespace millrace::tls
