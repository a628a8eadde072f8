#include "lib/http/admin_http.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <exception>
#include <thread>

#include "lib/base/check.h"
#include "lib/base/log.h"
#include "lib/http/http_server.h"
#include "lib/runtime/epoll/epoll_loop.h"
#include "lib/runtime/epoll/epoll_network.h"
#include "lib/runtime/version.h"

namespace millrace::runtime {
namespace {

constexpr std::string_view kLivePath = "/livez";
constexpr std::string_view kLiveBody = "ok\n";

constexpr Duration kAnswerMax = 1s;

// For the answer to a request that may take long, and for each piece of its body.
constexpr Duration kLongAnswerMax = 600s;

// Requests that the loop has not got to. Their clients may have left, so the number of connections
// does not bound them.
constexpr std::size_t kPostedMax = 1024;
constexpr std::string_view kBusyBody = "the process is too busy to answer\n";

struct Route {
    std::string method;
    std::string path;  // without the "*" of a prefix
    bool is_prefix = false;
    bool is_long = false;
    AdminHttp::LongHandler handler;

    bool matches_path(std::string_view asked) const {
        return is_prefix ? asked.starts_with(path) : asked == path;
    }
};

// What tasks posted to the loop look at: they may run after the server is gone.
struct Desk {
    std::atomic<bool> closed = false;
    std::atomic<std::size_t> posted = 0;  // requests that wait for the loop
    std::vector<Route> routes;  // fixed once the server has started; then also read by its thread

    // Null: there is none.
    const Route* find(std::string_view method, std::string_view path) const {
        const auto found = std::ranges::find_if(routes, [&](const Route& route) {
            return route.method == method && route.matches_path(path);
        });
        return found == routes.end() ? nullptr : &*found;
    }
};

AdminRequest admin_request(const HttpRequest& request) {
    const auto authorization = request.headers.find("authorization");
    return {.method = request.method == "HEAD" ? "GET" : request.method,
            .path = request.path,
            .query = request.query,
            .authorization = authorization == request.headers.end() ? "" : authorization->second,
            .body = request.body};
}

// What kubelets and Prometheus ask for. The former cannot show a certificate.
bool is_for_everybody(const AdminRequest& request) {
    return request.path == kLivePath || request.path == "/readyz" || request.path == "/metrics";
}

// Handlers call libraries that throw. A request that a handler cannot answer is no reason to end the process.
void answer_by(const Route& route, const AdminRequest& request,
               const std::shared_ptr<AdminReply>& reply) {
    try {
        route.handler(request, reply);
    } catch (const std::exception& error) {
        log_error("admin", "{} {}: {}", request.method, request.path, error.what());
        reply->send(
            {.status = 500, .body = "the request could not be answered; the log says why\n"});
    }
}

// Takes the body of a request to a file, on the thread of the admin server.
void receive_body(HttpResponder& responder, std::shared_ptr<File> into, std::uint64_t bytes_max,
                  std::function<void(const Status&)> then) {
    responder.receive(
        [into = std::move(into), bytes_max,
         size = std::uint64_t{0}](std::string_view piece) mutable -> Status {
            if (piece.size() > bytes_max - size) {
                return fail(Errc::too_large, "the body is too large");
            }
            TRY(into->write_at(size, as_bytes(piece)));
            size += piece.size();
            return {};
        },
        std::move(then));
}

// A thread with a loop and an HTTP server of its own, between clients and the loop of the binary.
class ThreadAdminHttp final : public AdminHttp {
 public:
    ThreadAdminHttp(Loop& loop, AdminTls tls) : x_loop(loop), x_tls(std::move(tls)) {}

    ~ThreadAdminHttp() override {
        x_desk->closed = true;
        if (x_thread.joinable()) {
            x_own_loop.post([this] {
                x_server.reset();
                x_own_loop.stop(0);
            });
            x_thread.join();
        }
    }
    ThreadAdminHttp(const ThreadAdminHttp&) = delete;
    ThreadAdminHttp& operator=(const ThreadAdminHttp&) = delete;

    void route(const std::string& method, const std::string& path, Handler handler) override {
        add_route(method, path, false,
                  [handler = std::move(handler)](const AdminRequest& request,
                                                 const std::shared_ptr<AdminReply>& reply) {
                      reply->send(handler(request));
                  });
    }
    void route_long(const std::string& method, const std::string& path,
                    LongHandler handler) override {
        add_route(method, path, true, std::move(handler));
    }

    Status start(const Endpoint& at) override {
        CHECK(!x_thread.joinable());
        if (x_tls.make_network) {
            x_tls_network = x_tls.make_network(x_own_loop, x_network);
        }
        x_server = make_http_server(x_own_loop, x_tls_network ? *x_tls_network : x_network,
                                    {.connections_max = 256,
                                     .body_bytes_max = 64 * 1024,
                                     .stream_bytes_max = 1 << 20,
                                     .read_timeout = 1s,
                                     .keep_alive = 60s,
                                     .answer_timeout = kAnswerMax,
                                     .streams_body = [desk = x_desk](const HttpRequest& head) {
                                         const Route* route = desk->find(head.method, head.path);
                                         return route != nullptr && route->is_long;
                                     }});
        TRY(x_server->start(at, [this](const HttpRequest& request, auto responder) {
            dispatch(request, std::move(responder));
        }));
        x_local = x_server->local();
        x_thread = std::thread([this] { x_own_loop.run(); });
        x_loop.post([this, desk = x_desk] {
            if (!desk->closed) {
                x_loop_turns = true;
            }
        });
        return {};
    }

    void set_progress(std::string progress) override {
        CHECK(x_thread.joinable(), "progress is told after start");
        x_own_loop.post(
            [this, progress = std::move(progress)]() mutable { x_progress = std::move(progress); });
    }

    Endpoint local() const override { return x_local; }

 private:
    // Used on the loop of the binary, and passed on to the own thread as long as the server is there.
    class Reply final : public AdminReply {
     public:
        Reply(ThreadAdminHttp& server, std::uint64_t number)
            : x_server(server), x_desk(server.x_desk), x_number(number) {}
        ~Reply() override { send({.status = 500, .body = "the request was dropped\n"}); }
        Reply(const Reply&) = delete;
        Reply& operator=(const Reply&) = delete;

        void send(AdminResponse response) override {
            if (!std::exchange(x_is_sent, true) && !x_desk->closed) {
                x_server.x_own_loop.post([&server = x_server, number = x_number,
                                          response = std::move(response)]() mutable {
                    server.answer(number, std::move(response));
                });
            }
        }
        void take_body(std::shared_ptr<File> into, std::uint64_t bytes_max,
                       std::function<void(const Status&)> then) override {
            if (!x_desk->closed) {
                x_server.x_own_loop.post([&server = x_server, number = x_number,
                                          into = std::move(into), bytes_max,
                                          then = std::move(then)]() mutable {
                    server.take_body(number, std::move(into), bytes_max, std::move(then));
                });
            }
        }

     private:
        ThreadAdminHttp& x_server;
        std::shared_ptr<Desk> x_desk;
        std::uint64_t x_number;
        bool x_is_sent = false;
    };

    // A request that was handed over. It stays on the own thread, which finds it by its number.
    struct Open {
        std::shared_ptr<HttpResponder> responder;
        TimerId too_late = TimerId::none;
        std::shared_ptr<bool> is_awaited;  // the loop sees it expire when nobody waits any more
    };

    void add_route(const std::string& method, const std::string& path, bool is_long,
                   LongHandler handler) {
        CHECK(!x_thread.joinable(), "routes are added before start");
        const bool is_prefix = path.ends_with("/*");
        std::erase_if(x_desk->routes, [&](const Route& route) {
            return !route.is_prefix && route.method == method && route.path == path;
        });
        x_desk->routes.push_back({method, is_prefix ? path.substr(0, path.size() - 1) : path,
                                  is_prefix, is_long, std::move(handler)});
    }

    // On the own thread: finds the route, and sends the request over to the loop.
    void dispatch(const HttpRequest& request, std::shared_ptr<HttpResponder> responder) {
        AdminRequest asked = admin_request(request);
        asked.peer = responder->peer().host;
        if (x_tls.subject_of && responder->stream() != nullptr) {
            asked.certificate_subject = x_tls.subject_of(*responder->stream());
        }
        if (x_tls.needs_certificate && !asked.certificate_subject && !is_for_everybody(asked)) {
            responder->send(403, {}, "this page needs HTTPS and a client certificate\n");
            return;
        }
        if (!x_loop_turns) {
            const bool asks_for_life = asked.method == "GET" && asked.path == kLivePath;
            responder->send(asks_for_life ? 200 : 503, {{"cache-control", "no-store"}},
                            asks_for_life ? std::string(kLiveBody) : x_progress + "\n");
            return;
        }
        if (const Route* route = x_desk->find(asked.method, asked.path)) {
            hand_over(*route, std::move(asked), std::move(responder));
            return;
        }
        const bool path_known = std::ranges::any_of(
            x_desk->routes, [&](const Route& route) { return route.matches_path(asked.path); });
        responder->send(path_known ? 405 : 404, {},
                        path_known ? "method not allowed\n" : "not found\n");
    }

    void hand_over(const Route& route, AdminRequest asked,
                   std::shared_ptr<HttpResponder> responder) {
        if (x_desk->posted >= kPostedMax) {
            responder->send(503, {{"cache-control", "no-store"}}, std::string(kBusyBody));
            return;
        }
        const std::uint64_t number = x_next_number++;
        responder->on_disconnect([this, number] { take_open(number); });
        const Duration patience = route.is_long ? kLongAnswerMax : kAnswerMax;
        responder->allow(patience);
        // Slightly before the server's own limit, so that the entry here goes with the answer.
        const TimerId too_late = x_own_loop.run_after(patience - 10ms, [this, number] {
            answer(number, {.status = 503, .body = std::string(kBusyBody)});
        });
        const auto is_awaited = std::make_shared<bool>();
        x_open.emplace(number, Open{std::move(responder), too_late, is_awaited});
        ++x_desk->posted;
        x_loop.post([this, desk = x_desk, &route, number, asked = std::move(asked),
                     awaited = std::weak_ptr(is_awaited)] {
            --desk->posted;
            const bool is_in_vain = asked.method == "GET" && awaited.expired();
            if (!desk->closed && !is_in_vain) {
                answer_by(route, asked, std::make_shared<Reply>(*this, number));
            }
        });
    }

    // Null if the request was answered for lateness, or its client has left.
    std::shared_ptr<HttpResponder> take_open(std::uint64_t number) {
        const auto open = x_open.extract(number);
        if (open.empty()) {
            return nullptr;
        }
        x_own_loop.cancel(open.mapped().too_late);
        return open.mapped().responder;
    }

    void answer(std::uint64_t number, AdminResponse response) {
        const std::shared_ptr<HttpResponder> responder = take_open(number);
        if (responder == nullptr) {
            return;
        }
        HttpHeaders headers = std::move(response.headers);
        headers["content-type"] = std::move(response.content_type);
        headers["cache-control"] = "no-store";
        if (!response.file) {
            responder->send(response.status, std::move(headers), std::move(response.body));
        } else if (const Result<std::uint64_t> size = response.file->size()) {
            responder->send_file(response.status, std::move(headers), response.file, *size);
        }
    }

    void take_body(std::uint64_t number, std::shared_ptr<File> into, std::uint64_t bytes_max,
                   std::function<void(const Status&)> then) {
        const auto tell = [this, desk = x_desk, then = std::move(then)](const Status& status) {
            x_loop.post([desk, then, status] {
                if (!desk->closed) {
                    then(status);
                }
            });
        };
        const auto open = x_open.find(number);
        if (open == x_open.end()) {
            tell(fail(Errc::connection_lost, "the peer is gone"));
            return;
        }
        receive_body(*open->second.responder, std::move(into), bytes_max, tell);
    }

    Loop& x_loop;
    const std::shared_ptr<Desk> x_desk = std::make_shared<Desk>();
    EpollLoop x_own_loop;
    EpollNetwork x_network{x_own_loop};
    const AdminTls x_tls;
    std::unique_ptr<Network> x_tls_network;
    Endpoint x_local;
    std::atomic<bool> x_loop_turns = false;
    std::string x_progress = "starting";  // of the own thread
    std::uint64_t x_next_number = 0;
    std::map<std::uint64_t, Open> x_open;
    std::unique_ptr<HttpServer> x_server;
    std::thread x_thread;
};

}  // namespace

std::unique_ptr<AdminHttp> make_admin_http(Loop& loop, const std::string& binary_name,
                                           ReadyCheck ready, AdminTls tls) {
    auto server = std::make_unique<ThreadAdminHttp>(loop, std::move(tls));
    server->route("GET", std::string(kLivePath), [](const AdminRequest&) {
        return AdminResponse{.body = std::string(kLiveBody)};
    });
    server->route("GET", "/readyz", [ready = std::move(ready)](const AdminRequest&) {
        const Status status = ready();
        return status ? AdminResponse{.body = "ok\n"}
                      : AdminResponse{.status = 503, .body = status.error().message + "\n"};
    });
    server->route("GET", "/version", [binary_name](const AdminRequest&) {
        return AdminResponse{
            .body = fmt::format("{{\"name\":\"{}\",\"version\":\"{}\",\"revision\":\"{}\"}}\n",
                                binary_name, version(), revision()),
            .content_type = "application/json"};
    });
    return server;
}

}  // namespace millrace::runtime
