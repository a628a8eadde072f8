// One end of a TLS connection without any I/O: bytes in, bytes out. Not for other modules.
#pragma once

#include <string>

#include "lib/runtime/epoll/input_buffer.h"
#include "lib/tls/openssl_context.h"
#include "lib/tls/stream.h"

namespace millrace::tls {

// After an error only take_output() is of use: it has the alert for the peer. The context outlives the engine.
class Engine {
 public:
    struct AnyServer {};

    // A server's end.
    explicit Engine(const Context& context);
    // A client's end.
    Engine(const Context& context, const runtime::Endpoint& server);
    // A client's end that checks no host name and resumes nothing.
    Engine(const Context& context, AnyServer);
    ~Engine();
    Engine(const Engine&) = delete;
    Engine& operator=(const Engine&) = delete;

    // Takes from input what the handshake needs, and says whether that is done. Errors: invalid_argument.
    Result<bool> handshake(BytesView& input);
    Session session() const;
    // Takes all of input. Errors: invalid_argument (the peer's refusal), malformed.
    Status decrypt(BytesView input, runtime::InputBuffer& plain);
    // Whether the peer has sent close_notify.
    bool input_ended() const {
        return (SSL_get_shutdown(x_ssl.get()) & SSL_RECEIVED_SHUTDOWN) != 0;
    }
    // Errors: io_error.
    Status encrypt(BytesView plain);
    void send_close_notify() { SSL_shutdown(x_ssl.get()); }
    // What is to be sent to the peer.
    Bytes take_output() { return std::exchange(x_output, {}); }

    // OpenSSL's callback for a session that a client may resume.
    static int on_session(SSL* ssl, SSL_SESSION* session);

 private:
    static BIO_METHOD* transport();
    static int on_verify(int is_valid, X509_STORE_CTX* verification);
    // The error in OpenSSL's queue, with what to change.
    std::string explain() const;

    const OpensslContext& x_context;
    Owned<SSL, SSL_free> x_ssl;
    std::string x_server;  // "host:port", under which a client keeps its session
    std::optional<std::string> x_expected_host;
    std::string x_refusal;  // why the peer's certificate was refused
    BytesView x_input;      // during a call
    Bytes x_output;
};

}  // namespace millrace::tls
