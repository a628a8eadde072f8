// Reads HTTP/1.1 requests with Boost.Beast's parser, within our limits. It also refuses the ambiguous requests that Beast accepts,
// because a proxy might read them differently (RFC 9112).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "lib/base/bytes.h"
#include "lib/http/http.h"

namespace millrace::runtime {

class HttpRequestParser {
 public:
    static constexpr std::size_t kHeadBytesMax = 32UZ * 1024;
    static constexpr std::size_t kTargetBytesMax = 8UZ * 1024;
    static constexpr std::size_t kHeadersMax = 100;

    // streams: says of a head that its body is taken in pieces, of any length.
    HttpRequestParser(std::size_t body_bytes_max,
                      std::function<bool(const HttpRequest& head)> streams = {});
    ~HttpRequestParser();

    enum class State {
        head,      // no head yet
        streamed,  // the head is there; take_head(), then take_piece() after each feed()
        body,      // the head is there
        complete,  // take() gives the request
        refused,   // status() and reason() say why; nothing more is read
    };

    // Takes what it can use; returns how many bytes that were. Stops behind a complete request.
    std::size_t feed(BytesView bytes);
    State state() const { return x_state; }

    HttpRequest take();
    HttpRequest take_head();
    std::string take_piece() { return std::exchange(x_request.body, {}); }
    // Of the request taken or under way.
    bool keeps_alive() const { return x_keeps_alive; }
    void stop_keeping_alive() { x_keeps_alive = false; }
    bool is_http_1_0() const { return x_is_http_1_0; }
    // Once per request: the client waits for "100 Continue" before it sends the body.
    bool take_expects_continue() { return std::exchange(x_expects_continue, false); }

    int status() const { return x_status; }
    std::string_view reason() const { return x_reason; }

 private:
    class Message;

    std::size_t feed_head(std::string_view text);
    std::size_t feed_chunk_line(std::string_view text);
    void read_target(std::string_view target);
    void read_header(const std::string& name, std::string_view value);
    void check_head();
    void check_room(std::uint64_t bytes);
    // The first refusal of a request counts.
    void refuse(int status, std::string_view reason);

    const std::size_t x_body_bytes_max;
    const std::function<bool(const HttpRequest&)> x_streams;
    std::unique_ptr<Message> x_message;  // Beast needs a new parser for each request
    State x_state = State::head;
    HttpRequest x_request;
    bool x_is_streamed = false;
    bool x_keeps_alive = true;
    bool x_is_http_1_0 = false;
    bool x_expects_continue = false;
    int x_status = 0;
    std::string x_reason;
};

}  // namespace millrace::runtime
