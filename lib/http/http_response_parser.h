// Reads one HTTP/1.1 response with Boost.Beast's parser, and copies its body into one buffer.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "lib/base/result.h"
#include "lib/base/shared_bytes.h"
#include "lib/http/http.h"

namespace millrace::runtime {

struct ReceivedResponse {
    int status = 0;
    HttpHeaders headers;
    SharedBytes body;
    bool is_too_large = false;  // the body exceeds its limit, and was dropped

    bool is_success() const { return status >= 200 && status < 300; }
    std::string_view text() const { return as_text(body.view()); }
    // The name is in lower case. The result is empty if there is no such header.
    std::string_view header(const std::string& name) const;
};

class HttpResponseParser {
 public:
    // The limit for a head, and for a chunk line with its trailer.
    static constexpr std::size_t kHeadBytesMax = 32UZ * 1024;
    static constexpr std::size_t kErrorBytesMax = 64UZ * 1024;

    // The first limit applies to the body of a success, and the second to other bodies.
    explicit HttpResponseParser(std::uint64_t body_bytes_max,
                                std::uint64_t error_bytes_max = kErrorBytesMax);
    ~HttpResponseParser();

    // Returns how many bytes were used. The rest must be given again. Errors: malformed.
    Result<std::size_t> feed(BytesView bytes);
    // Tells that the peer has closed the connection in order, which ends a body without a length.
    void end_input();

    bool is_done() const;
    // Whether an interim response such as "100 Continue" has come.
    bool may_continue() const { return x_interim_answers > 0; }
    // These two may be called when the parser is done.
    bool keeps_alive() const;
    ReceivedResponse take();

 private:
    class Message;

    const std::uint64_t x_body_bytes_max;
    const std::uint64_t x_error_bytes_max;
    std::unique_ptr<Message> x_message;
    int x_interim_answers = 0;
};

}  // namespace millrace::runtime
