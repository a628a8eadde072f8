// What an object store, or a person, gives to lib/object_store. The first byte chooses: an HTTP answer (the second byte is where it
// is cut in two), an XML or JSON document, a credentials file.
#include "lib/base/check.h"
#include "lib/base/unicode.h"
#include "lib/object_store/credentials_file.h"
#include "lib/object_store/refusals.h"
#include "lib/object_store/token_exchange.h"
#include "tests/fuzz/fuzz_input.h"

namespace millrace::object_store {
namespace {

constexpr std::size_t kBodyMax = 4096;

void check_message(const Error& error) {
    CHECK(!error.message.empty() && error.message.size() < 4096);
    CHECK(unicode::is_utf8(error.message) && runtime::is_header_value(error.message));
}

void check_credentials(const Credentials& credentials) {
    CHECK(!credentials.access_key_id.empty() && !credentials.secret_access_key.empty());
    CHECK(runtime::is_header_value(credentials.access_key_id + credentials.session_token));
}

void check_refusal(const runtime::ReceivedResponse& answer) {
    for (const Error& error : {refusal_of(answer, {"s3:GetObject", "eu", {}, {"s3cret"}}).error,
                               sts_error_of(answer, "s3cret")}) {
        check_message(error);
        CHECK(!error.message.contains("s3cret"));
    }
}

// As a connection does: what is not used is shown again with what follows.
std::optional<runtime::ReceivedResponse> read_in_pieces(BytesView bytes, std::size_t cut) {
    runtime::HttpResponseParser parser(kBodyMax);
    std::size_t used = 0;
    for (const std::size_t shown : {cut, bytes.size()}) {
        const Result<std::size_t> step = parser.feed(bytes.subspan(used, shown - used));
        if (!step) {
            check_message(step.error());
            return std::nullopt;
        }
        CHECK(*step <= shown - used);
        used += *step;
    }
    parser.end_input();
    return parser.is_done() ? std::optional(parser.take()) : std::nullopt;
}

void check_answer(fuzz::Input& input) {
    const std::size_t cut = input.byte();
    const BytesView bytes = input.rest();
    const auto whole = read_in_pieces(bytes, bytes.size());
    const auto pieces = read_in_pieces(bytes, std::min(cut, bytes.size()));
    CHECK(whole.has_value() == pieces.has_value(), "an answer reads differently in two pieces");
    if (whole) {
        CHECK(whole->status == pieces->status && whole->headers == pieces->headers &&
              whole->text() == pieces->text() && whole->is_too_large == pieces->is_too_large);
        CHECK(whole->body.size() <=
              (whole->is_success() ? kBodyMax : runtime::HttpResponseParser::kErrorBytesMax));
        check_refusal(*whole);
    }
}

template <class T>
bool is_read(const Result<T>& result) {
    if (!result) {
        check_message(result.error());
    }
    return result.has_value();
}

void check_exchanges(const runtime::ReceivedResponse& answer) {
    using enum TokenService::Kind;
    for (const TokenService::Kind kind : {container, instance, google}) {
        TokenExchange exchange({.kind = kind}, "");
        Result<std::optional<Grant>> read = std::nullopt;
        for (int requests = 1; is_read(read) && !*read; ++requests) {
            CHECK(requests <= 3 && runtime::check_request(exchange.request()).has_value());
            read = exchange.read(answer, {});
        }
        if (read && kind == google) {
            CHECK(runtime::is_header_value((*read)->credentials.bearer_token));
        } else if (read) {
            check_credentials((*read)->credentials);
        }
    }
}

void check_document(std::string_view xml) {
    for (const int status : {200, 401}) {
        check_exchanges({.status = status, .body = SharedBytes(to_bytes(xml))});
    }
    const auto role = read_assumed_role(xml);
    int readers = 0;
    for (const bool has_read :
         {is_read(read_listing(xml)), is_read(read_uploads(xml)), is_read(read_upload_id(xml)),
          is_read(read_completion(xml)), is_read(read_removal(xml)), is_read(role),
          is_read(read_blob_listing(xml)), is_read(read_lifecycle(xml, "p/")),
          is_read(read_object_lock(xml)), is_read(read_versioning(xml)),
          read_error(xml).has_value()}) {
        readers += has_read ? 1 : 0;
    }
    CHECK(readers <= 1, "a document has two meanings");
    if (role) {
        check_credentials(role->credentials);
    }
    check_refusal({.status = 403, .body = SharedBytes(to_bytes(xml))});
}

}  // namespace
}  // namespace millrace::object_store

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace store = millrace::object_store;
    millrace::fuzz::Input input(data, size);
    const std::size_t variant = input.choice(3);
    if (variant == 0) {
        store::check_answer(input);
    } else if (variant == 1) {
        store::check_document(input.text());
    } else if (const auto read = store::read_credentials_file(input.text(), "default");
               store::is_read(read)) {
        store::check_credentials(*read);
    }
    return 0;
}
