// Hands what the clients of a follower or observer write to the leader, and gives its answers to them.
#pragma once

#include <boost/unordered/unordered_flat_set.hpp>
#include <cstdint>
#include <deque>
#include <functional>
#include <vector>

#include "coordinator/clients/client_service.h"
#include "coordinator/clients/request_processor.h"
#include "coordinator/database/database.h"
#include "coordinator/quorum/local_sessions.h"
#include "coordinator/zab/learner.h"

namespace millrace::coordinator::server {

class LearnerServer final : public RequestProcessor {
 public:
    // All outlive it. has_output: the learner has packets for the leader.
    LearnerServer(runtime::Loop& loop, const ServerOptions& options, Database& database,
                  ClientService& clients, zab::Learner& learner, std::function<void()> has_output);

    // --- of clients of this server
    zk::ErrorCode write(const ClientRequest& request) override;
    void open_session(std::int64_t session, std::int32_t timeout_ms) override;
    void resume_session(std::int64_t session, std::int32_t timeout_ms,
                        tree::WatcherId connection) override;
    bool close_session(std::int64_t session, std::int32_t cxid) override;
    void sync(std::int64_t session, std::int32_t cxid, tree::WatcherId connection) override;
    void touch(std::int64_t session) override;
    // The leader refuses the writes of a session that has ended, and a connection
    // ends when the end of its session is applied.
    bool is_open(std::int64_t) const override { return true; }
    bool full() const override { return x_leader_is_slow || x_database.full(); }
    std::size_t local_sessions() const override { return x_local.size(); }

    // --- of clients of observers that this follower serves
    // synced: a sync is answered; not called for other requests.
    void forward(const zab::ForwardedRequest& request, const std::vector<zk::Id>& identities,
                 zab::Route route, std::function<void()> synced);
    void check_session(const zab::HeardSession& session, zab::Route route,
                       std::function<void(bool lives)> then);

    // --- from the leader
    void sync_passed();
    void session_checked(const zab::SessionAnswer& answer);
    // The leader does not read what clients of this server ask; further requests wait in their connections.
    void set_leader_slow(bool slow) { x_leader_is_slow = slow; }
    // Sessions heard of since the last call.
    std::vector<zab::HeardSession> take_heard();

 private:
    struct Check {
        std::int64_t session = 0;
        std::function<void(bool lives)> then;
    };

    void forward(const zab::ForwardedRequest& request, const tree::Identities& who = {});
    void create_session(std::int64_t session, std::int32_t timeout_ms);

    const ServerOptions& x_options;
    LocalSessions x_local;
    Database& x_database;
    ClientService& x_clients;
    zab::Learner& x_learner;
    std::function<void()> x_has_output;
    boost::unordered_flat_set<std::int64_t> x_heard;
    std::vector<zk::Id> x_identities;  // of a request; kept for its capacity
    bool x_leader_is_slow = false;
    std::deque<std::function<void()>> x_syncs;  // oldest first, as the leader answers them
    std::deque<Check> x_checks;                 // the same
};

}  // namespace millrace::coordinator::server
