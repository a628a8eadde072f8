#include "lib/http/connection_pool.h"

#include <fmt/format.h>

#include <optional>

namespace millrace::object_store {
namespace {

constexpr Duration kProgressCheck = 1s;
// S3 closes a connection that was idle for 20 s.
constexpr Duration kIdleMax = 15s;
// Ends an exchange with a server that keeps sending a byte now and then.
constexpr Duration kExchangeMax = 900s;

}  // namespace

// A place in the pool. It connects whenever it gets an exchange and has no stream.
class ConnectionPool::Connection final : private runtime::StreamHandler {
 public:
    explicit Connection(ConnectionPool& pool) : x_pool(pool), x_loop(pool.x_loop) {}
    ~Connection() override { x_loop.cancel(x_timer); }
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    bool is_free() const { return !x_exchange; }
    bool is_open() const { return x_stream && x_is_reusable; }

    void start(Exchange exchange) {
        x_loop.cancel(x_timer);
        x_exchange = std::move(exchange);
        if (is_open()) {
            send_head();
            return;
        }
        x_stream.reset();
        x_pool.x_network.connect(
            x_pool.x_server, kSilenceMax,
            x_life.guard([this](Result<std::unique_ptr<runtime::Stream>> stream) {
                if (!stream) {
                    finish(fail(std::move(stream).error()));
                    return;
                }
                x_stream = std::move(*stream);
                x_stream->set_handler(this);
                send_head();
            }));
    }

 private:
    void send_head() {
        x_is_reusable = true;
        x_parser.emplace(x_exchange->answer_bytes_max);
        const std::size_t size = x_exchange->head.size() + x_exchange->body.size();
        x_stream->set_limits({.output_bytes_max = runtime::StreamLimits().output_bytes_max + size});
        x_stream->write(to_bytes(x_exchange->head));
        if (!x_exchange->asks_first) {
            send_body();
        }
        x_started = x_progressed = x_loop.now();
        check_later();
    }

    void send_body() {
        if (!x_exchange->body.empty()) {
            x_stream->write_shared(std::exchange(x_exchange->body, {}));
        }
    }

    void check_later() {
        x_queued = x_stream->queued_bytes();
        x_timer = x_loop.run_after(kProgressCheck, [this] { check_progress(); });
    }

    void check_progress() {
        if (x_stream->queued_bytes() < x_queued) {
            x_progressed = x_loop.now();
        }
        const bool is_silent = x_loop.now() - x_progressed >= x_exchange->silence_max;
        if (is_silent || x_loop.now() - x_started >= kExchangeMax) {
            finish(fail(Errc::timed_out,
                        fmt::format("{} {} {} s", x_pool.x_server.to_string(),
                                    is_silent ? "has been silent for" : "has not finished within",
                                    (is_silent ? x_exchange->silence_max : kExchangeMax) / 1s)));
            return;
        }
        send_body();
        check_later();
    }

    std::size_t on_bytes(BytesView bytes) override {
        if (!x_parser) {  // nothing was asked
            x_is_reusable = false;
            return bytes.size();
        }
        x_progressed = x_loop.now();
        Result<std::size_t> used = x_parser->feed(bytes);
        if (!used) {
            finish(fail(std::move(used).error()));
            return bytes.size();
        }
        if (x_parser->is_done()) {
            // After an early answer, the server could take the rest of the body for a request.
            x_is_reusable = x_parser->keeps_alive() && *used == bytes.size() &&
                            x_exchange->body.empty() && x_stream->queued_bytes() == 0;
            finish(x_parser->take());
            return bytes.size();
        }
        if (x_parser->may_continue()) {
            send_body();
        }
        return *used;
    }

    void on_closed(const Status& why) override {
        x_is_reusable = false;
        if (x_parser && why) {
            x_parser->end_input();
        }
        if (x_parser && x_parser->is_done()) {
            finish(x_parser->take());
        } else if (x_parser) {
            finish(fail(
                Errc::connection_lost,
                fmt::format("the connection to {} ended before the answer was whole{}",
                            x_pool.x_server.to_string(), why ? "" : ": " + why.error().message)));
        }
        x_stream.reset();
    }

    // The rest happens in the next turn, outside the callbacks of the stream.
    void finish(Result<Answer> answer) {
        x_loop.cancel(x_timer);
        x_parser.reset();
        x_is_reusable = x_is_reusable && answer.has_value();
        x_loop.post(x_life.guard([this, answer = std::move(answer)]() mutable {
            auto done = std::move(x_exchange->done);
            x_exchange.reset();
            if (is_open()) {
                x_timer = x_loop.run_after(kIdleMax, [this] { x_stream.reset(); });
            } else {
                x_stream.reset();
            }
            x_pool.start_waiting();
            done(std::move(answer));
        }));
    }

    ConnectionPool& x_pool;
    runtime::Loop& x_loop;
    std::unique_ptr<runtime::Stream> x_stream;
    std::optional<Exchange> x_exchange;
    std::optional<AnswerParser> x_parser;  // while an answer is awaited
    bool x_is_reusable = false;
    Instant x_started;
    Instant x_progressed;
    std::size_t x_queued = 0;  // at the last check
    runtime::TimerId x_timer = runtime::TimerId::none;
    runtime::Life x_life;
};

ConnectionPool::ConnectionPool(runtime::Loop& loop, runtime::Network& network,
                               runtime::Endpoint server, std::size_t connections_max)
    : x_loop(loop),
      x_network(network),
      x_server(std::move(server)),
      x_connections_max(connections_max) {}

ConnectionPool::~ConnectionPool() = default;

void ConnectionPool::send(Exchange exchange) {
    if (Connection* const connection = free_connection()) {
        connection->start(std::move(exchange));
    } else {
        x_waiting.push_back(std::move(exchange));
    }
}

void ConnectionPool::start_waiting() {
    for (; !x_waiting.empty(); x_waiting.pop_front()) {
        Exchange& next = x_waiting.front();
        if (next.start_by < x_loop.now()) {
            x_loop.post(x_life.guard([this, done = std::move(next.done)]() mutable {
                done(fail(Errc::timed_out,
                          fmt::format("all {} connections to {} were waiting for other answers",
                                      x_connections_max, x_server.to_string())));
            }));
        } else if (Connection* const connection = free_connection()) {
            connection->start(std::move(next));
        } else {
            return;
        }
    }
}

ConnectionPool::Connection* ConnectionPool::free_connection() {
    Connection* closed = nullptr;
    for (const auto& connection : x_connections) {
        if (connection->is_free() && connection->is_open()) {
            return connection.get();
        }
        if (connection->is_free() && closed == nullptr) {
            closed = connection.get();
        }
    }
    if (closed == nullptr && x_connections.size() < x_connections_max) {
        return x_connections.emplace_back(std::make_unique<Connection>(*this)).get();
    }
    return closed;
}

}  // namespace millrace::object_store
