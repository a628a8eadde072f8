// The HTTP client on the loop: connections to one server, each with one request at a time.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "lib/http/http_response_parser.h"
#include "lib/runtime/life.h"
#include "lib/runtime/loop.h"
#include "lib/runtime/network.h"

namespace millrace::runtime {

inline constexpr Duration kHttpSilenceMax = 10s;

// Ends a call to a server that keeps sending a byte now and then.
inline constexpr Duration kHttpCallTimeMax = 900s;

// Errors: invalid_argument if the method, the path or a header would change the form of the request.
Status check_request(const HttpRequest& request);

struct HttpCall {
    // Any method but HEAD. The pool sets content-length, and host and user-agent if they are missing.
    // The pseudo-header ":path" is sent as it is, in place of the encoded path.
    HttpRequest request;
    SharedBytes body;  // is sent without a copy, if the request has no body of its own
    // Sends "Expect: 100-continue", and the body waits for the server's word, or a second.
    bool asks_first = false;
    // A call without a body is sent once more if a kept connection ends before any answer.
    bool is_repeatable = false;
    std::uint64_t answer_bytes_max = 1 << 20;
    std::uint64_t refusal_bytes_max = HttpResponseParser::kErrorBytesMax;
    // The call fails if no byte is sent or received for this long.
    Duration silence_max = kHttpSilenceMax;
    Duration time_max = kHttpCallTimeMax;
    // The call fails if it has not got a connection of the pool by then.
    Instant start_by{Duration::max()};
    // Runs in a later turn, and may destroy the pool. Any status is a value. Errors:
    // connection_lost, timed_out, malformed, and invalid_argument from check_request or if TLS
    // refuses the server.
    std::move_only_function<void(Result<ReceivedResponse>)> done;
};

struct PoolLimits {
    std::size_t connections_max = 1;
    Duration connect_timeout = kHttpSilenceMax;  // with the TLS handshake
    // S3 closes a connection that was idle for 20 s, and our own servers after 60 s.
    Duration idle_max = 15s;
    // The name stands for many servers. A connection is then used for five minutes at most. After a
    // failure or a sign of overload, all are replaced, and the name's next address is tried first.
    bool has_many_servers = false;
};

class ConnectionPool {
 public:
    ConnectionPool(Loop& loop, Network& network, Endpoint server, PoolLimits limits = {});
    ~ConnectionPool();

    // Callers bound the number of their calls.
    void send(HttpCall call);
    std::size_t waiting() const { return x_waiting.size(); }

 private:
    class Connection;

    void refuse(HttpCall call, Error error);
    void start_waiting();
    Connection* free_connection();

    Loop& x_loop;
    Network& x_network;
    const Endpoint x_server;
    const PoolLimits x_limits;
    std::vector<std::unique_ptr<Connection>> x_connections;
    std::deque<HttpCall> x_waiting;
    std::uint64_t x_generation = 0;  // connections of an earlier one take no further call
    Life x_life;
};

}  // namespace millrace::runtime
