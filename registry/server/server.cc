#include "registry/server/server.h"

#include "lib/base/ip_address.h"
#include "lib/base/text.h"
#include "lib/http/http_server.h"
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

void send_reply(runtime::HttpResponder& responder, Reply reply) {
    runtime::HttpHeaders headers{{"content-type", "application/vnd.schemaregistry.v1+json"},
                                 {"x-content-type-options", "nosniff"}};
    if (reply.status == 401) {
        headers["www-authenticate"] = "Basic realm=\"Millrace\", charset=\"UTF-8\"";
    }
    responder.send(reply.status, std::move(headers), std::move(reply.body));
}

class HttpRegistry final : public Server {
 public:
    HttpRegistry(runtime::Loop& loop, runtime::Network& callers, runtime::Network& brokers,
                 Options options, const Formats& formats)
        : x_loop(loop),
          x_brokers(brokers),
          x_options(std::move(options)),
          x_formats(formats),
          x_request_ended(loop),
          x_http(runtime::make_http_server(
              loop, callers,
              {.connections_max = kConnectionsMax, .body_bytes_max = kRequestBytesMax})) {}

    Result<runtime::Endpoint> listen(const runtime::Endpoint& at) override {
        TRY(x_http->start(at, [this](const runtime::HttpRequest& request, const auto& responder) {
            take(request, responder);
        }));
        x_checks_host = is_loopback_host(at.host) && x_options.login_mechanism.empty();
        if (x_options.advertised.port == 0) {
            x_options.advertised.port = x_http->local().port;
        }
        if (!x_options.starts_on_demand) {
            replica();
        }
        return x_http->local();
    }

    void stop(std::function<void()> then) override {
        x_is_stopping = true;
        x_stopping.start(finish(), [then = std::move(then)](const Status&) { then(); });
    }

 private:
    Replica& replica() {
        if (!x_replica) {
            x_replica = std::make_unique<Replica>(x_loop, x_brokers, x_options, x_formats);
        }
        return *x_replica;
    }

    runtime::Job<> finish() {
        while (x_requests.size() > 0) {
            (void)co_await x_request_ended.wait(kRequestTime);
        }
        co_return x_replica ? co_await x_replica->leave() : Status();
    }

    // A page in a browser must not reach a registry that trusts all who can connect to it.
    Verdict check_admitted(const runtime::HttpRequest& request) const {
        if (request.method != "GET" && request.headers.contains("origin")) {
            return refuse(Code::forbidden, "This registry takes no such request from a web page");
        }
        if (const auto host = request.headers.find("host");
            x_checks_host && host != request.headers.end()) {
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
            return refuse(Code::overloaded, "This replica is stopping");
        }
        if (x_requests.size() >= kOpenRequestsMax ||
            x_open_bytes + request.body.size() > kOpenBytesMax) {
            return refuse(Code::overloaded, "This replica has too many open requests");
        }
        return {};
    }

    void take(const runtime::HttpRequest& request,
              const std::shared_ptr<runtime::HttpResponder>& responder) {
        if (const Verdict admitted = check_admitted(request); !admitted) {
            send_reply(*responder, admitted.error());
            return;
        }
        const std::size_t bytes = request.body.size();
        x_open_bytes += bytes;
        x_requests.start(replica().serve(request, responder->peer().host),
                         [this, responder, bytes](Result<Reply> reply) {
                             x_open_bytes -= bytes;
                             send_reply(*responder,
                                        reply ? std::move(*reply) : failure_reply(reply.error()));
                             x_request_ended.notify();
                         });
    }

    runtime::Loop& x_loop;
    runtime::Network& x_brokers;
    Options x_options;
    Formats x_formats;
    bool x_checks_host = false;
    bool x_is_stopping = false;
    std::size_t x_open_bytes = 0;
    Signal x_request_ended;
    std::unique_ptr<Replica> x_replica;
    runtime::Jobs x_requests;
    runtime::Jobs x_stopping;
    std::unique_ptr<runtime::HttpServer> x_http;
};

}  // namespace

std::unique_ptr<Server> make_server(runtime::Loop& loop, runtime::Network& callers,
                                    runtime::Network& brokers, Options options,
                                    const Formats& formats) {
    return std::make_unique<HttpRegistry>(loop, callers, brokers, std::move(options), formats);
}

}  // namespace millrace::registry
