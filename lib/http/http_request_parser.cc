#include "lib/http/http_request_parser.h"

#include <algorithm>
#include <boost/beast/http/basic_parser.hpp>

#include "lib/base/check.h"
#include "lib/base/text.h"

namespace millrace::runtime {
namespace {

namespace beast = boost::beast;

constexpr std::size_t kMethodBytesMax = 32;
constexpr std::size_t kLengthDigitsMax = 15;
constexpr std::size_t kChunkLineMax = 1024;
constexpr std::size_t kTrailerBytesMax = 8UZ * 1024;
constexpr std::string_view kLineEnd = "\r\n";
constexpr std::string_view kHeadEnd = "\r\n\r\n";

}  // namespace

// Passes what Beast reads of one request to the owner.
class HttpRequestParser::Message final : public beast::http::basic_parser<true> {
 public:
    explicit Message(HttpRequestParser& owner) : x_owner(owner) {
        header_limit(kHeadBytesMax);
        body_limit(boost::none);
    }

    // Reads a head, a chunk line or a piece of a body, and returns the number of bytes used.
    std::size_t read(std::string_view text) {
        Error error;
        const std::size_t used = put(boost::asio::const_buffer(text.data(), text.size()), error);
        const std::string_view line = is_header_done() ? "" : text.substr(0, text.find(kLineEnd));
        if (error == beast::http::error::bad_version && std::ranges::count(line, ' ') == 2 &&
            line.contains(" HTTP/")) {
            x_owner.refuse(505, "only HTTP/1.1 is spoken here");
        } else if (error && (error != beast::http::error::need_more || !is_header_done())) {
            x_owner.refuse(400, "malformed request: " + error.message());
        }
        return used;
    }

    bool is_at_chunk_line() const { return chunked() && x_chunk_left == 0; }
    bool has_chunk() const { return x_has_chunk; }

 private:
    using Error = beast::error_code;
    using Text = beast::string_view;

    void on_request_impl(beast::http::verb, Text method, Text target, int version,
                         Error&) override {
        if (method.size() > kMethodBytesMax) {
            x_owner.refuse(400, "malformed method");
        }
        x_owner.x_request.method = method;
        x_owner.x_is_http_1_0 = version == 10;
        x_owner.read_target(target);
    }
    // Beast reports trailers here too. They must not become headers.
    void on_field_impl(beast::http::field, Text name, Text value, Error&) override {
        if (is_header_done()) {
            if (name.size() + value.size() >= kChunkLineMax) {
                x_owner.refuse(400, "a line of the chunked body is too long");
            }
        } else if (++x_headers > kHeadersMax) {
            x_owner.refuse(431, "too many headers");
        } else {
            x_owner.read_header(lower_case(name), value);
        }
    }
    void on_chunk_header_impl(std::uint64_t size, Text extensions, Error&) override {
        if (size >> (4 * kLengthDigitsMax) != 0 || !is_header_value(extensions)) {
            x_owner.refuse(400, "malformed chunk size");
        }
        x_owner.check_room(size);
        x_chunk_left = size;
        x_has_chunk = true;
    }
    std::size_t on_chunk_body_impl(std::uint64_t left, Text bytes, Error& error) override {
        x_chunk_left = left - bytes.size();
        return on_body_impl(bytes, error);
    }
    std::size_t on_body_impl(Text bytes, Error&) override {
        x_owner.x_request.body.append(bytes.data(), bytes.size());
        return bytes.size();
    }
    void on_response_impl(int, Text, int, Error&) override {}
    void on_header_impl(Error&) override {}
    void on_body_init_impl(const boost::optional<std::uint64_t>&, Error&) override {}
    void on_finish_impl(Error&) override {}

    HttpRequestParser& x_owner;
    std::size_t x_headers = 0;
    std::uint64_t x_chunk_left = 0;
    bool x_has_chunk = false;
};

HttpRequestParser::HttpRequestParser(std::size_t body_bytes_max,
                                     std::function<bool(const HttpRequest&)> streams)
    : x_body_bytes_max(body_bytes_max), x_streams(std::move(streams)) {}

HttpRequestParser::~HttpRequestParser() = default;

void HttpRequestParser::refuse(int status, std::string_view reason) {
    if (std::exchange(x_state, State::refused) != State::refused) {
        x_status = status;
        x_reason = reason;
    }
}

std::size_t HttpRequestParser::feed(BytesView bytes) {
    const std::string_view text = as_text(bytes);
    std::size_t used = x_state == State::head ? feed_head(text) : 0;
    for (std::size_t step = 1; x_state == State::body && step > 0 && used < text.size();) {
        const std::string_view rest = text.substr(used);
        step = x_message->is_at_chunk_line() ? feed_chunk_line(rest) : x_message->read(rest);
        used += step;
        if (x_state == State::body && x_message->is_done()) {
            x_state = State::complete;
        }
    }
    return used;
}

// Beast gets a head only when it is whole, so that the answer does not depend on how the bytes arrive.
std::size_t HttpRequestParser::feed_head(std::string_view text) {
    // An empty line before a request is allowed (RFC 9112, 2.2).
    std::size_t skipped = 0;
    for (; text.starts_with(kLineEnd); text.remove_prefix(kLineEnd.size())) {
        skipped += kLineEnd.size();
    }
    const std::size_t end = text.substr(0, kHeadBytesMax).find(kHeadEnd);
    if (end == std::string_view::npos) {
        if (text.size() >= kHeadBytesMax) {
            refuse(431, "the head of the request is too long");
        }
        return skipped;
    }
    const std::string_view head = text.substr(0, end + kHeadEnd.size());
    if (head.contains("\n ") || head.contains("\n\t")) {
        refuse(400, "a header is folded over several lines");
    }
    x_message = std::make_unique<Message>(*this);
    x_message->read(head);
    if (x_state != State::refused) {
        check_head();
    }
    return skipped + head.size();
}

void HttpRequestParser::read_target(std::string_view target) {
    if (target.size() > kTargetBytesMax) {
        refuse(414, "the target is too long");
        return;
    }
    const bool plain = std::ranges::all_of(target, [](char c) { return c > ' ' && c < 0x7f; });
    if (!plain || !target.starts_with('/')) {
        refuse(400, "malformed target");
        return;
    }
    const std::size_t question = std::min(target.find('?'), target.size());
    const auto path = percent_decode(target.substr(0, question));
    if (!path) {
        refuse(400, "malformed percent sign in the path");
        return;
    }
    x_request.path = *path;
    // Decoding loses the difference between / and %2F. No peer can send a header of this name.
    if (const std::string_view raw = target.substr(0, question);
        std::ranges::count(raw, '/') != std::ranges::count(*path, '/')) {
        x_request.headers[":path"] = raw;
    }
    const std::string_view query = target.substr(std::min(question + 1, target.size()));
    for (const std::string_view part : words_of(query, "&")) {
        const std::size_t equals = std::min(part.find('='), part.size());
        const auto name = percent_decode(part.substr(0, equals), true);
        const auto value = percent_decode(part.substr(std::min(equals + 1, part.size())), true);
        if (!name || !value) {
            refuse(400, "malformed percent sign in the query");
            return;
        }
        if (!x_request.query.insert_or_assign(*name, *value).second) {
            x_request.headers.try_emplace(":query", query);  // the map has only the last value
        }
    }
}

void HttpRequestParser::read_header(const std::string& name, std::string_view value) {
    const auto [found, fresh] = x_request.headers.try_emplace(name, value);
    if (!fresh) {
        found->second.append(", ").append(value);
    }
    if (!fresh && (name == "content-length" || name == "transfer-encoding" || name == "host")) {
        refuse(400, "a header that must be alone is there twice");
    } else if (name == "content-length" &&
               (value.size() > kLengthDigitsMax || value.contains(','))) {
        refuse(400, "malformed Content-Length");
    }
}

void HttpRequestParser::check_head() {
    const HttpHeaders& headers = x_request.headers;
    const auto encoding = headers.find("transfer-encoding");
    const auto expect = headers.find("expect");
    if (!x_is_http_1_0 && !headers.contains("host")) {
        refuse(400, "the Host header is missing");
    } else if (encoding != headers.end() && (headers.contains("content-length") || x_is_http_1_0)) {
        refuse(400, "the length of the body is ambiguous");
    } else if (encoding != headers.end() && lower_case(encoding->second) != "chunked") {
        refuse(501, "the only transfer encoding known here is chunked");
    } else {
        x_keeps_alive = x_message->keep_alive();
        x_expects_continue =
            expect != headers.end() && lower_case(expect->second) == "100-continue";
        x_is_streamed = x_streams && x_streams(x_request);
        const State with_body = x_is_streamed ? State::streamed : State::body;
        x_state = x_message->is_done() ? State::complete : with_body;
        check_room(x_message->content_length().value_or(0));
    }
}

void HttpRequestParser::check_room(std::uint64_t bytes) {
    if (!x_is_streamed && bytes > x_body_bytes_max - x_request.body.size()) {
        refuse(413, "the body is too large");
    }
}

// Beast reads the end of a chunk, the next chunk line and any trailer in one step, and limits none of them.
std::size_t HttpRequestParser::feed_chunk_line(std::string_view text) {
    const std::size_t start = x_message->has_chunk() ? kLineEnd.size() : 0;
    const std::size_t end = text.substr(0, start + kChunkLineMax).find(kLineEnd, start);
    if (!kLineEnd.starts_with(text.substr(0, start))) {
        refuse(400, "a chunk is longer than announced");
    } else if (end == std::string_view::npos && text.size() >= start + kChunkLineMax) {
        refuse(400, "a line of the chunked body is too long");
    }
    // Beast 1.81 fails an assertion if it gets fewer than five bytes of a last chunk twice.
    const bool is_short = text.starts_with('0') && text.size() < 5;
    if (x_state == State::refused || end == std::string_view::npos || is_short) {
        return 0;
    }
    const std::size_t bytes_max = end + kHeadEnd.size() + kTrailerBytesMax;
    const std::size_t used = x_message->read(text.substr(0, bytes_max));
    if (used == 0 && text.size() >= bytes_max) {
        refuse(431, "the trailer is too long");
    }
    return used;
}

HttpRequest HttpRequestParser::take_head() {
    CHECK(x_state == State::streamed);
    x_state = State::body;
    return std::exchange(x_request, {});
}

HttpRequest HttpRequestParser::take() {
    CHECK(x_state == State::complete);
    x_state = State::head;
    x_expects_continue = false;
    return std::exchange(x_request, {});
}

}  // namespace millrace::runtime
