#include "coordinator/clients/client_service.h"

#include "coordinator/clients/audit.h"
#include "lib/base/check.h"
#include "lib/base/collections.h"
#include "lib/base/ip_address.h"
#include "lib/base/limited_log.h"
#include "lib/base/log.h"
#include "lib/zk/acl.h"

namespace millrace::coordinator::server {

namespace {

// Clients that do not read their last answers hold up the end of the service no longer.
constexpr Duration kLastAnswersMax = 1s;
// A client that was sent away has so long to read the last answers.
constexpr Duration kFarewellMax = 10s;

Tally* tally_of(Statistics& statistics, tree::EventType type) {
    switch (type) {
        case tree::EventType::created:
            return &statistics.created_watches;
        case tree::EventType::deleted:
            return &statistics.deleted_watches;
        case tree::EventType::data_changed:
            return &statistics.changed_watches;
        case tree::EventType::children_changed:
            return &statistics.children_watches;
        case tree::EventType::none:
            break;
    }
    return nullptr;
}

}  // namespace

ClientService::ClientService(runtime::Loop& loop, const ServerOptions& options,
                             Statistics& statistics, Database& database, AnswerWord answer_word)
    : x_loop(loop),
      x_options(options),
      x_statistics(statistics),
      x_database(database),
      x_answer_word(std::move(answer_word)),
      x_session_ids(tree::first_session_id(options.server_id, loop.wall_now())),
      x_offers_keeper(options.keeper_extensions && !options.ensemble) {
    plan_farewells();
    plan_sessionless();
}

void ClientService::serve(RequestProcessor& processor, std::int64_t begun_at) {
    x_processor = &processor;
    x_begun_at = begun_at;
}

void ClientService::set_keeper_obstacle(std::string obstacle) {
    if (obstacle.empty() ? x_offers_keeper : obstacle == x_keeper_obstacle) {
        return;
    }
    x_offers_keeper = obstacle.empty();
    x_keeper_obstacle = std::move(obstacle);
    if (x_offers_keeper) {
        log_info("server", "ClickHouse Keeper's additions are offered");
        return;
    }
    log_warning(
        "server",
        "keeperExtensions=true is refused, because {}. Every member must be a Millrace server with this setting",
        x_keeper_obstacle);
    // ClickHouse reads the feature flags again when it reconnects.
    for (const auto& [id, connection] : x_connections) {
        if (connection->expects_keeper()) {
            connection->end();
        }
    }
}

void ClientService::pause() {
    x_paused = true;
    for (const auto& [id, connection] : x_connections) {
        connection->set_throttled(true);
    }
}

void ClientService::end(std::function<void()> ended) {
    x_ended = std::move(ended);
    for (const auto& [id, connection] : x_connections) {
        connection->end();
    }
    x_loop.run_after(kLastAnswersMax, x_life.guard([this] { finish_end(); }));
    if (x_connections.empty()) {
        finish_end();
    }
}

void ClientService::finish_end() {
    if (x_ended) {
        x_connections.clear();
        x_by_session.clear();
        x_loop.post(std::exchange(x_ended, nullptr));
    }
}

std::vector<ClientConnection*> ClientService::connections() {
    return to_vector<ClientConnection*>(x_connections,
                                        [](const auto& entry) { return entry.second.get(); });
}

std::size_t ClientService::without_certificate() const {
    return static_cast<std::size_t>(std::ranges::count_if(
        x_connections, [](const auto& entry) { return !entry.second->has_certificate(); }));
}

ClientConnection* ClientService::find(tree::WatcherId connection) {
    const auto found = x_connections.find(connection);
    return found == x_connections.end() ? nullptr : found->second.get();
}

void ClientService::accept(std::unique_ptr<runtime::Stream> stream) {
    const runtime::Endpoint peer = stream->peer();
    const auto open = static_cast<std::int64_t>(x_connections.size());
    if (x_options.connections_max > 0 && open >= x_options.connections_max) {
        log_limited(LogLevel::warning, "server", x_loop.now(),
                    "{} connections are open, {} is refused (maxCnxns)", open, peer.to_string());
        x_statistics.connections_rejected += 1;
        return;
    }
    std::int32_t& from_there = x_per_address[java_address(peer.host)];
    if (x_options.connections_per_ip_max > 0 && from_there >= x_options.connections_per_ip_max) {
        log_limited(LogLevel::warning, "server", x_loop.now(),
                    "{} connections from {} are open, one more is refused "
                    "(maxClientCnxns)",
                    from_there, peer.host);
        x_statistics.connections_rejected += 1;
        return;
    }
    ++from_there;
    const tree::WatcherId id{x_next_connection++};
    x_connections.emplace(id, std::make_unique<ClientConnection>(*this, id, std::move(stream)));
}

void ClientService::connection_closed(tree::WatcherId connection) {
    const auto found = x_connections.find(connection);
    CHECK(found != x_connections.end());
    const ClientConnection& closed = *found->second;
    const auto address = x_per_address.find(closed.peer().host);
    if (address != x_per_address.end() && --address->second == 0) {
        x_per_address.erase(address);
    }
    const auto session = x_by_session.find(closed.session());
    if (session != x_by_session.end() && session->second == &closed) {
        x_by_session.erase(session);
    }
    x_watches.drop(connection);
    x_login_budget.release(connection);
    x_statistics.connections_dropped += 1;
    x_connections.erase(found);
    if (x_connections.empty()) {
        finish_end();
    }
}

bool ClientService::answer_word(std::string_view word, tree::WatcherId connection) {
    return x_answer_word(word, x_life.guard([this, connection](std::string_view text) {
        if (ClientConnection* found = find(connection)) {
            found->word_answered(text);
        }
    }));
}

std::int32_t ClientService::negotiate_timeout(std::int32_t asked_ms) const {
    return std::clamp(asked_ms, x_options.session_timeout_min_ms, x_options.session_timeout_max_ms);
}

std::int64_t ClientService::new_session(ClientConnection& connection) {
    std::int64_t session = x_session_ids.next();
    while (nodes().sessions().contains(session)) {
        session = x_session_ids.next();
    }
    x_by_session[session] = &connection;
    return session;
}

// A write that the former connection delivered later could overtake the reads of the new one.
void ClientService::resume_session(std::int64_t session, std::int32_t timeout_ms,
                                   tree::WatcherId connection) {
    if (const auto former = x_by_session.find(session); former != x_by_session.end()) {
        former->second->end();
    }
    processor().resume_session(session, timeout_ms, connection);
}

void ClientService::attach(std::int64_t session, ClientConnection& connection) {
    ClientConnection*& present = x_by_session[session];
    if (present != nullptr && present != &connection) {
        present->end();
    }
    present = &connection;
}

bool ClientService::may_see(const tree::Trigger& trigger, const tree::Identities& who) const {
    return trigger.acl == tree::kOpenAcl ||
           tree::permits(x_options.access, nodes().acls().get(trigger.acl), zk::Permission::kRead,
                         who);
}

void ClientService::applied(const tree::Txn& txn, const tree::Outcome& outcome) {
    if (!outcome.triggers.empty()) {
        fire_watches(outcome);
    }
    if (txn.header.type == tree::TxnType::close_session) {
        if (x_options.audit) {
            log_audit(audit_session_end(txn.header.client_id, outcome));
        }
        session_ended(txn.header.client_id);
        return;
    }
    const auto attached = x_by_session.find(txn.header.client_id);
    if (attached != x_by_session.end()) {
        attached->second->applied(txn.header, outcome);
    }
}

void ClientService::session_opened(std::int64_t session) {
    const auto attached = x_by_session.find(session);
    if (attached != x_by_session.end()) {
        attached->second->session_checked(true);
    }
}

void ClientService::session_ended(std::int64_t session) {
    const auto attached = x_by_session.find(session);
    if (attached != x_by_session.end()) {
        attached->second->session_ended();
        x_by_session.erase(session);
    }
}

void ClientService::fire_watches(const tree::Outcome& outcome) {
    if (x_watches.empty()) {
        return;
    }
    for (const tree::Trigger& trigger : outcome.triggers) {
        x_watches.fire(trigger.type, trigger.path, x_watchers);
        for (const tree::WatcherId watcher : x_watchers) {
            if (ClientConnection* connection = find(watcher)) {
                connection->notify(trigger, outcome.zxid);
            }
        }
        if (!x_watchers.empty()) {
            if (Tally* tally = tally_of(x_statistics, trigger.type)) {
                tally->add(static_cast<std::int64_t>(x_watchers.size()));
            }
        }
    }
}

void ClientService::synced(tree::WatcherId connection) {
    if (ClientConnection* found = find(connection)) {
        found->synced();
        settled();
    }
}

void ClientService::session_checked(tree::WatcherId connection, bool lives) {
    if (ClientConnection* found = find(connection)) {
        found->session_checked(lives);
        settled();
    }
}

// Without the limit on bytes, a leader that is faster than its followers would fill their queues
// and then drop all of them.
bool ClientService::is_overloaded() const {
    constexpr std::size_t kWriteBytesMax = 32 << 20;
    return x_outstanding > x_options.outstanding_max || x_write_bytes > kWriteBytesMax ||
           (x_processor && x_processor->full());
}

void ClientService::throttle(ClientConnection& connection) {
    if (is_overloaded() && connection.outstanding() > 0 && !connection.ended()) {
        x_statistics.requests_throttled += 1;
        connection.set_throttled(true);
        x_throttled.push_back(connection.id());
    }
}

void ClientService::hold_before_login(tree::WatcherId connection, std::size_t bytes) {
    for (const tree::WatcherId id : x_login_budget.hold(connection, bytes)) {
        if (ClientConnection* evicted = find(id)) {
            log_limited(
                LogLevel::warning, "client", x_loop.now(),
                "connections without a login hold more than {} bytes; closing the oldest, {}",
                LoginBudget::kBytesMax, evicted->peer().to_string());
            x_statistics.connections_rejected += 1;
            evicted->end();
        }
    }
}

void ClientService::settled() {
    if (x_paused || x_throttled.empty() || is_overloaded()) {
        return;
    }
    for (const tree::WatcherId id : std::exchange(x_throttled, {})) {
        if (ClientConnection* connection = find(id)) {
            connection->set_throttled(false);
        }
    }
}

void ClientService::output_pending(tree::WatcherId connection) {
    x_pending_output.push_back(connection);
    if (!x_output_planned) {
        x_output_planned = true;
        x_loop.at_turn_end(x_life.guard([this] { flush_output(); }));
    }
}

void ClientService::flush_output() {
    x_output_planned = false;
    for (const tree::WatcherId id : std::exchange(x_pending_output, {})) {
        if (ClientConnection* connection = find(id)) {
            connection->flush();
        }
    }
}

void ClientService::plan_farewells() {
    x_loop.run_after(x_options.tick, x_life.guard([this] {
        end_farewells();
        touch_slow_readers();
        plan_farewells();
    }));
}

void ClientService::end_farewells() {
    const Instant now = x_loop.now();
    std::vector<tree::WatcherId> gone;
    for (const auto& [id, connection] : x_connections) {
        if (connection->ended() && now - connection->ended_at() > kFarewellMax) {
            gone.push_back(id);
        }
    }
    std::ranges::for_each(gone, [this](tree::WatcherId id) { connection_closed(id); });
}

// The pings of a client are not read while many answers or events wait for it.
void ClientService::touch_slow_readers() {
    for (const auto& [id, connection] : x_connections) {
        if (connection->is_catching_up() && connection->connected() && !connection->ended() &&
            !x_paused && x_processor != nullptr) {
            x_processor->touch(connection->session());
        }
    }
}

void ClientService::plan_sessionless() {
    x_loop.run_after(x_options.sessionless_max, x_life.guard([this] {
        if (!x_paused) {
            end_sessionless();
        }
        plan_sessionless();
    }));
}

void ClientService::end_sessionless() {
    const Instant now = x_loop.now();
    for (const auto& [id, connection] : x_connections) {
        if (!connection->connected() &&
            now - connection->established() >= x_options.sessionless_max) {
            x_statistics.sessionless_expired += 1;
            connection->end();
        }
    }
}

void ClientService::invariants() const {
    x_watches.invariants();
    std::int64_t outstanding = 0;
    for (const auto& [id, connection] : x_connections) {
        outstanding += static_cast<std::int64_t>(connection->outstanding());
    }
    CHECK(outstanding == x_outstanding);
    for (const auto& [session, connection] : x_by_session) {
        CHECK(x_connections.contains(connection->id()));
    }
}

}  // namespace millrace::coordinator::server
