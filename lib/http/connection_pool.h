// HTTP connections to one server, each with one request at a time. Nothing is repeated here.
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

namespace millrace::object_store {

inline constexpr Duration kSilenceMax = 10s;

struct Exchange {
    std::string head;
    SharedBytes body;
    // The head has "Expect: 100-continue", so the body waits for the server's word, or a second.
    bool asks_first = false;
    std::uint64_t answer_bytes_max = 1 << 20;
    // The exchange fails if no byte is sent or received for this long.
    Duration silence_max = kSilenceMax;
    // The exchange fails if it has not got a connection of the pool by then.
    Instant start_by;
    // Runs in a later turn, and may destroy the pool. Any status is a value. Errors:
    // connection_lost, timed_out, malformed, and invalid_argument if TLS refuses the server.
    std::move_only_function<void(Result<Answer>)> done;
};

class ConnectionPool {
 public:
    ConnectionPool(runtime::Loop& loop, runtime::Network& network, runtime::Endpoint server,
                   std::size_t connections_max);
    ~ConnectionPool();

    // Callers bound the number of their exchanges.
    void send(Exchange exchange);

 private:
    class Connection;

    void start_waiting();
    Connection* free_connection();

    runtime::Loop& x_loop;
    runtime::Network& x_network;
    const runtime::Endpoint x_server;
    const std::size_t x_connections_max;
    std::vector<std::unique_ptr<Connection>> x_connections;
    std::deque<Exchange> x_waiting;
    runtime::Life x_life;
};

}  // namespace millrace::object_store
