#include "lib/http/connection_pool.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "lib/base/unicode.h"

namespace millrace::runtime {
namespace {

constexpr Duration kProgressCheck = 1s;
constexpr Duration kPooledAgeMax = std::chrono::minutes(5);

bool shows_sick_server(const Result<ReceivedResponse>& answer) {
    return !answer || (answer->status >= 500 && answer->status != 501) || answer->status == 408 ||
           answer->status == 429;
}

std::string request_head(const HttpRequest& request) {
    std::string target = request_target(request);
    std::string fields;
    for (const auto& [name, value] : request.headers) {
        if (name == ":path") {
            target.replace(0, target.find('?'), value);
        } else {
            fields += fmt::format("{}: {}\r\n", name, value);
        }
    }
    return fmt::format("{} {} HTTP/1.1\r\n{}\r\n", request.method, target, fields);
}

}  // namespace

Status check_request(const HttpRequest& request) {
    if (!is_http_token(request.method) || !request.path.starts_with('/')) {
        return fail(Errc::invalid_argument, "malformed HTTP method or path");
    }
    for (const auto& [name, value] : request.headers) {
        const bool is_path = name == ":path" && value.starts_with('/') &&
                             value.find_first_of(" \t") == std::string::npos;
        if ((!is_path && !is_http_token(name)) || !is_header_value(value)) {
            return fail(Errc::invalid_argument,
                        fmt::format("malformed HTTP header '{}'", unicode::excerpt(name)));
        }
    }
    return {};
}

// A place in the pool. It connects whenever it gets a call and has no stream.
class ConnectionPool::Connection final : private StreamHandler {
 public:
    explicit Connection(ConnectionPool& pool) : x_pool(pool), x_loop(pool.x_loop) {}
    ~Connection() override { x_loop.cancel(x_timer); }
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    bool is_free() const { return !x_call; }
    bool is_open() const {
        return x_stream && x_is_reusable && x_generation == x_pool.x_generation;
    }

    void start(HttpCall call) {
        x_loop.cancel(x_timer);
        x_call = std::move(call);
        x_may_repeat = x_call->is_repeatable && x_call->body.empty() && is_open();
        if (is_open()) {
            send_head();
            return;
        }
        x_stream.reset();
        x_generation = x_pool.x_generation;
        x_opened = x_loop.now();
        x_pool.x_network.connect(x_pool.x_server, x_pool.x_limits.connect_timeout,
                                 x_life.guard([this](Result<std::unique_ptr<Stream>> stream) {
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
        x_parser.emplace(x_call->answer_bytes_max, x_call->refusal_bytes_max);
        const std::string head = request_head(x_call->request);
        const std::size_t size = head.size() + x_call->body.size();
        x_stream->set_limits({.output_bytes_max = StreamLimits().output_bytes_max + size});
        x_stream->write(to_bytes(head));
        if (!x_call->asks_first) {
            send_body();
        }
        x_started = x_progressed = x_loop.now();
        check_later();
    }

    void send_body() {
        if (!x_call->body.empty()) {
            x_stream->write_shared(std::exchange(x_call->body, {}));
        }
    }

    void check_later() {
        x_queued = x_stream->queued_bytes();
        const Duration period = std::clamp<Duration>(x_call->silence_max / 4, 1ms, kProgressCheck);
        x_timer = x_loop.run_after(period, [this] { check_progress(); });
    }

    void check_progress() {
        if (x_stream->queued_bytes() < x_queued) {
            x_progressed = x_loop.now();
        }
        const bool is_silent = x_loop.now() - x_progressed >= x_call->silence_max;
        if (is_silent || x_loop.now() - x_started >= x_call->time_max) {
            const std::chrono::duration<double> limit =
                is_silent ? x_call->silence_max : x_call->time_max;
            finish(fail(Errc::timed_out,
                        fmt::format("{} {} {:.4g} s", x_pool.x_server.to_string(),
                                    is_silent ? "has been silent for" : "has not finished within",
                                    limit.count())));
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
        x_may_repeat = false;
        Result<std::size_t> used = x_parser->feed(bytes);
        if (!used) {
            finish(fail(std::move(used).error()));
            return bytes.size();
        }
        if (x_parser->is_done()) {
            // After an early answer, the server could take the rest of the body for a request.
            x_is_reusable = x_parser->keeps_alive() && *used == bytes.size() &&
                            x_call->body.empty() && x_stream->queued_bytes() == 0;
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
        if (x_parser && x_may_repeat) {
            x_parser.reset();
            start(std::move(*x_call));
            return;
        }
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
    void finish(Result<ReceivedResponse> answer) {
        x_loop.cancel(x_timer);
        x_parser.reset();
        x_is_reusable = x_is_reusable && answer.has_value();
        if (x_pool.x_limits.has_many_servers && x_stream) {
            x_is_reusable = x_is_reusable && x_loop.now() - x_opened < kPooledAgeMax;
            if (shows_sick_server(answer) && x_generation == x_pool.x_generation) {
                x_pool.x_generation += 1;
                x_pool.x_network.avoid(x_pool.x_server, x_stream->peer());
            }
        }
        x_loop.post(x_life.guard([this, answer = std::move(answer)]() mutable {
            auto done = std::move(x_call->done);
            x_call.reset();
            if (is_open()) {
                x_timer = x_loop.run_after(x_pool.x_limits.idle_max, [this] { x_stream.reset(); });
            } else {
                x_stream.reset();
            }
            x_pool.start_waiting();
            done(std::move(answer));
        }));
    }

    ConnectionPool& x_pool;
    Loop& x_loop;
    std::unique_ptr<Stream> x_stream;
    std::optional<HttpCall> x_call;
    std::optional<HttpResponseParser> x_parser;  // while an answer is awaited
    bool x_is_reusable = false;
    bool x_may_repeat = false;
    std::uint64_t x_generation = 0;
    Instant x_opened;
    Instant x_started;
    Instant x_progressed;
    std::size_t x_queued = 0;  // at the last check
    TimerId x_timer = TimerId::none;
    Life x_life;
};

ConnectionPool::ConnectionPool(Loop& loop, Network& network, Endpoint server, PoolLimits limits)
    : x_loop(loop), x_network(network), x_server(std::move(server)), x_limits(limits) {}

ConnectionPool::~ConnectionPool() = default;

void ConnectionPool::send(HttpCall call) {
    HttpRequest& request = call.request;
    if (!request.body.empty()) {
        call.body = SharedBytes(to_bytes(std::exchange(request.body, {})));
    }
    request.headers.try_emplace("host", x_server.to_string());
    request.headers.try_emplace("user-agent", "millrace");
    if (!call.body.empty() || request.method == "PUT" || request.method == "POST") {
        request.headers["content-length"] = std::to_string(call.body.size());
    }
    if (call.asks_first) {
        request.headers["expect"] = "100-continue";
    }
    if (const Status checked = check_request(request); !checked) {
        refuse(std::move(call), checked.error());
    } else if (Connection* const connection = free_connection()) {
        connection->start(std::move(call));
    } else {
        x_waiting.push_back(std::move(call));
    }
}

void ConnectionPool::refuse(HttpCall call, Error error) {
    x_loop.post(x_life.guard(
        [done = std::move(call.done), error = std::move(error)]() mutable { done(fail(error)); }));
}

void ConnectionPool::start_waiting() {
    for (; !x_waiting.empty(); x_waiting.pop_front()) {
        HttpCall& next = x_waiting.front();
        if (next.start_by < x_loop.now()) {
            refuse(std::move(next),
                   {Errc::timed_out,
                    fmt::format("all {} connections to {} were waiting for other answers",
                                x_limits.connections_max, x_server.to_string())});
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
    if (closed == nullptr && x_connections.size() < x_limits.connections_max) {
        return x_connections.emplace_back(std::make_unique<Connection>(*this)).get();
    }
    return closed;
}

}  // namespace millrace::runtime
