#include "lib/http/http_connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace millrace::runtime {
namespace {

// Reading pauses while requests wait, so the stream holds no more of them than one read brings.
constexpr std::size_t kSentAheadMax = 512UZ << 10;
// No request is taken while more than this waits for the peer.
constexpr std::size_t kUnsentHigh = 128UZ << 10;
constexpr int kStatusTooLarge = 413;

Bytes chunk_of(std::string_view text) {
    return to_bytes(fmt::format("{:x}\r\n{}\r\n", text.size(), text));
}

bool has_body(int status) {
    return status >= 200 && status != 204 && status != 304;
}

}  // namespace

// Holds the connection only as long as the connection knows it: an answer that comes too late goes nowhere.
class HttpConnection::Responder final : public HttpResponder {
 public:
    explicit Responder(HttpConnection& connection) : x_connection(&connection) {}
    ~Responder() override {
        if (x_connection == nullptr) {
            return;
        }
        if (x_connection->x_phase == Phase::streaming) {
            end();
        } else {
            send(500, {}, "the request was dropped\n");
        }
    }
    Responder(const Responder&) = delete;
    Responder& operator=(const Responder&) = delete;

    Endpoint peer() const override {
        return x_connection == nullptr ? Endpoint() : x_connection->peer();
    }
    const Stream* stream() const override {
        return x_connection == nullptr ? nullptr : x_connection->x_stream.get();
    }
    void send(int status, HttpHeaders headers, std::string body) override {
        if (x_connection != nullptr && x_connection->x_phase == Phase::answering) {
            x_connection->send(status, std::move(headers), std::move(body));
        }
    }
    void send_file(int status, HttpHeaders headers, std::shared_ptr<File> file,
                   std::uint64_t size) override {
        if (x_connection != nullptr && x_connection->x_phase == Phase::answering) {
            x_connection->send_file(status, headers, std::move(file), size);
        }
    }
    void receive(std::function<Status(std::string_view)> on_piece,
                 std::function<void(const Status&)> then) override {
        if (x_connection != nullptr && x_connection->x_phase == Phase::answering) {
            x_connection->receive(std::move(on_piece), std::move(then));
        } else {
            then(fail(Errc::connection_lost, "the peer is gone"));
        }
    }
    void allow(Duration time) override {
        if (x_connection != nullptr && x_connection->x_phase == Phase::answering) {
            x_connection->allow(time);
        }
    }
    void begin_stream(int status, HttpHeaders headers) override {
        if (x_connection != nullptr && x_connection->x_phase == Phase::answering) {
            x_connection->begin_stream(status, headers);
        }
    }
    bool write(std::string chunk) override {
        return x_connection != nullptr && x_connection->x_phase == Phase::streaming &&
               x_connection->write_chunk(chunk);
    }
    void end() override {
        if (x_connection != nullptr && x_connection->x_phase == Phase::streaming) {
            x_connection->end_stream();
        }
    }
    void on_disconnect(std::function<void()> callback) override {
        if (x_connection != nullptr) {
            x_connection->on_disconnect(std::move(callback));
        }
    }

    void forget() { x_connection = nullptr; }

 private:
    HttpConnection* x_connection;
};

HttpConnection::HttpConnection(std::uint64_t id, Loop& loop, const HttpServerOptions& options,
                               HttpConnectionOwner& owner)
    : x_id(id),
      x_loop(loop),
      x_options(options),
      x_owner(owner),
      x_parser(options.body_bytes_max, options.streams_body) {}

HttpConnection::~HttpConnection() {
    forget_responder();
    x_loop.cancel(x_timer);
}

void HttpConnection::start(std::unique_ptr<Stream> stream) {
    x_stream = std::move(stream);
    // An answer in one piece is bounded by who makes it, a stream by write_chunk.
    x_stream->set_limits({.input_bytes_max = kSentAheadMax,
                          .output_bytes_high = kUnsentHigh,
                          .output_bytes_max = SIZE_MAX});
    x_stream->set_handler(this);
    x_last_progress = x_loop.now();
    set_deadline(x_options.read_timeout);
}

void HttpConnection::drop() {
    x_phase = Phase::closing;
    forget_responder();
    x_stream.reset();
    set_deadline(Duration{});
}

bool HttpConnection::is_transferring() const {
    return x_phase == Phase::receiving || (x_sends_file && x_stream->queued_bytes() > 0) ||
           (x_phase == Phase::streaming && !x_stream->write_queue_full());
}

std::size_t HttpConnection::held_bytes() const {
    if (!is_open()) {
        return 0;
    }
    const std::size_t unsent = x_stream->queued_bytes();
    return (x_sends_file ? std::min(unsent, kUnsentHigh) : unsent) + x_request_bytes +
           x_ahead_bytes;
}

Instant HttpConnection::last_progress() {
    const std::size_t unsent = is_open() ? x_stream->queued_bytes() : 0;
    // An empty queue does not tell when its last bytes left.
    if (unsent > 0 && unsent < x_seen_unsent) {
        x_last_progress = x_loop.now();
    }
    x_seen_unsent = unsent;
    return x_last_progress;
}

void HttpConnection::set_deadline(Duration after) {
    x_loop.cancel(x_timer);
    x_timer = x_loop.run_after(after, [this] {
        x_timer = TimerId::none;
        on_deadline();
    });
}

void HttpConnection::on_deadline() {
    const std::size_t unsent = is_open() ? x_stream->queued_bytes() : 0;
    if (x_phase == Phase::answering) {
        send(503, {{"connection", "close"}}, "no answer in time\n");
    } else if (x_phase == Phase::receiving) {
        end_receiving(fail(Errc::timed_out, "the body did not come in time"));
    } else if (unsent > 0 && unsent < x_unsent) {
        x_unsent = unsent;  // the peer goes on reading
        set_deadline(x_options.keep_alive);
    } else if (x_phase == Phase::reading && x_has_part) {
        refuse(408, "the request did not come in time");
    } else {
        on_closed(fail(Errc::timed_out, "idle"));
    }
}

std::size_t HttpConnection::on_bytes(BytesView bytes) {
    if (x_phase == Phase::closing) {
        return bytes.size();
    }
    if (x_phase == Phase::receiving) {
        return take_piece(bytes);
    }
    if (x_phase != Phase::reading) {
        hold_input(bytes.size());
        return 0;
    }
    return take_request(bytes);
}

void HttpConnection::hold_input(std::size_t bytes) {
    x_ahead_bytes = bytes;
    x_stream->pause_reading();
}

std::size_t HttpConnection::take_request(BytesView bytes) {
    const auto before = x_parser.state();
    const std::size_t used = x_parser.feed(bytes);
    x_request_bytes += used;
    x_ahead_bytes = 0;
    if (x_parser.state() == HttpRequestParser::State::refused) {
        refuse(x_parser.status(), x_parser.reason());
        return bytes.size();
    }
    if (x_parser.state() == HttpRequestParser::State::complete) {
        if (used < bytes.size()) {
            hold_input(bytes.size() - used);
        }
        dispatch(x_parser.take());
        return used;
    }
    if (x_parser.state() == HttpRequestParser::State::streamed) {
        hold_input(bytes.size() - used);
        dispatch(x_parser.take_head());
        return used;
    }
    // The head has one deadline, counted from its first byte; a body gets more time with each piece.
    const bool in_body = x_parser.state() == HttpRequestParser::State::body;
    if (!x_has_part || (in_body && used > 0)) {
        x_last_progress = x_loop.now();
        set_deadline(x_options.read_timeout);
    }
    x_has_part = true;
    if (in_body && before == HttpRequestParser::State::head && x_parser.take_expects_continue()) {
        x_stream->write(to_bytes("HTTP/1.1 100 Continue\r\n\r\n"));
    }
    x_owner.on_growth();
    return used;
}

void HttpConnection::dispatch(const HttpRequest& request) {
    x_phase = Phase::answering;
    x_has_part = false;
    x_sends_file = false;
    x_request_bytes = 0;
    x_last_progress = x_loop.now();
    x_is_head = request.method == "HEAD";
    x_unchunked = x_parser.is_http_1_0();
    allow(x_options.answer_timeout);
    auto responder = std::make_shared<Responder>(*this);
    x_responder = responder.get();
    // The owner may destroy the server in it; nothing of this object is touched afterwards.
    x_owner.on_request(request, std::move(responder));
}

void HttpConnection::write_head(int status, const HttpHeaders& headers, std::string_view framing) {
    if (x_parser.state() == HttpRequestParser::State::body) {
        x_parser.stop_keeping_alive();  // the rest of the request is not read
    }
    std::string head = fmt::format("HTTP/1.1 {} {}\r\n", status, reason_of(status));
    bool has_type = false;
    for (const auto& [name, value] : headers) {
        const bool own =
            name == "content-length" || name == "transfer-encoding" || name == "connection";
        if (own || !is_http_token(name) || !is_header_value(value)) {
            continue;
        }
        has_type = has_type || name == "content-type";
        fmt::format_to(std::back_inserter(head), "{}: {}\r\n", name, value);
    }
    if (!has_type && has_body(status)) {
        head += "content-type: text/plain; charset=utf-8\r\n";
    }
    head += framing;
    if (!x_parser.keeps_alive()) {
        head += "connection: close\r\n";
    } else if (x_unchunked) {
        head += "connection: keep-alive\r\n";
    }
    head += "\r\n";
    x_stream->write(to_bytes(head));
}

void HttpConnection::send(int status, HttpHeaders headers, std::string body) {
    if (const auto wish = headers.find("connection");
        wish != headers.end() && wish->second == "close") {
        x_parser.stop_keeping_alive();
    }
    write_head(status, headers,
               has_body(status) ? fmt::format("content-length: {}\r\n", body.size()) : "");
    if (!x_is_head && has_body(status)) {
        x_stream->write(to_bytes(body));
    }
    finish_answer();
}

void HttpConnection::send_file(int status, const HttpHeaders& headers, std::shared_ptr<File> file,
                               std::uint64_t size) {
    write_head(status, headers, fmt::format("content-length: {}\r\n", size));
    if (!x_is_head) {
        x_stream->write_file(std::move(file), 0, size);
    }
    x_sends_file = true;
    finish_answer();
    if (is_open()) {
        set_deadline(x_options.keep_alive);
    }
}

void HttpConnection::allow(Duration time) {
    x_patience = time;
    set_deadline(time);
}

void HttpConnection::receive(std::function<Status(std::string_view)> on_piece,
                             std::function<void(const Status&)> then) {
    x_phase = Phase::receiving;
    x_on_piece = std::move(on_piece);
    x_received = std::move(then);
    if (x_parser.take_expects_continue()) {
        x_stream->write(to_bytes("HTTP/1.1 100 Continue\r\n\r\n"));
    }
    set_deadline(x_patience);
    x_stream->resume_reading();
    // An empty body has come with the head.
    x_loop.post([connection = weak_from_this()] {
        const auto self = connection.lock();
        if (self && self->x_phase == Phase::receiving) {
            self->take_piece({});
        }
    });
}

std::size_t HttpConnection::take_piece(BytesView bytes) {
    if (x_parser.state() == HttpRequestParser::State::head) {
        end_receiving({});  // there was no body; the bytes are of the next request
        return 0;
    }
    const std::size_t used = x_parser.feed(bytes);
    x_last_progress = x_loop.now();
    const std::string piece = x_parser.take_piece();
    const Status status = x_parser.state() == HttpRequestParser::State::refused
                              ? fail(Errc::malformed, std::string(x_parser.reason()))
                          : piece.empty() ? Status()
                                          : x_on_piece(piece);
    if (!status || x_parser.state() == HttpRequestParser::State::complete) {
        end_receiving(status);
    } else if (used > 0) {
        set_deadline(x_patience);
    }
    return used;
}

void HttpConnection::end_receiving(const Status& status) {
    if (x_parser.state() == HttpRequestParser::State::complete) {
        x_parser.take();
    } else {
        x_stream->pause_reading();  // what is left is read over behind the answer
    }
    x_phase = Phase::answering;
    x_on_piece = nullptr;
    set_deadline(x_patience);
    std::exchange(x_received, nullptr)(status);
}

void HttpConnection::begin_stream(int status, const HttpHeaders& headers) {
    x_loop.cancel(x_timer);
    x_timer = TimerId::none;
    x_phase = Phase::streaming;
    if (x_unchunked) {
        x_parser.stop_keeping_alive();
    }
    write_head(status, headers, x_unchunked ? "" : "transfer-encoding: chunked\r\n");
}

bool HttpConnection::write_chunk(std::string_view chunk) {
    if (chunk.empty() || x_is_head) {
        return true;
    }
    x_stream->write(x_unchunked ? to_bytes(chunk) : chunk_of(chunk));
    if (x_stream->queued_bytes() > x_options.stream_bytes_max) {
        drop();
    } else if (x_stream->write_queue_full()) {
        note_output();
    }
    return is_open();
}

void HttpConnection::note_output() {
    x_seen_unsent = x_stream->queued_bytes();
    x_owner.on_growth();
}

void HttpConnection::end_stream() {
    if (!x_unchunked && !x_is_head) {
        x_stream->write(to_bytes("0\r\n\r\n"));
    }
    finish_answer();
}

void HttpConnection::forget_responder() {
    if (x_responder != nullptr) {
        x_responder->forget();
        x_responder = nullptr;
    }
}

void HttpConnection::finish_answer() {
    forget_responder();
    x_on_disconnect = nullptr;
    const bool has_body_left = x_parser.state() == HttpRequestParser::State::body;
    if (has_body_left) {
        x_stream->resume_reading();
    }
    x_unsent = x_stream->queued_bytes();
    x_last_progress = x_loop.now();
    if (x_parser.keeps_alive()) {
        await_request();
    } else if (x_parser.status() == kStatusTooLarge || has_body_left) {
        // The peer is likely sending still. Closing now would reset the connection and could take the answer with it, so
        // what comes is read over until the peer is done or out of time.
        x_phase = Phase::closing;
        set_deadline(x_options.read_timeout);
    } else {
        // A peer that does not read the rest has so long.
        x_phase = Phase::closing;
        set_deadline(x_options.answer_timeout);
        x_stream->close();
    }
    note_output();
}

void HttpConnection::await_request() {
    x_phase = Phase::reading;
    set_deadline(x_options.keep_alive);
    // Requests that were sent ahead are shown again when reading resumes. If it resumed within
    // on_bytes, the stream would read more of them than are taken.
    x_stream->pause_reading();
    x_loop.post([connection = weak_from_this()] {
        if (const auto self = connection.lock()) {
            self->read_on();
        }
    });
}

void HttpConnection::read_on() {
    if (x_phase == Phase::reading && !x_stream->write_queue_full()) {
        x_stream->resume_reading();
    }
}

void HttpConnection::on_writable() {
    x_last_progress = x_loop.now();
    read_on();
}

void HttpConnection::refuse(int status, std::string_view reason) {
    x_parser.stop_keeping_alive();
    send(status, {}, fmt::format("{}\n", reason));
}

void HttpConnection::on_closed(const Status&) {
    const auto self = shared_from_this();
    x_phase = Phase::closing;
    x_loop.cancel(x_timer);
    x_timer = TimerId::none;
    x_stream.reset();
    forget_responder();
    const auto callback = std::exchange(x_on_disconnect, nullptr);
    const auto received = std::exchange(x_received, nullptr);
    x_owner.on_ended(*this);
    if (received) {
        received(fail(Errc::connection_lost, "the peer is gone"));
    }
    if (callback) {
        callback();
    }
}

}  // namespace millrace::runtime
