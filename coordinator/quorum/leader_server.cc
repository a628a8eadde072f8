#include "coordinator/quorum/leader_server.h"

#include <algorithm>

#include "coordinator/tree/keeper_protocol.h"
#include "coordinator/tree/write_op.h"
#include "lib/base/check.h"
#include "lib/base/log.h"

namespace millrace::coordinator::server {

namespace {

using zk::ErrorCode;
using zk::OpCode;

// A client at its limit asks on; one line in this time says enough.
constexpr Duration kBreachLogInterval = 100ms;
// Sessions ended in one turn of the loop; the next ones follow in the next turn.
constexpr std::size_t kExpiredAtOnce = 500;

// The largest list of nodes in a transaction that a server or a tool with the default jute.maxbuffer can read (ZOOKEEPER-4306).
std::size_t node_list_bytes_max(const ServerOptions& options) {
    constexpr std::size_t kDefaultMaxBuffer = 0xfffff;
    return std::min(options.frame_bytes_max, kDefaultMaxBuffer);
}

tree::PrepareRules rules_of(const ServerOptions& options) {
    constexpr std::size_t kEnvelopeBytes = 64;  // the header, a digest and a batch mark
    return {.access = options.access,
            .extended_types = options.extended_types,
            .enforce_quota = options.enforce_quota,
            .record_bytes_max = options.txn_bytes_max - kEnvelopeBytes,
            .reserves_keeper_path = options.keeper_extensions,
            .removal_bytes_max = node_list_bytes_max(options)};
}

}  // namespace

LeaderServer::LeaderServer(runtime::Loop& loop, const ServerOptions& options,
                           Statistics& statistics, Database& database, ClientService& clients,
                           std::int64_t last_zxid, Followers followers)
    : x_loop(loop),
      x_options(options),
      x_statistics(statistics),
      x_database(database),
      x_clients(clients),
      x_followers(std::move(followers)),
      x_prepare(database.nodes(), rules_of(options)),
      x_sessions(options.tick),
      x_last_proposed(last_zxid) {}

void LeaderServer::start() {
    restart_session_timeouts();
    // The time of a loop stands still during a turn, and this one may have had to recover the tree.
    x_loop.post(x_life.guard([this] { restart_session_timeouts(); }));
    close_dead_sessions();
    plan_tick();
    plan_reaping();
}

void LeaderServer::restart_session_timeouts() {
    for (const auto& [session, timeout_ms] : x_database.nodes().sessions()) {
        x_sessions.add(session, timeout_ms, x_loop.now());
    }
}

// Java's snapshots may hold ephemeral nodes of sessions that had ended already.
void LeaderServer::close_dead_sessions() {
    for (const std::int64_t owner : x_database.nodes().ephemeral_owners()) {
        if (!x_database.nodes().sessions().contains(owner)) {
            log_info("session", "{:#x} has ended and left ephemeral nodes, which are removed",
                     owner);
            close_session(owner, 0);
        }
    }
}

tree::Asking LeaderServer::next(std::int64_t session, std::int32_t cxid,
                                const tree::Identities* who) const {
    return {.session = session,
            .cxid = cxid,
            .who = who,
            .zxid = x_last_proposed + 1,
            .time = x_loop.wall_now().millis};
}

void LeaderServer::propose(tree::Prepared prepared) {
    CHECK(prepared.header.zxid == x_last_proposed + 1);
    x_last_proposed = prepared.header.zxid;
    x_database.log({.header = prepared.header, .record = std::move(prepared.record), .digest = {}});
    if (x_followers.proposed) {
        x_followers.proposed();
    }
}

ErrorCode LeaderServer::write(const ClientRequest& request) {
    return write(request, tree::SessionOwner::self) ? ErrorCode::ok : ErrorCode::marshalling_error;
}

bool LeaderServer::write(const ClientRequest& request, tree::SessionOwner from) {
    wire::Reader in(request.body);
    tree::WriteOp op;
    const bool is_keeper = request.op == tree::kKeeperMulti && x_options.keeper_extensions;
    const bool is_multi = request.op == OpCode::multi || is_keeper;
    const bool single = !is_multi && request.op != OpCode::reconfig;
    if (single && !tree::parse_write(static_cast<tree::TxnType>(request.op), in, op)) {
        return false;
    }
    std::optional<Result<zk::ReconfigRequest>> members;
    if (request.op == OpCode::reconfig && !members.emplace(zk::ReconfigRequest::decode(in))) {
        return false;
    }
    tree::Asking asking = next(request.session, request.cxid, &request.who);
    const tree::SessionStanding standing = x_sessions.standing(request.session, from);
    // The first byte of a session is the id of the server that made it: one of this leader's has ended when it is not known.
    const bool is_own = static_cast<std::uint8_t>(request.session >> 56) == x_options.server_id;
    asking.session_is_local = x_options.local_sessions && from != tree::SessionOwner::self &&
                              !is_own && !x_sessions.is_known(request.session);
    asking.session_closing = standing == tree::SessionStanding::ended && !asking.session_is_local;
    tree::Prepared prepared;
    if (standing == tree::SessionStanding::moved) {
        propose(x_prepare.refuse(asking, ErrorCode::session_moved));
        return true;
    }
    if (single) {
        prepared = x_prepare.write(asking, op);
    } else if (is_multi) {
        prepared = x_prepare.multi(asking, request.body,
                                   is_keeper ? tree::Dialect::keeper : tree::Dialect::zookeeper);
    } else {
        prepared = reconfigure(asking, members->value());
    }
    if (prepared.breach) {
        note_breach(*prepared.breach);
    }
    propose(std::move(prepared));
    return true;
}

void LeaderServer::write_as_server(const tree::WriteOp& op) {
    if (!x_stopping && !full()) {
        const tree::Identities super{{.scheme = "super", .id = ""}};
        propose(x_prepare.write(next(0, 0, &super), op));
    }
}

tree::Prepared LeaderServer::reconfigure(const tree::Asking& asking,
                                         const zk::ReconfigRequest& request) {
    if (!x_options.reconfig_enabled) {
        return x_prepare.refuse(asking, ErrorCode::reconfig_disabled);
    }
    if (!x_followers.reconfigure) {
        return x_prepare.refuse(asking, ErrorCode::unimplemented);  // a server that stands alone
    }
    const auto config = x_followers.reconfigure(request, asking.zxid);
    return config ? x_prepare.reconfigure(asking, *config)
                  : x_prepare.refuse(asking, config.error());
}

void LeaderServer::order(const ClientRequest& request, tree::SessionOwner from) {
    if (!write(request, from)) {
        propose(x_prepare.refuse(next(request.session, request.cxid, &request.who),
                                 ErrorCode::marshalling_error));
    }
}

void LeaderServer::open_session(std::int64_t session, std::int32_t timeout_ms) {
    begin_session(session, timeout_ms, tree::SessionOwner::self);
}

bool LeaderServer::take_up(std::int64_t session, std::int32_t timeout_ms,
                           tree::SessionOwner owner) {
    const bool lives = x_sessions.resume(session, timeout_ms, x_loop.now());
    x_sessions.set_owner(session, owner);
    return lives;
}

void LeaderServer::begin_session(std::int64_t session, std::int32_t timeout_ms,
                                 tree::SessionOwner owner) {
    x_sessions.add(session, timeout_ms, x_loop.now());
    x_sessions.set_owner(session, owner);
    propose(x_prepare.create_session(next(session, 0, nullptr), timeout_ms));
}

void LeaderServer::resume_session(std::int64_t session, std::int32_t timeout_ms,
                                  tree::WatcherId connection) {
    if (!take_up(session, timeout_ms, tree::SessionOwner::self)) {
        x_clients.session_checked(connection, false);
        return;
    }
    when_applied([this, connection] { x_clients.session_checked(connection, true); });
}

bool LeaderServer::close_session(std::int64_t session, std::int32_t cxid) {
    x_sessions.set_closing(session);
    tree::Prepared closing = x_prepare.close_session(next(session, cxid, nullptr));
    // The list of ephemeral nodes is optional.
    if (closing.record.size() > node_list_bytes_max(x_options)) {
        closing.record = Bytes();
    }
    propose(std::move(closing));
    return false;
}

void LeaderServer::sync(std::int64_t, std::int32_t, tree::WatcherId connection) {
    when_current([this, connection] { x_clients.synced(connection); });
}

void LeaderServer::when_applied(std::function<void()> then) {
    // Not x_last_proposed: at the beginning of an epoch that is no transaction.
    wait_for(x_database.history().last(), std::move(then));
}

void LeaderServer::when_current(std::function<void()> then) {
    if (!x_followers.confirm) {
        when_applied(std::move(then));
        return;
    }
    x_followers.confirm([this, last = x_database.history().last(),
                         then = std::move(then)]() mutable { wait_for(last, std::move(then)); });
}

void LeaderServer::wait_for(std::int64_t zxid, std::function<void()> then) {
    if (zxid <= x_database.nodes().last_zxid()) {
        then();
        return;
    }
    // Questions to the followers are answered late, so the order is not that of the calls.
    const auto behind = std::ranges::upper_bound(x_waiting, zxid, {}, &Waiting::zxid);
    x_waiting.insert(behind, {.zxid = zxid, .then = std::move(then)});
}

void LeaderServer::applied(const tree::Txn& txn) {
    x_prepare.applied(txn.header.zxid);
    if (txn.header.type == tree::TxnType::close_session) {
        x_sessions.remove(txn.header.client_id);
    }
    while (!x_waiting.empty() && x_waiting.front().zxid <= txn.header.zxid) {
        const Waiting waiting = std::move(x_waiting.front());
        x_waiting.pop_front();
        waiting.then();
    }
}

void LeaderServer::note_breach(const tree::QuotaBreach& breach) {
    if (breach.hard) {
        const std::string_view below = std::string_view(breach.subject).substr(1);
        x_statistics.quota_refusals[std::string(below.substr(0, below.find('/')))] += 1;
    }
    const Instant now = x_loop.now();
    if (x_breach_logged && now - *x_breach_logged < kBreachLogInterval) {
        return;
    }
    x_breach_logged = now;
    log_warning("quota", "{}: {} would be {}, the {} limit is {}", breach.subject, breach.of,
                breach.wanted, breach.hard ? "hard" : "soft", breach.limit);
}

void LeaderServer::plan_tick() {
    const auto ticks = x_loop.now().since_start / x_options.tick;
    const Instant due{(ticks + 1) * x_options.tick};
    x_loop.run_at(due, x_life.guard([this, due] {
        tick(x_loop.now() - due);
        plan_tick();
    }));
}

void LeaderServer::tick(Duration late) {
    // After a pause of this process what clients sent meanwhile is read first.
    x_tick_skipped = late > x_options.tick / 2 && !x_tick_skipped;
    if (x_tick_skipped) {
        log_warning("session", "the server was paused for {} ms; sessions expire a tick later",
                    to_millis(late));
    } else {
        expire_sessions();
    }
}

void LeaderServer::expire_sessions() {
    if (x_stopping) {
        return;
    }
    const std::vector<std::int64_t> expired = x_sessions.expire(x_loop.now(), kExpiredAtOnce);
    for (const std::int64_t session : expired) {
        log_info("session", "{:#x} expired", session);
        x_statistics.sessions_expired += 1;
        close_session(session, 0);
    }
    if (expired.size() == kExpiredAtOnce) {
        x_loop.post(x_life.guard([this] { expire_sessions(); }));
    }
}

void LeaderServer::plan_reaping() {
    if (x_options.container_check > Duration::zero()) {
        x_loop.run_after(x_options.container_check, x_life.guard([this] {
            reap_containers();
            plan_reaping();
        }));
    }
}

void LeaderServer::reap_containers() {
    if (x_stopping) {
        return;
    }
    const tree::NodeTree& nodes = x_database.nodes();
    std::vector<std::string> due;
    const auto room = [this, &due] {
        return due.size() < static_cast<std::size_t>(x_options.containers_per_minute);
    };
    const std::int64_t now_ms = x_loop.wall_now().millis;
    const std::int64_t unused_max = to_millis(x_options.container_unused_max);
    for (const std::string_view path : nodes.containers()) {
        const tree::Node* node = nodes.find(path);
        // One that never had a child may just have been made.
        const tree::NodeStat stat = node->stat();
        const bool left = stat.cversion > 0 || (unused_max > 0 && now_ms - stat.mtime > unused_max);
        if (room() && left && node->child_count() == 0) {
            due.emplace_back(path);
        }
    }
    for (const std::string_view path : nodes.ttl_nodes()) {
        const tree::Node* node = nodes.find(path);
        const tree::NodeStat stat = node->stat();
        const std::int64_t ttl = stat.ephemeral_owner & tree::kTtlMax;
        if (room() && node->child_count() == 0 && now_ms - stat.mtime > ttl) {
            due.emplace_back(path);
        }
    }
    for (const std::string& path : due) {
        propose(x_prepare.remove_container(next(0, 0, nullptr), path));
    }
}

void LeaderServer::invariants() const {
    x_prepare.invariants();
    x_sessions.invariants();
    CHECK(x_last_proposed >= x_database.history().last_committed());
}

}  // namespace millrace::coordinator::server
