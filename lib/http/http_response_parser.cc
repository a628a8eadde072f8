#include "lib/http/http_response_parser.h"

#include <algorithm>
#include <boost/beast/http/basic_parser.hpp>

#include "lib/base/copy_bytes.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "lib/runtime/buffer_pool.h"

namespace millrace::runtime {
namespace {

constexpr int kInterimAnswersMax = 8;
// The announced length of a body is allocated at once up to this size. Above it, the buffer grows.
constexpr std::uint64_t kAllocatedAheadMax = 64 << 20;

}  // namespace

std::string_view ReceivedResponse::header(const std::string& name) const {
    const auto found = headers.find(name);
    return found == headers.end() ? std::string_view() : found->second;
}

class HttpResponseParser::Message final : public boost::beast::http::basic_parser<false> {
 public:
    explicit Message(const HttpResponseParser& owner) : x_owner(owner) {
        header_limit(kHeadBytesMax);
        body_limit(boost::none);
    }

    // Reads a head, a chunk line or a piece of a body, and returns the number of bytes used.
    Result<std::size_t> read(std::string_view text) {
        const bool is_line = !is_header_done() || (chunked() && x_chunk_left == 0);
        const std::string_view shown = is_line ? text.substr(0, kHeadBytesMax) : text;
        if (!is_header_done() && !std::string_view("HTTP/").starts_with(text.substr(0, 5))) {
            return fail(Errc::malformed, "it begins with '" + unicode::excerpt(text, 20) + "'");
        }
        Fault fault;
        const std::size_t used =
            is_line && !has_whole_line(shown)
                ? 0
                : put(boost::asio::const_buffer(shown.data(), shown.size()), fault);
        if (fault && (fault != boost::beast::http::error::need_more || !is_header_done())) {
            return fail(Errc::malformed, fault.message());
        }
        if (used == 0 && text.size() >= kHeadBytesMax) {
            return fail(Errc::malformed, "its head or a chunk line is too long");
        }
        return used;
    }

    void end_input() {
        if (is_header_done() && !is_done()) {
            Fault cut;  // leaves the message unfinished
            put_eof(cut);
        }
    }

    bool is_interim() const { return is_done() && x_answer.status < 200; }
    bool is_too_large() const { return x_answer.is_too_large; }

    ReceivedResponse take() {
        if (x_size > 0 && !is_too_large()) {
            x_answer.body = x_buffer.share(0, x_size);
        }
        return std::move(x_answer);
    }

 private:
    using Fault = boost::beast::error_code;
    using Text = boost::beast::string_view;

    // Beast 1.81 fails assertions if it gets some incomplete lines twice, so it gets only whole ones.
    bool has_whole_line(std::string_view text) const {
        if (!is_header_done()) {
            return text.contains("\r\n\r\n");
        }
        const std::string_view line = text.substr(std::min(x_has_chunk ? 2UZ : 0UZ, text.size()));
        const std::size_t digits = line.find_first_not_of('0');
        const bool is_last = digits != std::string_view::npos && digits > 0 &&
                             !parse_integer<unsigned>(line.substr(digits, 1), 16);
        return line.contains(is_last ? "\r\n\r\n" : "\r\n");
    }

    void reserve(std::size_t capacity) {
        SharedBuffer larger = pooled_buffer(capacity);
        std::copy_n(x_buffer.data(), x_size, larger.data());
        x_buffer = std::move(larger);
    }

    void on_response_impl(int status, Text, int, Fault&) override {
        x_answer.status = status;
        x_bytes_max = x_answer.is_success() ? x_owner.x_body_bytes_max : x_owner.x_error_bytes_max;
    }
    // Beast reports trailers here too. They must not become headers.
    void on_field_impl(boost::beast::http::field, Text name, Text value, Fault&) override {
        if (!is_header_done()) {
            x_answer.headers.try_emplace(lower_case(name), value);
        }
    }
    void on_header_impl(Fault&) override {
        const std::uint64_t length = is_done() ? 0 : content_length().value_or(0);
        if (length > x_bytes_max) {
            x_answer.is_too_large = true;
        } else if (length > 0) {
            reserve(std::min(length, kAllocatedAheadMax));
        }
    }
    std::size_t on_body_impl(Text bytes, Fault&) override {
        if (bytes.size() > x_bytes_max - x_size) {
            x_answer.is_too_large = true;
            return bytes.size();
        }
        if (bytes.size() > x_buffer.capacity() - x_size) {
            reserve(std::min(2 * (x_size + bytes.size()), x_bytes_max));
        }
        copy_bytes(as_bytes(bytes), x_buffer.data() + x_size);
        x_size += bytes.size();
        return bytes.size();
    }
    void on_chunk_header_impl(std::uint64_t size, Text, Fault&) override {
        x_chunk_left = size;
        x_has_chunk = true;
    }
    std::size_t on_chunk_body_impl(std::uint64_t left, Text bytes, Fault& fault) override {
        x_chunk_left = left - bytes.size();
        return on_body_impl(bytes, fault);
    }
    void on_request_impl(boost::beast::http::verb, Text, Text, int, Fault&) override {}
    void on_body_init_impl(const boost::optional<std::uint64_t>&, Fault&) override {}
    void on_finish_impl(Fault&) override {}

    const HttpResponseParser& x_owner;
    std::uint64_t x_bytes_max = 0;
    ReceivedResponse x_answer;
    SharedBuffer x_buffer;
    std::size_t x_size = 0;
    std::uint64_t x_chunk_left = 0;
    bool x_has_chunk = false;
};

HttpResponseParser::HttpResponseParser(std::uint64_t body_bytes_max, std::uint64_t error_bytes_max)
    : x_body_bytes_max(body_bytes_max),
      x_error_bytes_max(error_bytes_max),
      x_message(std::make_unique<Message>(*this)) {}

HttpResponseParser::~HttpResponseParser() = default;

Result<std::size_t> HttpResponseParser::feed(BytesView bytes) {
    std::size_t used = 0;
    for (std::size_t step = 1; step > 0 && used < bytes.size() && !is_done();) {
        step = TRY(with_context("the answer is not valid HTTP",
                                x_message->read(as_text(bytes.subspan(used)))));
        used += step;
        if (x_message->is_interim()) {
            x_message = std::make_unique<Message>(*this);
            if (++x_interim_answers > kInterimAnswersMax) {
                return fail(Errc::malformed, "the server sends only interim answers");
            }
        }
    }
    return used;
}

void HttpResponseParser::end_input() {
    x_message->end_input();
}

bool HttpResponseParser::is_done() const {
    return x_message->is_done() || x_message->is_too_large();
}

bool HttpResponseParser::keeps_alive() const {
    return !x_message->is_too_large() && x_message->keep_alive();
}

ReceivedResponse HttpResponseParser::take() {
    return x_message->take();
}

}  // namespace millrace::runtime
