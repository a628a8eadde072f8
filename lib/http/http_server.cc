#include "lib/http/http_server.h"

#include <algorithm>
#include <map>
#include <utility>

#include "lib/http/http_connection.h"

namespace millrace::runtime {
namespace {

constexpr int kStatusWhenFull = 503;
// All connections together may hold this much for their peers, and several times what the largest
// holds, so that a few readers of a large answer do not push each other out.
constexpr std::size_t kHeldBytesMax = 16UZ << 20;
constexpr std::size_t kLargeAnswersMax = 4;

class StreamHttpServer final : public HttpServer, public HttpConnectionOwner {
 public:
    StreamHttpServer(Loop& loop, Network& network, const HttpServerOptions& options)
        : x_loop(loop), x_network(network), x_options(options) {}

    Status start(const Endpoint& at, Handler handler) override {
        x_handler = std::move(handler);
        x_listener = TRY(x_network.listen(
            at, {}, [this](std::unique_ptr<Stream> stream) { accept(std::move(stream)); }));
        return {};
    }

    Endpoint local() const override {
        return x_listener == nullptr ? Endpoint{} : x_listener->local();
    }

 private:
    void accept(std::unique_ptr<Stream> stream) {
        const bool full = open_count() >= x_options.connections_max && !drop_stalest(0);
        const std::uint64_t id = x_next_id++;
        const auto connection = std::make_shared<HttpConnection>(id, x_loop, x_options, *this);
        x_connections.emplace(id, connection);
        connection->start(std::move(stream));
        if (full) {
            connection->refuse(kStatusWhenFull, "too many connections");
        }
    }

    std::size_t open_count() const {
        return static_cast<std::size_t>(std::ranges::count_if(
            x_connections, [](const auto& entry) { return entry.second->is_open(); }));
    }

    // Drops the connection that has waited longest for its peer, among those that hold at least so
    // many bytes. Transfers go last. False if every such connection is being answered.
    bool drop_stalest(std::size_t held_bytes_min) {
        HttpConnection* stalest = nullptr;
        std::pair<bool, Instant> lowest;
        for (const auto& [id, connection] : x_connections) {
            if (!connection->is_open() || connection->is_being_answered() ||
                connection->held_bytes() < held_bytes_min) {
                continue;
            }
            const std::pair rank(connection->is_transferring(), connection->last_progress());
            if (stalest == nullptr || rank < lowest) {
                stalest = connection.get();
                lowest = rank;
            }
        }
        if (stalest != nullptr) {
            stalest->drop();
        }
        return stalest != nullptr;
    }

    bool holds_too_much() const {
        std::size_t total = 0;
        std::size_t largest = 0;
        for (const auto& [id, connection] : x_connections) {
            const std::size_t held = connection->held_bytes();
            total += held;
            largest = std::max(largest, held);
        }
        return total > kHeldBytesMax + (kLargeAnswersMax * largest);
    }

    // A connection that holds no more than its share of the limit is never dropped for memory.
    void on_growth() override {
        while (holds_too_much() && drop_stalest(kHeldBytesMax / x_connections.size())) {
        }
    }

    void on_request(const HttpRequest& request, std::shared_ptr<HttpResponder> responder) override {
        // A copy: the handler may destroy the server.
        const Handler handler = x_handler;
        handler(request, std::move(responder));
    }

    void on_ended(HttpConnection& connection) override { x_connections.erase(connection.id()); }

    Loop& x_loop;
    Network& x_network;
    const HttpServerOptions x_options;
    Handler x_handler;
    std::unique_ptr<Listener> x_listener;
    std::uint64_t x_next_id = 0;
    std::map<std::uint64_t, std::shared_ptr<HttpConnection>> x_connections;
};

}  // namespace

std::unique_ptr<HttpServer> make_http_server(Loop& loop, Network& network,
                                             const HttpServerOptions& options) {
    return std::make_unique<StreamHttpServer>(loop, network, options);
}

}  // namespace millrace::runtime
