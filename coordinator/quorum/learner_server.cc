#include "coordinator/quorum/learner_server.h"

#include <algorithm>

#include "coordinator/tree/keeper_protocol.h"
#include "coordinator/tree/write_op.h"

namespace millrace::coordinator::server {

using zk::OpCode;

namespace {

bool is_readable(const ClientRequest& request) {
    if (request.op == OpCode::multi || request.op == tree::kKeeperMulti) {
        return true;  // the leader answers it, and takes a zxid for it
    }
    wire::Reader in(request.body);
    if (request.op == OpCode::reconfig) {
        return zk::ReconfigRequest::decode(in).has_value();
    }
    tree::WriteOp op;
    return tree::parse_write(static_cast<tree::TxnType>(request.op), in, op);
}

bool makes_ephemeral(const ClientRequest& request) {
    wire::Reader in(request.body);
    std::vector<tree::WriteOp> ops(1);
    const bool is_keeper = request.op == tree::kKeeperMulti;
    const bool readable =
        request.op == OpCode::multi || is_keeper
            ? tree::parse_multi(in, ops,
                                is_keeper ? tree::Dialect::keeper : tree::Dialect::zookeeper)
            : tree::parse_write(static_cast<tree::TxnType>(request.op), in, ops.front());
    return readable && std::ranges::any_of(ops, tree::makes_ephemeral);
}

}  // namespace

LearnerServer::LearnerServer(runtime::Loop& loop, const ServerOptions& options, Database& database,
                             ClientService& clients, zab::Learner& learner,
                             std::function<void()> has_output)
    : x_options(options),
      x_local(loop, clients, options.tick),
      x_database(database),
      x_clients(clients),
      x_learner(learner),
      x_has_output(std::move(has_output)) {}

void LearnerServer::forward(const zab::ForwardedRequest& request, const tree::Identities& who) {
    x_identities.clear();
    for (const tree::Identity& identity : who) {
        x_identities.push_back({identity.scheme, identity.id});
    }
    forward(request, x_identities, zab::Route::direct, {});
}

void LearnerServer::forward(const zab::ForwardedRequest& request,
                            const std::vector<zk::Id>& identities, zab::Route route,
                            std::function<void()> synced) {
    if (request.type == static_cast<std::int32_t>(OpCode::sync)) {
        x_syncs.push_back(std::move(synced));
    }
    x_learner.forward(request, identities, route);
    x_has_output();
}

zk::ErrorCode LearnerServer::write(const ClientRequest& request) {
    if (!is_readable(request)) {
        return zk::ErrorCode::marshalling_error;
    }
    if (x_local.has(request.session) && makes_ephemeral(request)) {
        if (!x_options.upgrade_local_sessions) {
            return zk::ErrorCode::ephemeral_on_local_session;
        }
        create_session(request.session, *x_local.release(request.session));
    }
    forward({.session = request.session,
             .cxid = request.cxid,
             .type = static_cast<std::int32_t>(request.op),
             .body = request.body},
            request.who);
    return zk::ErrorCode::ok;
}

void LearnerServer::open_session(std::int64_t session, std::int32_t timeout_ms) {
    if (x_options.local_sessions) {
        x_local.open(session, timeout_ms);
    } else {
        create_session(session, timeout_ms);
    }
}

void LearnerServer::create_session(std::int64_t session, std::int32_t timeout_ms) {
    wire::Writer body;
    body.int32(timeout_ms);
    x_heard.insert(session);
    forward({.session = session,
             .cxid = 0,
             .type = static_cast<std::int32_t>(OpCode::create_session),
             .body = body.view()});
}

void LearnerServer::resume_session(std::int64_t session, std::int32_t timeout_ms,
                                   tree::WatcherId connection) {
    if (x_local.resume(session, timeout_ms)) {
        x_clients.session_checked(connection, true);
        return;
    }
    check_session({session, timeout_ms}, zab::Route::direct,
                  [this, connection](bool lives) { x_clients.session_checked(connection, lives); });
}

void LearnerServer::check_session(const zab::HeardSession& session, zab::Route route,
                                  std::function<void(bool lives)> then) {
    x_checks.push_back({session.session, std::move(then)});
    x_learner.ask_session(session, route);
    x_has_output();
}

void LearnerServer::touch(std::int64_t session) {
    if (!x_local.touch(session)) {
        x_heard.insert(session);
    }
}

bool LearnerServer::close_session(std::int64_t session, std::int32_t cxid) {
    if (x_local.close(session)) {
        return true;
    }
    forward({.session = session,
             .cxid = cxid,
             .type = static_cast<std::int32_t>(OpCode::close_session),
             .body = {}});
    return false;
}

void LearnerServer::sync(std::int64_t session, std::int32_t cxid, tree::WatcherId connection) {
    forward({.session = session,
             .cxid = cxid,
             .type = static_cast<std::int32_t>(OpCode::sync),
             .body = {}},
            {}, zab::Route::direct, [this, connection] { x_clients.synced(connection); });
}

void LearnerServer::sync_passed() {
    if (!x_syncs.empty()) {
        const std::function<void()> synced = std::move(x_syncs.front());
        x_syncs.pop_front();
        synced();
    }
}

void LearnerServer::session_checked(const zab::SessionAnswer& answer) {
    const auto asked = std::ranges::find(x_checks, answer.session, &Check::session);
    if (asked != x_checks.end()) {
        const std::function<void(bool)> then = std::move(asked->then);
        x_checks.erase(asked);
        x_heard.insert(answer.session);
        then(answer.lives);
    }
}

std::vector<zab::HeardSession> LearnerServer::take_heard() {
    std::vector<zab::HeardSession> heard;
    heard.reserve(x_heard.size());
    const tree::NodeTree::Sessions& known = x_database.nodes().sessions();
    for (const std::int64_t session : x_heard) {
        const auto found = known.find(session);
        if (found != known.end()) {
            heard.push_back({session, found->second});
        }
    }
    x_heard.clear();
    return heard;
}

}  // namespace millrace::coordinator::server
