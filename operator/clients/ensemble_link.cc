#include "operator/clients/ensemble_link.h"

#include "lib/zk/client.h"
#include "operator/resources/node.h"

namespace millrace::kube_operator::server {
namespace {

constexpr Duration kAnswerMax = 10s;

// A leader that is left out may be gone before its answer arrives: the next look at the ensemble tells what became of it.
Status status_of(zk::ErrorCode error) {
    return error == zk::ErrorCode::ok || error == zk::ErrorCode::connection_loss
               ? Status()
               : fail(Errc::conflict,
                      fmt::format("the ensemble did not change its members: {}", name_of(error)));
}

// One request with a session of its own, which ends with the answer.
struct Request : std::enable_shared_from_this<Request> {
    Request(const runtime::Runtime& runtime, std::unique_ptr<runtime::Network> tls,
            zk::ClientOptions options)
        : loop(runtime.loop),
          secure(std::move(tls)),
          client(loop, secure ? *secure : runtime.network, std::move(options),
                 [](zk::SessionEvent) {}) {}

    void start(const reconcile::MembersChange& change, const std::string& login) {
        timer = loop.run_after(kAnswerMax, [self = shared_from_this()] {
            self->end(
                fail(Errc::timed_out, "the ensemble does not answer a request for other members"));
        });
        client.start();
        client.add_auth("digest", as_bytes(login), [](const auto&) {});
        const auto list = [](const std::string& text) {
            return text.empty() ? std::nullopt : std::optional(text);
        };
        client.reconfigure({.joining_servers = list(change.joining),
                            .leaving_servers = list(change.leaving),
                            .new_members = std::nullopt,
                            .cur_config_id = change.config},
                           [self = shared_from_this()](const zk::Answer<zk::NodeData>& answer) {
                               self->end(status_of(answer.error));
                           });
    }

    void end(Status status) {
        if (!done) {
            return;
        }
        loop.cancel(timer);
        client.close([self = shared_from_this()] {});
        std::exchange(done, nullptr)(std::move(status));
    }

    runtime::Loop& loop;
    std::unique_ptr<runtime::Network> secure;  // null: plain text
    zk::Client client;
    runtime::TimerId timer = runtime::TimerId::none;
    std::move_only_function<void(Status)> done;
};

}  // namespace

void change_members(const runtime::Runtime& runtime, const reconcile::MembersChange& change,
                    const std::string& login, const LinkCredentials& credentials,
                    std::move_only_function<void(Status)> done) {
    // Members are called by their addresses. Their CA lets nobody else be a server.
    auto secure = secure_network(runtime, credentials, false);
    if (!secure) {
        done(fail(secure.error()));
        return;
    }
    zk::ClientOptions options;
    for (const std::string& host : change.hosts) {
        options.servers.servers.push_back({host, resources::kClientPort});
    }
    const auto request = std::make_shared<Request>(runtime, std::move(*secure), std::move(options));
    request->done = std::move(done);
    request->start(change, login);
}

}  // namespace millrace::kube_operator::server
