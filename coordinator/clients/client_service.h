// The clients of a server while it has one role: their connections, sessions' places, watches and answers. When the role ends, so does this,
// and with it every connection. Without a RequestProcessor it serves nobody and only answers four-letter words.
#pragma once

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "coordinator/clients/client_connection.h"
#include "coordinator/clients/login_budget.h"
#include "coordinator/clients/request_processor.h"
#include "coordinator/database/database.h"
#include "coordinator/database/options.h"
#include "coordinator/database/statistics.h"
#include "coordinator/tree/sessions.h"
#include "coordinator/tree/watches.h"
#include "lib/runtime/life.h"

namespace millrace::coordinator::server {

class ClientService {
 public:
    using WordReply = std::function<void(std::string_view text)>;
    // Answers a four-letter word, at once or in a later turn. Returns false if the four bytes are not one.
    using AnswerWord = std::function<bool(std::string_view word, WordReply reply)>;

    // All outlive it.
    ClientService(runtime::Loop& loop, const ServerOptions& options, Statistics& statistics,
                  Database& database, AnswerWord answer_word);
    ClientService(const ClientService&) = delete;
    ClientService& operator=(const ClientService&) = delete;

    // From now on sessions are opened and requests taken. begun_at: the zxid at which the role began, which Java's servers show to clients
    // before the first transaction of an epoch.
    void serve(RequestProcessor& processor, std::int64_t begun_at);
    bool serving() const { return x_processor != nullptr && !x_paused; }
    void accept(std::unique_ptr<runtime::Stream> stream);
    // Takes no further request.
    void pause();
    // Closes every connection once its answers have left, which takes a second at most; then calls back.
    void end(std::function<void()> ended);

    // --- from the role
    // A transaction was applied: answers it, fires watches.
    void applied(const tree::Txn& txn, const tree::Outcome& outcome);
    // Something was answered: connections that were throttled are read again if there is room.
    void settled();
    // What RequestProcessor::sync asked for.
    void synced(tree::WatcherId connection);
    // What RequestProcessor::open_session asked for, where no transaction says so; and the end of such a session.
    void session_opened(std::int64_t session);
    void session_ended(std::int64_t session);
    // What RequestProcessor::resume_session asked for.
    void session_checked(tree::WatcherId connection, bool lives);
    // Switches Keeper's additions on or off. `obstacle` says why they cannot be offered, and is empty if they can.
    void set_keeper_obstacle(std::string obstacle);

    // --- for operators
    std::size_t local_sessions() const {
        return x_processor == nullptr ? 0 : x_processor->local_sessions();
    }
    // Ordered by id.
    std::vector<ClientConnection*> connections();
    // How many of them have shown no certificate.
    std::size_t without_certificate() const;
    std::int64_t outstanding() const { return x_outstanding; }
    const tree::Watches& watches() const { return x_watches; }

    // --- from connections
    runtime::Loop& loop() { return x_loop; }
    const ServerOptions& options() const { return x_options; }
    Statistics& statistics() { return x_statistics; }
    const tree::NodeTree& nodes() const { return x_database.nodes(); }
    // What a client may have seen at most, here or on another server, unless this one lags behind.
    std::int64_t newest_zxid() const { return std::max(x_begun_at, nodes().last_zxid()); }
    tree::Watches& watches() { return x_watches; }
    const tree::AccessRules& access_rules() const { return x_options.access; }
    RequestProcessor& processor() { return *x_processor; }
    // False if it is no four-letter word. Otherwise ClientConnection::word_answered() follows.
    bool answer_word(std::string_view word, tree::WatcherId connection);
    // The timeout a client gets for the one it asked for, milliseconds.
    std::int32_t negotiate_timeout(std::int32_t asked_ms) const;
    bool offers_keeper() const { return x_offers_keeper; }
    bool read_only() const { return x_processor != nullptr && x_processor->read_only(); }
    // An id for the session that the connection is going to open.
    std::int64_t new_session(ClientConnection& connection);
    // Closes the session's present connection, and asks the role whether the session lives.
    void resume_session(std::int64_t session, std::int32_t timeout_ms, tree::WatcherId connection);
    // The session lives on this connection from now on; a former one is closed.
    void attach(std::int64_t session, ClientConnection& connection);
    // Whether a connection with these identities may learn of the change (ZOOKEEPER-4799).
    bool may_see(const tree::Trigger& trigger, const tree::Identities& who) const;
    void request_queued(std::size_t write_bytes) {
        ++x_outstanding;
        x_write_bytes += write_bytes;
    }
    void request_done(std::size_t write_bytes) {
        --x_outstanding;
        x_write_bytes -= write_bytes;
    }
    // Stops reading from a connection while too much is under way.
    void throttle(ClientConnection& connection);
    // A connection that has not logged in holds so many bytes of an incomplete frame. The oldest of
    // such connections are closed if they hold too much together.
    void hold_before_login(tree::WatcherId connection, std::size_t bytes);
    void output_pending(tree::WatcherId connection);
    void connection_closed(tree::WatcherId connection);

    void invariants() const;

 private:
    using Connections = std::map<tree::WatcherId, std::unique_ptr<ClientConnection>>;

    ClientConnection* find(tree::WatcherId connection);
    void fire_watches(const tree::Outcome& outcome);
    void flush_output();
    void finish_end();
    void plan_farewells();
    bool is_overloaded() const;
    void end_farewells();
    void touch_slow_readers();
    void plan_sessionless();
    void end_sessionless();

    runtime::Loop& x_loop;
    const ServerOptions& x_options;
    Statistics& x_statistics;
    Database& x_database;
    AnswerWord x_answer_word;
    RequestProcessor* x_processor = nullptr;
    std::int64_t x_begun_at = 0;
    tree::Watches x_watches;
    tree::SessionIds x_session_ids;
    Connections x_connections;
    LoginBudget x_login_budget;
    boost::unordered_flat_map<std::int64_t, ClientConnection*> x_by_session;
    boost::unordered_flat_map<std::string, std::int32_t> x_per_address;
    std::vector<tree::WatcherId> x_pending_output;
    std::vector<tree::WatcherId> x_throttled;
    std::vector<tree::WatcherId> x_watchers;  // kept for its capacity
    std::uint64_t x_next_connection = 1;
    std::int64_t x_outstanding = 0;
    std::size_t x_write_bytes = 0;  // of the outstanding requests
    std::function<void()> x_ended;  // set while the last answers leave
    bool x_offers_keeper;
    std::string x_keeper_obstacle;  // the one that was logged last
    bool x_output_planned = false;
    bool x_paused = false;
    runtime::Life x_life;
};

}  // namespace millrace::coordinator::server
