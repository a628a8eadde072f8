// One connection of the HTTP server: requests one after the other, each answered before the next is looked at. No request is
// taken while the peer is behind with reading the answers.
#pragma once

#include <functional>
#include <memory>

#include "lib/http/http_request_parser.h"
#include "lib/http/http_server.h"

namespace millrace::runtime {

class HttpConnection;

// What a connection asks of its server.
class HttpConnectionOwner {
 public:
    virtual ~HttpConnectionOwner() = default;
    virtual void on_request(const HttpRequest& request,
                            std::shared_ptr<HttpResponder> responder) = 0;
    // A connection holds more memory for its peer than before. The owner may drop any connection.
    virtual void on_growth() = 0;
    // Lets go of the connection.
    virtual void on_ended(HttpConnection& connection) = 0;
};

class HttpConnection final : public StreamHandler,
                             public std::enable_shared_from_this<HttpConnection> {
 public:
    // id: the owner's name for it.
    HttpConnection(std::uint64_t id, Loop& loop, const HttpServerOptions& options,
                   HttpConnectionOwner& owner);
    ~HttpConnection() override;
    HttpConnection(const HttpConnection&) = delete;
    HttpConnection& operator=(const HttpConnection&) = delete;

    std::uint64_t id() const { return x_id; }
    void start(std::unique_ptr<Stream> stream);
    // Sends an answer to a request that will not be read, and closes.
    void refuse(int status, std::string_view reason);

    // Closes the socket at once. The handler and the owner learn of it in a later turn.
    void drop();

    bool is_open() const { return x_stream != nullptr; }
    // Whether a handler is working on a request of this connection.
    bool is_being_answered() const { return x_phase == Phase::answering; }
    // Whether it carries an upload, a file that is not yet sent, or a stream whose reader keeps up.
    bool is_transferring() const;
    // The memory of unsent answers, and of requests that no handler has seen yet.
    std::size_t held_bytes() const;
    // When the peer was last seen to send a request or a part of a body, or to read an answer.
    Instant last_progress();

    // The calls of the responder.
    Endpoint peer() const { return x_stream->peer(); }
    void send(int status, HttpHeaders headers, std::string body);
    void send_file(int status, const HttpHeaders& headers, std::shared_ptr<File> file,
                   std::uint64_t size);
    void receive(std::function<Status(std::string_view)> on_piece,
                 std::function<void(const Status&)> then);
    void allow(Duration time);
    void begin_stream(int status, const HttpHeaders& headers);
    bool write_chunk(std::string_view chunk);
    void end_stream();
    void on_disconnect(std::function<void()> callback) { x_on_disconnect = std::move(callback); }

 private:
    enum class Phase { reading, answering, receiving, streaming, closing };

    std::size_t on_bytes(BytesView bytes) override;
    void on_closed(const Status& why) override;
    void on_writable() override;

    std::size_t take_request(BytesView bytes);
    void hold_input(std::size_t bytes);
    void read_on();
    void note_output();
    void dispatch(const HttpRequest& request);
    std::size_t take_piece(BytesView bytes);
    void end_receiving(const Status& status);
    void await_request();
    void finish_answer();
    void set_deadline(Duration after);
    void on_deadline();
    void write_head(int status, const HttpHeaders& headers, std::string_view framing);
    void forget_responder();

    class Responder;

    const std::uint64_t x_id;
    Loop& x_loop;
    const HttpServerOptions& x_options;
    HttpConnectionOwner& x_owner;
    std::unique_ptr<Stream> x_stream;
    HttpRequestParser x_parser;
    Phase x_phase = Phase::reading;
    bool x_is_head = false;     // HEAD: the answer has no body
    bool x_unchunked = false;   // HTTP/1.0: a stream ends with the connection
    bool x_has_part = false;    // a part of a request has come
    bool x_sends_file = false;  // the last answer is a file, which takes no memory
    Instant x_last_progress{};
    std::size_t x_seen_unsent = 0;    // the stream's queue at the last look for progress
    std::size_t x_request_bytes = 0;  // of an incomplete request, which the parser holds
    std::size_t x_ahead_bytes = 0;    // of later requests, which the stream holds
    Duration x_patience{};  // for the answer, and for each piece of a body that the handler takes
    std::size_t x_unsent = 0;  // of the answers, when the deadline was set
    // While the handler takes a body.
    std::function<Status(std::string_view)> x_on_piece;
    std::function<void(const Status&)> x_received;
    TimerId x_timer = TimerId::none;
    std::function<void()> x_on_disconnect;
    Responder* x_responder = nullptr;  // of the request being answered
};

}  // namespace millrace::runtime
