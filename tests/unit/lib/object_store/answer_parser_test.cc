#include "lib/http/http_response_parser.h"

#include "lib/object_store/refusals.h"
#include "tests/unit/lib/object_store/store_rigs.h"

namespace millrace::object_store::answer_parser_test {

// Gives the text byte by byte, and then ends the input.
Result<runtime::ReceivedResponse> parse(std::string_view text) {
    runtime::HttpResponseParser parser(10);
    std::size_t used = 0;
    for (std::size_t end = 1; end <= text.size(); ++end) {
        used += TRY(parser.feed(as_bytes(text.substr(used, end - used))));
    }
    parser.end_input();
    return parser.is_done() ? Result<runtime::ReceivedResponse>(parser.take())
                            : fail(Errc::connection_lost, "cut");
}

TEST_CASE("An answer is whole only at its last byte") {
    for (const std::string_view text :
         {"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello",
          "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
          "02\r\nhe\r\n3;a=b\r\nllo\r\n0\r\nETag: x\r\n\r\n"}) {
        REQUIRE(must(parse(text)).text() == "hello");
        REQUIRE(must(parse(text)).header("etag").empty());
        for (std::size_t size = 0; size < text.size(); ++size) {
            must_fail(parse(text.substr(0, size)), Errc::connection_lost, "cut");
        }
    }
}

TEST_CASE("Answers are bounded") {
    REQUIRE(must(parse("HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n")).is_too_large);
    REQUIRE(must(parse("HTTP/1.0 200 OK\r\n\r\neleven byte")).is_too_large);
    REQUIRE(must(parse("HTTP/1.0 404 No\r\n\r\neleven byte")).text() == "eleven byte");
    must_fail(parse("\x15\x03\x01"), Errc::malformed, "not valid HTTP");
    for (const std::string start :
         {"HTTP/1.1 200 OK\r\nA: ", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1;"}) {
        const std::string text =
            start + std::string(runtime::HttpResponseParser::kHeadBytesMax, 'a');
        must_fail(runtime::HttpResponseParser(10).feed(as_bytes(text)), Errc::malformed,
                  "too long");
    }
}

TEST_CASE("A refusal for the clock says how far it is off") {
    const runtime::ReceivedResponse answer{403,
                                           {{"date", "Sat, 31 Jan 2026 12:00:00 GMT"}},
                                           shared(sim::s3_error(403, "RequestTimeTooSkewed").body)};
    const WallTime now = read_iso_time("2026-01-31T11:00:00.5Z").value();
    REQUIRE(to_iso8601(now) == "2026-01-31T11:00:00Z");
    REQUIRE(
        refusal_of(answer, {.now = now}).error.message.contains("is 3600 s behind the store's"));
}

}  // namespace millrace::object_store::answer_parser_test
