#include "lib/http/proxy_tunnel.h"

#include <fmt/format.h>

#include <list>
#include <optional>

#include "lib/base/base64.h"
#include "lib/http/http_response_parser.h"
#include "lib/runtime/life.h"

namespace millrace::runtime {
namespace {

Status check_tunnel_answer(BytesView head) {
    HttpResponseParser parser(0);
    TRY(parser.feed(head));
    const ReceivedResponse answer = parser.take();
    if (answer.is_success()) {
        return {};
    }
    const bool may_pass = answer.status >= 500 || answer.status == 408 || answer.status == 429;
    return fail(may_pass ? Errc::connection_lost : Errc::invalid_argument,
                fmt::format("it {} (HTTP {})",
                            answer.status == 407 ? "wants a valid user and password" : "refuses",
                            answer.status));
}

// Asks the proxy for one connection. `done` runs in a turn of its own, and may destroy the attempt.
class TunnelAttempt final : private StreamHandler {
 public:
    explicit TunnelAttempt(Loop& loop) : x_loop(loop) {}
    ~TunnelAttempt() override { x_loop.cancel(x_timer); }
    TunnelAttempt(const TunnelAttempt&) = delete;
    TunnelAttempt& operator=(const TunnelAttempt&) = delete;

    void start(Network& network, const Endpoint& proxy, const Result<std::string>& request,
               Duration timeout, Network::ConnectCallback done) {
        x_done = std::move(done);
        if (!request) {
            end(fail(request.error()));
            return;
        }
        end(fail(Errc::timed_out, "it has not answered in time"), timeout);
        network.connect(
            proxy, timeout,
            x_life.guard([this, head = *request](Result<std::unique_ptr<Stream>> stream) {
                if (!stream) {
                    end(fail(stream.error()));
                    return;
                }
                x_stream = std::move(*stream);
                x_stream->set_handler(this);
                x_stream->write(to_bytes(head));
            }));
    }

 private:
    // The client speaks first in the tunnel, so only the body of a refusal can follow the head.
    std::size_t on_bytes(BytesView bytes) override {
        const std::size_t blank_line = as_text(bytes).find("\r\n\r\n");
        if (x_verdict || blank_line == std::string_view::npos) {
            return 0;
        }
        x_verdict = check_tunnel_answer(bytes.first(blank_line + 4));
        end(*x_verdict);
        return blank_line + 4;
    }

    void on_closed(const Status&) override {
        if (x_verdict.value_or(Status())) {
            end(fail(Errc::connection_lost, "it has closed the connection"));
        }
    }

    // Replaces the outcome that was set before.
    void end(Status outcome, Duration delay = {}) {
        x_loop.cancel(x_timer);
        x_timer = x_loop.run_after(delay, [this, outcome = std::move(outcome)] {
            x_timer = TimerId::none;
            Network::ConnectCallback done = std::move(x_done);
            if (outcome) {
                done(std::move(x_stream));
            } else {
                done(fail(outcome.error()));
            }
        });
    }

    Loop& x_loop;
    Network::ConnectCallback x_done;
    std::unique_ptr<Stream> x_stream;
    std::optional<Status> x_verdict;  // of the proxy's answer
    TimerId x_timer = TimerId::none;
    Life x_life;
};

class ProxyNetwork final : public Network {
 public:
    ProxyNetwork(Loop& loop, Network& direct, Endpoint proxy, ProxyLogin login)
        : x_loop(loop), x_direct(direct), x_proxy(std::move(proxy)), x_login(std::move(login)) {}

    Result<std::unique_ptr<Listener>> bind(const Endpoint& at, const ListenOptions& options,
                                           AcceptCallback on_accept) override {
        return x_direct.bind(at, options, std::move(on_accept));
    }

    void connect(const Endpoint& to, Duration timeout, ConnectCallback on_connected) override {
        auto open = [this, to, timeout,
                     done = std::move(on_connected)](const Result<std::string>& login) mutable {
            open_tunnel(to, login, timeout, std::move(done));
        };
        if (x_login) {
            x_login(x_life.guard(std::move(open)));
        } else {
            open("");
        }
    }

 private:
    static Result<std::string> request_for(const Endpoint& to, const Result<std::string>& login) {
        const std::string basic = to_base64(TRY(login));
        return fmt::format("CONNECT {0} HTTP/1.1\r\nhost: {0}\r\n{1}\r\n", to.to_string(),
                           basic.empty() ? "" : "proxy-authorization: Basic " + basic + "\r\n");
    }

    void open_tunnel(const Endpoint& to, const Result<std::string>& login, Duration timeout,
                     ConnectCallback done) {
        const auto attempt = x_attempts.emplace(x_attempts.end(), x_loop);
        auto then = [this, attempt, to,
                     done = std::move(done)](Result<std::unique_ptr<Stream>> stream) mutable {
            x_attempts.erase(attempt);
            done(with_context(fmt::format("the proxy {} gives no connection to {}",
                                          x_proxy.to_string(), to.to_string()),
                              std::move(stream)));
        };
        attempt->start(x_direct, x_proxy, request_for(to, login), timeout, std::move(then));
    }

    Loop& x_loop;
    Network& x_direct;
    const Endpoint x_proxy;
    const ProxyLogin x_login;
    std::list<TunnelAttempt> x_attempts;
    Life x_life;
};

}  // namespace

std::unique_ptr<Network> make_proxy_network(Loop& loop, Network& direct, Endpoint proxy,
                                            ProxyLogin login) {
    return std::make_unique<ProxyNetwork>(loop, direct, std::move(proxy), std::move(login));
}

}  // namespace millrace::runtime
