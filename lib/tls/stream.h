// TLS over any other stream. Limits, pauses and runtime::HalfCloseHandler mean what they mean on a plain stream.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "lib/runtime/loop.h"
#include "lib/runtime/network.h"
#include "lib/tls/context.h"

namespace millrace::tls {

class HandshakeGate;

// What a handshake has settled.
struct Session {
    std::string protocol;             // "TLSv1.3"
    std::optional<Certificate> peer;  // verified; absent when a client showed none
    bool resumed = false;
};

struct ServerOptions {
    Duration handshake_timeout = 10s;  // from the accept on
    // Port unification: a client whose first bytes are no TLS handshake is served in plain text.
    bool allow_plaintext = false;
    // Of the stream's loop: each step of the handshake waits for it. Null: none waits.
    std::shared_ptr<HandshakeGate> gate;
    // Called on the stream's loop when the handshake is done, before the first on_bytes. An error closes the stream with it.
    std::function<Status(const Session&, const runtime::Endpoint& peer)> on_handshake;
    // Called on the stream's loop with the error that on_closed will give, when the stream ends before it has opened.
    std::function<void(const Error&, const runtime::Endpoint& peer)> on_failure;
    // Called on the stream's loop when the kernel has taken over the sending.
    std::function<void()> on_kernel_sends;
};

// The server's end of an accepted stream. The handshake runs at once; what is written meanwhile waits for it. When it fails, on_closed
// gives the reason and what to change: invalid_argument (one end refused the other), timed_out, busy (the gate), or connection_lost.
// A peer that leaves without having sent a byte, as a port check does, ends the stream with ok.
std::unique_ptr<runtime::Stream> make_server_stream(runtime::Loop& loop,
                                                    std::unique_ptr<runtime::Stream> accepted,
                                                    std::shared_ptr<const Context> context,
                                                    ServerOptions options = {});

// Makes the client's handshake on a connected stream; done runs in a later turn, with the errors above. server is the name that is
// sent (SNI) and verified, and under which the session is kept for resumption. In TLS 1.3 a server's refusal of the client's
// certificate comes afterwards, as on_closed(invalid_argument).
void connect_stream(runtime::Loop& loop, std::unique_ptr<runtime::Stream> connected,
                    std::shared_ptr<const Context> context, const runtime::Endpoint& server,
                    Duration timeout, runtime::Network::ConnectCallback done);

// Like connect_stream, but returns the client's end at once. What is written waits for the
// handshake, and on_closed reports its failure.
std::unique_ptr<runtime::Stream> make_client_stream(runtime::Loop& loop,
                                                    std::unique_ptr<runtime::Stream> connected,
                                                    std::shared_ptr<const Context> context,
                                                    const runtime::Endpoint& server,
                                                    Duration timeout);

// The session of a stream made here. nullptr for any other stream, for a plain client of a unified port, and during the handshake.
const Session* session_of(const runtime::Stream& stream);

}  // namespace millrace::tls
