// One end of a TLS connection without any I/O: bytes in, bytes out. Not for other modules.
#pragma once

#include <string>

#include "lib/runtime/epoll/input_buffer.h"
#include "lib/tls/openssl_context.h"
#include "lib/tls/sending_state.h"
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
    // Returns the records of much text in a pooled buffer. All other records, and those that follow
    // these, are left for take_output(). Errors: io_error.
    Result<SharedBytes> encrypt(BytesView plain);
    void send_close_notify() { SSL_shutdown(x_ssl.get()); }
    // What is to be sent to the peer.
    Bytes take_output();

    // Leaves sending to the kernel, once all output has reached the socket. False: it stays here, for good. After true, encrypt()
    // must not be called, and there is no more output.
    bool hand_over(runtime::KernelTlsStream& socket);
    // After the hand-over: the first alert that is to be sent, and whether the peer has asked for what the kernel cannot do.
    const std::optional<runtime::TlsAlert>& alert() const { return x_alert; }
    bool must_close() const { return x_is_handed_over && (x_alert || x_is_asked_for_new_key); }

    // OpenSSL's callback for a session that a client may resume.
    static int on_session(SSL* ssl, SSL_SESSION* session);
    // OpenSSL's callback for its key log.
    static void on_secret(const SSL* ssl, const char* line);

 private:
    static BIO_METHOD* transport();
    static int on_verify(int is_valid, X509_STORE_CTX* verification);
    void add_output(BytesView bytes);
    void note_output(BytesView records);
    void watch_messages();
    void note_message(bool is_sent, int type, std::span<const unsigned char> message);
    // The error in OpenSSL's queue, with what to change.
    std::string explain() const;

    const OpensslContext& x_context;
    Owned<SSL, SSL_free> x_ssl;
    std::string x_server;  // "host:port", under which a client keeps its session
    std::optional<std::string> x_expected_host;
    std::string x_refusal;        // why the peer's certificate was refused
    BytesView x_input;            // during a call
    std::span<std::byte> x_room;  // during encrypt(): takes output as long as x_output is empty
    Bytes x_output;
    std::optional<SendingState> x_sending;  // while a hand-over is possible
    std::optional<runtime::TlsAlert> x_alert;
    bool x_is_handed_over = false;
    bool x_is_asked_for_new_key = false;
};

}  // namespace millrace::tls
