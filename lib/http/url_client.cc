#include "lib/http/url_client.h"

#include <fmt/format.h>

#include "lib/base/check.h"

namespace millrace::runtime {

Result<ServerUrl> ServerUrl::parse(std::string_view url) {
    const bool is_https = url.starts_with("https://");
    if (!is_https && !url.starts_with("http://")) {
        return fail(Errc::invalid_argument, fmt::format("'{}' is not an http or https URL", url));
    }
    url.remove_prefix(url.find("//") + 2);
    std::string place(url.substr(0, url.size() - (url.ends_with('/') ? 1 : 0)));
    if (place.ends_with(']') || !place.contains(':')) {
        place += is_https ? ":443" : ":80";
    }
    return ServerUrl{TRY(Endpoint::parse(place)), is_https};
}

std::string ServerUrl::host() const {
    const std::string text = address.to_string();
    return address.port == (has_tls ? 443 : 80) ? text.substr(0, text.rfind(':')) : text;
}

UrlClient::UrlClient(Loop& loop, Network& network, UrlClientOptions options)
    : x_loop(loop), x_options(std::move(options)), x_opened(open(network)) {}

Status UrlClient::open(Network& network) {
    const ServerUrl url = TRY(ServerUrl::parse(x_options.base_url));
    if (url.has_tls) {
        CHECK(x_options.tls != nullptr, "a client for https has no TLS layer");
        x_secure = TRY(with_context(x_options.base_url, x_options.tls(x_loop, network),
                                    Errc::invalid_argument));
    }
    x_host = url.host();
    x_pool = std::make_unique<ConnectionPool>(x_loop, x_secure ? *x_secure : network, url.address,
                                              x_options.pool);
    return {};
}

Status UrlClient::admit(const HttpRequest& request) const {
    TRY(x_opened);
    if (x_pool->waiting() >= x_options.requests_max) {
        return fail(Errc::busy, "too many HTTP requests wait");
    }
    return check_request(request);
}

void UrlClient::request(HttpRequest request, Callback then) {
    request.headers.try_emplace("host", x_host);
    request.headers.try_emplace("accept", "*/*");
    request.headers.try_emplace("accept-encoding", "identity");
    if (const Status admitted = admit(request); !admitted) {
        x_loop.post(x_life.guard(
            [error = admitted.error(), then = std::move(then)]() mutable { then(fail(error)); }));
        return;
    }
    const bool is_get = request.method == "GET";
    x_pool->send({.request = std::move(request),
                  .is_repeatable = is_get,
                  .answer_bytes_max = x_options.response_bytes_max,
                  .refusal_bytes_max = x_options.response_bytes_max,
                  .silence_max = x_options.silence_max,
                  .time_max = x_options.time_max,
                  .done = [this, then = std::move(then)](Result<ReceivedResponse> got) mutable {
                      then(response_of(std::move(got)));
                  }});
}

Result<HttpResponse> UrlClient::response_of(Result<ReceivedResponse> received) const {
    if (!received) {
        const bool is_late = received.error().code == Errc::timed_out;
        return fail(is_late ? Errc::timed_out : Errc::connection_lost,
                    fmt::format("{}: {}{}", x_options.base_url,
                                is_late ? "no answer in time: " : "", received.error().message));
    }
    if (received->is_too_large) {
        return fail({.code = Errc::too_large,
                     .message = fmt::format("{}: the answer has more than {} bytes",
                                            x_options.base_url, x_options.response_bytes_max),
                     .peer_code = received->status});
    }
    return HttpResponse{received->status, std::move(received->headers),
                        std::string(received->text())};
}

}  // namespace millrace::runtime
