#include "registry/server/forwarder.h"

#include <optional>

#include "registry/api/call.h"

namespace millrace::registry {
namespace {

constexpr std::size_t kForwardsAtOnceMax = 16;
constexpr Duration kDepositionCheck = 250ms;

runtime::HttpRequest forwarded(runtime::HttpRequest request, std::int32_t generation) {
    runtime::HttpHeaders headers{{"content-type", "application/json"},
                                 {kForwardedHeader, undecoded_path(request)},
                                 {kGenerationHeader, std::to_string(generation)}};
    for (const char* name : {"authorization", "user-agent", kCallerHeader, kUnknownMembersHeader}) {
        headers.insert(request.headers.extract(name));
    }
    request.headers = std::move(headers);
    return request;
}

struct Forwarding {
    explicit Forwarding(runtime::Loop& loop) : ended(loop) {}

    jobs::Signal ended;
    std::optional<Result<runtime::ReceivedResponse>> answer;
};

}  // namespace

jobs::Job<Reply> Forwarder::send(const runtime::HttpRequest& request, std::string url,
                                 std::int32_t generation, Instant deadline,
                                 std::function<bool()> is_deposed) {
    if (!url.starts_with(x_scheme)) {
        co_return fail(Errc::invalid_argument, "either all replicas or none must have TLS");
    }
    const runtime::Endpoint writer = CO_TRY(runtime::Endpoint::parse(url.substr(x_scheme.size())));
    if (std::exchange(x_url, url) != url) {
        x_pool = std::make_shared<runtime::ConnectionPool>(x_loop, x_network, writer,
                                                           runtime::PoolLimits{kForwardsAtOnceMax});
    }
    const auto pool = x_pool;
    const auto forwarding = std::make_shared<Forwarding>(x_loop);
    pool->send({.request = forwarded(request, generation),
                .answer_bytes_max = 2 * kRequestBytesMax,
                .silence_max = deadline - x_loop.now(),
                .start_by = deadline,
                .done = [forwarding](Result<runtime::ReceivedResponse> answer) {
                    forwarding->answer = std::move(answer);
                    forwarding->ended.notify();
                }});
    while (!forwarding->answer) {
        if (is_deposed() || x_loop.now() >= deadline) {
            if (pool == x_pool) {
                x_url.clear();
                x_pool.reset();
            }
            co_return fail(Errc::timed_out, "it does not answer");
        }
        (void)co_await forwarding->ended.wait(kDepositionCheck);
    }
    const runtime::ReceivedResponse answer = CO_TRY(*std::move(forwarding->answer));
    if (answer.is_too_large) {
        co_return fail(Errc::invalid_argument, "its answer is too large");
    }
    co_return Reply{answer.status, std::string(answer.text())};
}

}  // namespace millrace::registry
