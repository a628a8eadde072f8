// Orders the writes of all clients: of a server that stands alone, or of the ensemble that this server leads. Requests become transactions
// here, sessions expire here, empty containers go from here.
#pragma once

#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <optional>
#include <string>

#include "coordinator/clients/client_service.h"
#include "coordinator/clients/request_processor.h"
#include "coordinator/database/database.h"
#include "coordinator/tree/prepare.h"
#include "coordinator/tree/sessions.h"
#include "lib/zk/zookeeper.h"

namespace millrace::coordinator::server {

class LeaderServer final : public RequestProcessor {
 public:
    // What the leader of an ensemble does beside; nothing for a server that stands alone.
    struct Followers {
        // The transaction that the database has logged last is for them, too.
        std::function<void()> proposed;
        // Calls back once a quorum has said that it follows still.
        std::function<void(std::function<void()> then)> confirm;
        // The configuration that a client asks for, with this version, or why there is none.
        std::function<std::expected<std::string, zk::ErrorCode>(const zk::ReconfigRequest& request,
                                                                std::int64_t zxid)>
            reconfigure;
    };

    // All outlive it. last_zxid: the one before its first transaction.
    LeaderServer(runtime::Loop& loop, const ServerOptions& options, Statistics& statistics,
                 Database& database, ClientService& clients, std::int64_t last_zxid,
                 Followers followers);
    LeaderServer(const LeaderServer&) = delete;
    LeaderServer& operator=(const LeaderServer&) = delete;

    // Sessions have their full timeout from now on, and time begins to count.
    void start();
    // Orders nothing by itself any more.
    void stop() { x_stopping = true; }

    // --- of clients of this server
    zk::ErrorCode write(const ClientRequest& request) override;
    void open_session(std::int64_t session, std::int32_t timeout_ms) override;
    void resume_session(std::int64_t session, std::int32_t timeout_ms,
                        tree::WatcherId connection) override;
    bool close_session(std::int64_t session, std::int32_t cxid) override;
    void sync(std::int64_t session, std::int32_t cxid, tree::WatcherId connection) override;
    void touch(std::int64_t session) override { x_sessions.touch(session, x_loop.now()); }
    bool is_open(std::int64_t session) const override { return x_sessions.is_open(session); }
    bool full() const override { return x_database.full(); }
    const tree::Sessions& sessions() const { return x_sessions; }

    // --- of clients of learners
    // from: the learner. As write(), but a request that cannot be read is answered like any other: it becomes a transaction that says so.
    void order(const ClientRequest& request, tree::SessionOwner from);
    void begin_session(std::int64_t session, std::int32_t timeout_ms, tree::SessionOwner owner);
    // A client has brought the session to this server. False when it has ended.
    bool take_up(std::int64_t session, std::int32_t timeout_ms, tree::SessionOwner owner);

    // Orders a write that no client has asked for. No ACL can refuse it, but it is dropped while the log is full.
    void write_as_server(const tree::WriteOp& op);

    // After the clients have heard of it.
    void applied(const tree::Txn& txn);

    // Calls then once everything ordered so far is applied; at once when it is.
    void when_applied(std::function<void()> then);
    // The same, and nobody was told of anything before that is not applied here. A leader that its followers have left may not know it yet.
    void when_current(std::function<void()> then);

    void invariants() const;

 private:
    struct Waiting {
        std::int64_t zxid = 0;
        std::function<void()> then;
    };

    void wait_for(std::int64_t zxid, std::function<void()> then);
    tree::Asking next(std::int64_t session, std::int32_t cxid, const tree::Identities* who) const;
    bool write(const ClientRequest& request, tree::SessionOwner from);
    void propose(tree::Prepared prepared);
    tree::Prepared reconfigure(const tree::Asking& asking, const zk::ReconfigRequest& request);
    void note_breach(const tree::QuotaBreach& breach);
    void restart_session_timeouts();
    void close_dead_sessions();
    void plan_tick();
    void tick(Duration late);
    void expire_sessions();
    void plan_reaping();
    void reap_containers();

    runtime::Loop& x_loop;
    const ServerOptions& x_options;
    Statistics& x_statistics;
    Database& x_database;
    ClientService& x_clients;
    Followers x_followers;
    tree::Prepare x_prepare;
    tree::Sessions x_sessions;
    std::int64_t x_last_proposed;
    std::deque<Waiting> x_waiting;  // each also for those before it
    std::optional<Instant> x_breach_logged;
    bool x_stopping = false;
    bool x_tick_skipped = false;
    runtime::Life x_life;
};

}  // namespace millrace::coordinator::server
