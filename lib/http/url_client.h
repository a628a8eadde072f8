// Whole requests and responses for the server at a URL, over a pool of connections.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "lib/http/connection_pool.h"

namespace millrace::runtime {

struct ServerUrl {
    Endpoint address;
    bool has_tls = false;

    // Reads "http://host:port" or "https://host:port". The port is optional. Errors: invalid_argument.
    static Result<ServerUrl> parse(std::string_view url);
    // The value of the Host header, which leaves out the usual port.
    std::string host() const;
};

// Puts TLS over a network. lib/tls/https.h makes one.
using TlsLayer = std::function<Result<std::unique_ptr<Network>>(Loop&, Network&)>;

struct UrlClientOptions {
    std::string base_url;  // without a path
    TlsLayer tls;          // https needs it
    PoolLimits pool = {.connections_max = 4, .connect_timeout = 5s};
    Duration silence_max = 30s;
    Duration time_max = kHttpCallTimeMax;
    std::size_t response_bytes_max = 1 << 20;
    std::size_t requests_max = 1024;  // that wait for a connection
};

class UrlClient {
 public:
    using Callback = std::move_only_function<void(Result<HttpResponse>)>;

    // A bad URL or store is the error of each request.
    UrlClient(Loop& loop, Network& network, UrlClientOptions options);

    // `then` runs in a later turn, unless the client is gone, and may destroy it. Any status is a
    // value. Errors: connection_lost (also if TLS fails), timed_out, too_large (with the status as
    // its peer_code), busy, and invalid_argument if nothing could be sent. Only a GET is repeated,
    // once, if the server closes a kept connection in place of an answer.
    void request(HttpRequest request, Callback then);

 private:
    Status open(Network& network);
    Status admit(const HttpRequest& request) const;
    Result<HttpResponse> response_of(Result<ReceivedResponse> received) const;

    Loop& x_loop;
    const UrlClientOptions x_options;
    std::string x_host;
    std::unique_ptr<Network> x_secure;
    std::unique_ptr<ConnectionPool> x_pool;
    Status x_opened;
    Life x_life;
};

}  // namespace millrace::runtime
