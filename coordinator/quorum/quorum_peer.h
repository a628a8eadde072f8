// A server as a member of an ensemble: it looks for a leader, takes the role that comes of it, and looks again when the role is over.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "coordinator/quorum/election_port.h"
#include "coordinator/quorum/origin.h"
#include "coordinator/quorum/read_only_server.h"
#include "coordinator/quorum/role.h"
#include "coordinator/zab/rejoin_backoff.h"

namespace millrace::coordinator::server {

class QuorumTransport;

class QuorumPeer {
 public:
    struct Events {
        // Ends the connections of all clients; returns the service for the next role, which serves nobody yet. Called at the start, too.
        std::function<ClientService&()> renew_clients;
        // This server's line in the configuration may have changed.
        std::function<void()> reconfigured;
        // The server cannot go on; the process must end.
        std::function<void(const Error&)> failed;
    };

    // All outlive it. options.ensemble is set.
    QuorumPeer(QuorumTransport& transport, const ServerOptions& options, Statistics& statistics,
               Database& database, Events events);
    ~QuorumPeer();
    QuorumPeer(const QuorumPeer&) = delete;
    QuorumPeer& operator=(const QuorumPeer&) = delete;

    // origin: what the ensemble begins with if it is new; null for an empty tree. It outlives the peer.
    void start(Origin* origin = nullptr);
    void stop(std::function<void()> stopped);

    // Whether this server can restore a backup for the ensemble: it leads. Errors: conflict, with the leader's name.
    Status leads() const;
    // Puts a backup in place of what the ensemble has. This server stands for election again; once a quorum follows it, it takes the backup, and
    // its followers take it over. Then hears the zxid when a quorum has it. Errors: conflict (another server was elected, and the ensemble has
    // what it had), busy (no quorum has it yet, and this server may bring it to the others later), malformed.
    using Restored = std::function<void(const Result<std::int64_t>&)>;
    void restore(std::unique_ptr<tree::NodeTree> backup, Restored then);

    // As srvr shows it: looking, read-only, leader, follower, observer.
    std::string_view mode() const {
        return x_role ? x_role->mode() : x_read_only ? "read-only" : "looking";
    }
    const Role* role() const { return x_role.get(); }
    Role* role() { return x_role.get(); }
    // Nothing while it looks for one.
    std::optional<zab::ServerId> leader() const {
        return x_role ? std::optional(x_election.vote().leader) : std::nullopt;
    }
    // With whom it can hold an election.
    std::map<zab::ServerId, runtime::Endpoint> links() const { return x_election.links(); }
    // In the words of ZooKeeper: election, synchronization, broadcast.
    std::string_view zab_state() const;
    void invariants() const;

 private:
    // named: by the leader before, so that this server elects nobody.
    void choose_leader(std::optional<zab::ServerId> named);
    // Waits until the log is durable. has_withdrawn: that took so long that the server has left the ensemble meanwhile.
    void drain(std::function<void(bool has_withdrawn)> then);
    bool needs_origin() const { return x_origin != nullptr && x_database.is_blank(); }
    void plan_reads();
    void elected();
    // A restore has come to its end, if there is one.
    void restored(const Result<std::int64_t>& result);
    void role_over(const std::string& why, std::optional<zab::ServerId> next_leader);
    void new_views();
    void end_role();
    void wait_for_answers(Instant until, std::function<void()> then);

    runtime::Runtime x_runtime;
    const ServerOptions& x_options;
    Statistics& x_statistics;
    Database& x_database;
    Events x_events;
    ClientService* x_clients;  // of the present role, or the next one
    ElectionPort x_election;
    zab::RejoinBackoff x_backoff{x_options.tick};
    std::unique_ptr<Role> x_role;
    std::unique_ptr<ReadOnlyServer> x_read_only;  // while there is no leader for long
    std::unique_ptr<tree::NodeTree> x_backup;     // for the next role
    Restored x_restored;
    Origin* x_origin = nullptr;
    Instant x_looks_since;
    bool x_stopping = false;
    runtime::Life x_life;
};

}  // namespace millrace::coordinator::server
