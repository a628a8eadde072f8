#include "coordinator/server/node.h"

#include "coordinator/clients/audit.h"
#include "coordinator/database/logins.h"
#include "lib/base/ip_address.h"
#include "lib/base/log.h"
#include "lib/tls/handshake_gate.h"
#include "lib/tls/reloading_context.h"
#include "lib/tls/stream.h"

namespace millrace::coordinator::server {

namespace {

bool is_open_to_strangers(const EnsembleOptions& ensemble, const zab::QuorumView& view) {
    const QuorumSecurityOptions& security = ensemble.security;
    const TlsOptions& tls = security.tls;
    if (security.requires_login ||
        (tls.context && !tls.allows_plaintext &&
         tls.context->settings().client_auth == tls::ClientAuth::required)) {
        return false;
    }
    return ensemble.listen_on_all || std::ranges::any_of(view.servers(), [](const auto& server) {
               return !std::ranges::all_of(server.second.addresses, is_loopback_host,
                                           &zab::PeerAddress::host);
           });
}

// ssl.clientHostnameVerification
Status check_client_host(const tls::Session& session, const runtime::Endpoint& peer) {
    if (!session.peer || names_address(*session.peer, peer.host)) {
        return {};
    }
    return fail(Errc::invalid_argument,
                fmt::format("the certificate '{}' does not name the address {}; add it, or set "
                            "ssl.clientHostnameVerification=false",
                            session.peer->subject, peer.host));
}

}  // namespace

Node::Node(const runtime::Runtime& runtime, ServerOptions options, AnswerWord answer_word,
           std::function<void(const Error&)> failed)
    : x_runtime(runtime),
      x_options(std::move(options)),
      x_answer_word(std::move(answer_word)),
      x_failed(std::move(failed)),
      x_handshakes(
          std::make_shared<tls::HandshakeGate>(runtime.loop, x_options.security.handshakes_max)),
      x_database(runtime, x_options, x_statistics, x_failed),
      x_clients(make_clients()),
      x_started(runtime.loop.now()) {}

Node::~Node() {
    x_runtime.loop.monitor().forbid_blocking_calls(false);
}

Status Node::start(const std::function<void(std::string)>& on_progress) {
    const Instant began = x_runtime.loop.now();
    TRY(x_database.open(on_progress));
    // The time of a loop stands still during a turn, and recovery is one.
    x_runtime.loop.post(
        x_life.guard([this, began] { x_statistics.start_time.add(x_runtime.loop.now() - began); }));
    TRY(open_client_ports());
    if (x_options.ensemble) {
        TRY(join_ensemble());
    } else if (x_origin != nullptr && x_database.is_blank()) {
        start_alone_from_origin();
    } else {
        serve_alone();
    }
    x_database.start();
    x_runtime.loop.monitor().forbid_blocking_calls(true);
    if (x_options.audit) {
        log_audit(audit_server("serverStart", "success"));
    }
    return {};
}

std::unique_ptr<ClientService> Node::make_clients() {
    return std::make_unique<ClientService>(
        x_runtime.loop, x_options, x_statistics, x_database,
        [this](std::string_view word, ClientService::WordReply reply) {
            return x_answer_word(*this, word, std::move(reply));
        });
}

// What is durable on this server is committed.
void Node::serve_alone() {
    x_server = std::make_unique<LeaderServer>(x_runtime.loop, x_options, x_statistics, x_database,
                                              *x_clients, x_database.nodes().last_zxid(),
                                              LeaderServer::Followers{});
    x_database.set_events({.synced = [this](std::int64_t zxid) { x_database.commit(zxid); },
                           .applied =
                               [this](const tree::Txn& txn, const tree::Outcome& outcome) {
                                   x_clients->applied(txn, outcome);
                                   x_server->applied(txn);
                               },
                           .settled = [this] { x_clients->settled(); }});
    x_server->start();
    x_clients->serve(*x_server, x_database.nodes().last_zxid());
}

void Node::start_alone_from_origin() {
    x_origin->read(x_life.guard([this](std::int64_t zxid) {
        if (x_stopping) {
            return;
        }
        x_database.restore(x_origin->take(), zxid, x_life.guard([this] {
            if (!x_stopping) {
                serve_alone();
            }
        }));
    }));
}

LeaderServer* Node::leader_server() {
    if (x_stopping) {
        return nullptr;
    }
    Role* role = x_peer ? x_peer->role() : nullptr;
    return role != nullptr ? role->leader_server() : x_server.get();
}

void Node::restore(std::string path, Restored then) {
    if (std::exchange(x_restores, true)) {
        then(fail(Errc::busy, "another snapshot is being restored"));
        return;
    }
    x_database.load_backup(
        std::move(path), x_life.guard([this, then = std::move(then)](
                                          Result<std::unique_ptr<tree::NodeTree>> backup) mutable {
            if (!backup || x_stopping) {
                x_restores = false;
                then(backup ? fail(Errc::shutting_down, "the server ends") : fail(backup.error()));
                return;
            }
            if (!x_peer) {
                take_over(std::move(*backup), std::move(then));
                return;
            }
            x_peer->restore(std::move(*backup),
                            [this, then = std::move(then)](const Result<std::int64_t>& restored) {
                                x_restores = false;
                                then(restored);
                            });
        }));
}

void Node::take_over(std::unique_ptr<tree::NodeTree> backup, Restored then) {
    x_clients->pause();
    x_server->stop();
    auto replace = [this,
                    backup = std::make_shared<std::unique_ptr<tree::NodeTree>>(std::move(backup)),
                    then = std::move(then)] {
        if (x_stopping) {
            return;
        }
        x_database.set_events({});
        x_server.reset();
        x_clients = make_clients();
        // Clients go to no server that is behind what they have seen.
        x_database.restore(std::move(*backup), x_database.history().last() + 1,
                           x_life.guard([this, then] {
                               x_restores = false;
                               if (!x_stopping) {
                                   serve_alone();
                               }
                               then(x_database.nodes().last_zxid());
                           }));
    };
    // What clients have asked is answered first.
    x_database.drain(x_life.guard(
        [this, replace = std::move(replace)] { x_clients->end(x_life.guard(replace)); }));
}

Status Node::join_ensemble() {
    x_transport = std::make_unique<QuorumTransport>(x_runtime, x_options, x_database);
    TRY(x_transport->start());
    if (is_open_to_strangers(*x_options.ensemble, *x_database.views().committed)) {
        log_info(
            "quorum",
            "any host that reaches the election and quorum ports can join the ensemble without authentication; set sslQuorum or quorum.auth.serverRequireSasl to prevent that");
    }
    x_peer = std::make_unique<QuorumPeer>(
        *x_transport, x_options, x_statistics, x_database,
        QuorumPeer::Events{.renew_clients = [this]() -> ClientService& {
                               x_clients = make_clients();
                               return *x_clients;
                           },
                           .reconfigured = [this] { listen_elsewhere(); },
                           .failed = x_failed});
    x_peer->start(x_origin);
    return {};
}

tls::LoadedStores Node::loaded_stores() const {
    tls::LoadedStores stores;
    tls::add_loaded_stores(x_tls.get(), stores);
    tls::add_loaded_stores(x_transport ? x_transport->tls_context() : nullptr, stores);
    return stores;
}

Status Node::open_client_ports() {
    const ClientSecurityOptions& security = x_options.security;
    if (security.tls.context) {
        x_tls =
            std::make_unique<tls::ReloadingContext>("the ports for clients", security.tls.context);
        if (security.tls.reloads) {
            x_tls->watch(x_runtime, x_options.tick);
        }
    }
    if (security.secure_port) {
        x_secure_listener = TRY(open_port(*security.secure_port, true));
        log_info("server", "serving clients with TLS on {}",
                 x_secure_listener->local().to_string());
        if (security.required_schemes.empty() && !is_loopback_host(security.secure_port->host) &&
            security.tls.context->settings().client_auth != tls::ClientAuth::required) {
            log_info(
                "server",
                "secureClientPort accepts clients without authentication; set ssl.clientAuth=need or enforce.auth.enabled to prevent that");
        }
    }
    if (!x_options.has_client_port) {
        return {};
    }
    if (security.required_schemes.empty() && !forces_tls(security) &&
        !is_loopback_host(x_options.client.host)) {
        log_info(
            "server",
            "clientPort accepts clients without authentication; set enforce.auth.enabled or clientPortAddress to restrict it");
    }
    return listen(x_options.client);
}

Result<std::unique_ptr<runtime::Listener>> Node::open_port(const runtime::Endpoint& at,
                                                           bool is_secure) {
    runtime::ListenOptions listen_options;
    if (x_options.backlog > 0) {
        listen_options.backlog = x_options.backlog;
    }
    return x_runtime.network.listen(
        at, listen_options, [this, is_secure](std::unique_ptr<runtime::Stream> stream) {
            if (is_secure || x_options.security.tls.allows_plaintext) {
                tls::ServerOptions options;
                options.allow_plaintext = !is_secure;
                options.gate = x_handshakes;
                if (x_options.security.tls.checks_callers) {
                    options.on_handshake = check_client_host;
                }
                stream = tls::make_server_stream(x_runtime.loop, std::move(stream),
                                                 x_tls->current(), std::move(options));
            }
            x_clients->accept(std::move(stream));
        });
}

Status Node::listen(const runtime::Endpoint& at) {
    x_listener = TRY(open_port(at, forces_tls(x_options.security)));
    log_info("server", "serving clients on {}", x_listener->local().to_string());
    return {};
}

// A reconfiguration has named another address for clients of this server. Those that are connected stay.
void Node::listen_elsewhere() {
    const std::optional<zab::Address>& named = x_database.own_line().client;
    if (!named) {
        return;
    }
    const runtime::Endpoint at{.host = zab::listening_host(named->host), .port = named->port};
    if ((at == x_options.client && x_options.has_client_port) || x_stopping) {
        return;
    }
    x_listener.reset();  // both may be the same port
    const Status moved = listen(at);
    if (moved) {
        x_options.client = at;
        x_options.has_client_port = true;
        return;
    }
    if (!x_options.has_client_port) {
        log_error("server", "clients have only the secure port: {}", moved.error().message);
        return;
    }
    log_error("server", "clients stay at {}: {}", x_options.client.to_string(),
              moved.error().message);
    if (const Status back = listen(x_options.client); !back) {
        x_failed(back.error());
    }
}

Status Node::ready() const {
    if (!serving()) {
        return fail(Errc::busy, "the server does not take requests");
    }
    if (x_clients->read_only()) {
        return fail(Errc::busy, "there is no leader; only reads are served");
    }
    return {};
}

runtime::Endpoint Node::local() const {
    return x_listener ? x_listener->local() : x_options.client;
}

std::map<Instant, std::vector<std::int64_t>> Node::session_expiries() const {
    const Role* role = x_peer ? x_peer->role() : nullptr;
    const tree::Sessions* sessions = x_server ? &x_server->sessions()
                                     : role   ? role->sessions()
                                              : nullptr;
    return sessions == nullptr ? std::map<Instant, std::vector<std::int64_t>>()
                               : sessions->by_expiry();
}

void Node::stop(std::function<void()> stopped) {
    x_stopping = true;
    if (x_options.audit) {
        log_audit(audit_server("serverStop", "invoked"));
    }
    x_listener.reset();
    x_secure_listener.reset();
    auto say_goodbye = [this, stopped = std::move(stopped)]() mutable {
        x_clients->end(std::move(stopped));
    };
    if (x_peer) {
        x_peer->stop(std::move(say_goodbye));
    } else if (x_server) {
        x_clients->pause();
        x_server->stop();
        x_database.drain(std::move(say_goodbye));
    } else {
        say_goodbye();
    }
}

void Node::invariants() const {
    x_database.invariants();
    x_clients->invariants();
    if (x_server) {
        x_server->invariants();
    }
    if (x_peer) {
        x_peer->invariants();
    }
}

}  // namespace millrace::coordinator::server
