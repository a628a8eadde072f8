#include "registry/server/server.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "lib/base/ip_address.h"
#include "lib/base/text.h"
#include "lib/http/http_server.h"
#include "lib/metrics/metrics.h"
#include "registry/server/replica.h"

namespace millrace::registry {
namespace {

constexpr unsigned kConnectionsMax = 4096;
constexpr std::size_t kOpenRequestsMax = 4096;
constexpr std::size_t kOpenBytesMax = 32 << 20;

Reply failure_reply(const Error& error) {
    const Code code = error.code == Errc::busy        ? Code::overloaded
                      : error.code == Errc::timed_out ? Code::timed_out
                                                      : Code::store_failed;
    return refusal(code, "The request has failed: " + error.message);
}

// The headers that let a browser's page read the answer. They are empty unless it may call.
runtime::HttpHeaders web_permission(const WebAccess& web, const runtime::HttpRequest& request) {
    const auto origin = request.headers.find("origin");
    const auto has = [](const std::vector<std::string>& list, const std::string& value) {
        return std::ranges::any_of(list,
                                   [&](const auto& one) { return one == value || one == "*"; });
    };
    if (origin == request.headers.end() || !has(web.origins, origin->second) ||
        (request.method != "OPTIONS" && !has(web.methods, request.method))) {
        return {};
    }
    return {{"access-control-allow-origin", origin->second},
            {"access-control-allow-methods", fmt::format("{}", fmt::join(web.methods, ","))},
            {"access-control-allow-headers", web.headers},
            {"vary", "origin"}};
}

bool needs_preflight(const runtime::HttpRequest& request) {
    return request.method == "PUT" || request.method == "DELETE" ||
           split_text(value_or(request.headers, "content-type", "none"), ';')[0].ends_with("json");
}

class HttpRegistry final : public Server {
 public:
    HttpRegistry(runtime::Loop& loop, runtime::Network& peers, runtime::Network& brokers,
                 Options options, const Formats& formats)
        : x_loop(loop),
          x_peers(peers),
          x_brokers(brokers),
          x_options(std::move(options)),
          x_formats(formats),
          x_request_ended(loop) {}

    Result<runtime::Endpoint> listen(runtime::Network& callers,
                                     const runtime::Endpoint& at) override {
        auto http = runtime::make_http_server(
            x_loop, callers,
            {.connections_max = kConnectionsMax, .body_bytes_max = kRequestBytesMax});
        const bool checks_host = is_loopback_host(at.host) && !x_options.has_logins();
        TRY(http->start(
            at, [this, checks_host](const runtime::HttpRequest& request, const auto& responder) {
                take(request, responder, checks_host);
            }));
        if (x_options.advertised.port == 0) {
            x_options.advertised.port = http->local().port;
        }
        if (!x_options.starts_on_demand) {
            replica();
        }
        return x_listeners.emplace_back(std::move(http))->local();
    }

    bool is_ready() const override { return x_replica && x_replica->is_ready(); }

    void stop(std::function<void()> then) override {
        x_is_stopping = true;
        x_stopping.start(finish(), [then = std::move(then)](const Status&) { then(); });
    }

 private:
    Replica& replica() {
        if (!x_replica) {
            x_replica = std::make_unique<Replica>(x_loop, x_brokers, x_peers, x_options, x_formats);
        }
        return *x_replica;
    }

    void send_reply(runtime::HttpResponder& responder, runtime::HttpHeaders headers, Reply reply) {
        ++x_replies[reply.status];
        headers["content-type"] = "application/vnd.schemaregistry.v1+json";
        headers["x-content-type-options"] = "nosniff";
        if (reply.status == 401) {
            headers["www-authenticate"] = "Basic realm=\"Millrace\", charset=\"UTF-8\"";
        }
        responder.send(reply.status, std::move(headers), std::move(reply.body));
    }

    void send_metrics(runtime::HttpResponder& responder) {
        runtime::MetricText out;
        replica().add_metrics(out);
        out.single("millrace_registry_open_requests", "Unanswered requests.", x_requests.size());
        out.family("millrace_registry_requests_total", "Answers by their HTTP status.");
        for (const auto& [status, count] : x_replies) {
            out.sample(runtime::label("status", std::to_string(status)), count);
        }
        responder.send(200, {}, out.text() + x_process.to_prometheus_text());
    }

    jobs::Job<> finish() {
        while (x_requests.size() > 0) {
            (void)co_await x_request_ended.wait(kRequestTime);
        }
        co_return x_replica ? co_await x_replica->leave() : Status();
    }

    // A page in a browser must not reach a registry that trusts all who can connect to it.
    Verdict check_admitted(const runtime::HttpRequest& request, bool is_permitted_page,
                           bool checks_host) const {
        if (request.method != "GET" && request.headers.contains("origin") && !is_permitted_page &&
            !(x_options.web.admits_proxies && needs_preflight(request))) {
            return refuse(Code::forbidden, "This registry takes no such request from a web page");
        }
        if (const auto host = request.headers.find("host");
            checks_host && host != request.headers.end()) {
            const auto named = runtime::Endpoint::parse(host->second);
            const std::string name =
                lower_case(named ? named->host : trim_text(host->second, "[]"));
            if (!is_loopback_host(name) && name != lower_case(x_options.advertised.host)) {
                return refuse(Code::forbidden,
                              "This registry listens on loopback, and is not known as " + name +
                                  "; give that name with --advertised-address");
            }
        }
        if (x_is_stopping) {
            // With this code, the replica that has forwarded a change tries the next writer.
            return refuse(
                request.headers.contains(kForwardedHeader) ? Code::no_writer : Code::overloaded,
                "This replica is stopping");
        }
        if (x_requests.size() >= kOpenRequestsMax ||
            x_open_bytes + request.body.size() > kOpenBytesMax) {
            return refuse(Code::overloaded, "This replica has too many open requests");
        }
        return {};
    }

    void take(const runtime::HttpRequest& request,
              const std::shared_ptr<runtime::HttpResponder>& responder, bool checks_host) {
        const runtime::HttpHeaders permission = web_permission(x_options.web, request);
        if (const Verdict admitted = check_admitted(request, !permission.empty(), checks_host);
            !admitted) {
            send_reply(*responder, permission, admitted.error());
            return;
        }
        if (request.method == "OPTIONS" && !permission.empty()) {
            send_reply(*responder, permission, {});
            return;
        }
        if (request.method == "GET" && request.path == "/metrics") {
            return send_metrics(*responder);
        }
        const Certified certified = x_options.read_certificate && responder->stream() != nullptr
                                        ? x_options.read_certificate(*responder->stream())
                                        : Certified();
        const std::size_t bytes = request.body.size();
        x_open_bytes += bytes;
        x_requests.start(replica().serve(request, responder->peer().host, certified),
                         [this, responder, permission, bytes](Result<Reply> reply) {
                             x_open_bytes -= bytes;
                             send_reply(*responder, permission,
                                        reply ? std::move(*reply) : failure_reply(reply.error()));
                             x_request_ended.notify();
                         });
    }

    runtime::Loop& x_loop;
    runtime::Network& x_peers;
    runtime::Network& x_brokers;
    Options x_options;
    Formats x_formats;
    bool x_is_stopping = false;
    std::size_t x_open_bytes = 0;
    runtime::Metrics x_process{"millrace-registry"};
    // By status. A rate misses the first event of a series that did not exist before.
    std::map<int, std::uint64_t> x_replies{{200, 0}, {401, 0}, {403, 0}, {409, 0},
                                           {422, 0}, {500, 0}, {503, 0}};
    jobs::Signal x_request_ended;
    std::unique_ptr<Replica> x_replica;
    jobs::Jobs x_requests;
    jobs::Jobs x_stopping;
    std::vector<std::unique_ptr<runtime::HttpServer>> x_listeners;
};

}  // namespace

std::unique_ptr<Server> make_server(runtime::Loop& loop, runtime::Network& peers,
                                    runtime::Network& brokers, Options options,
                                    const Formats& formats) {
    return std::make_unique<HttpRegistry>(loop, peers, brokers, std::move(options), formats);
}

}  // namespace millrace::registry
