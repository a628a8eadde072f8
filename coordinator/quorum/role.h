// What a server of an ensemble is for a while: leader, follower or observer. A role is made when an election has ended, and destroyed
// when it is over; what lives longer is in its context.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/clients/client_service.h"
#include "coordinator/database/database.h"
#include "coordinator/database/options.h"
#include "coordinator/database/statistics.h"
#include "coordinator/tree/sessions.h"
#include "coordinator/zab/leader.h"
#include "lib/runtime/runtime.h"

namespace millrace::coordinator::server {

class LeaderServer;

// All outlive the role.
struct RoleContext {
    runtime::Runtime runtime;
    const ServerOptions& options;
    const EnsembleOptions& ensemble;
    // Where the leader was during the election; empty: not known. Its name may lead elsewhere: to a pod that it has left.
    std::string leader_host;
    Statistics& statistics;
    Database& database;
    ClientService& clients;
    // This server has the history of the leader of an epoch.
    std::function<void(std::int64_t epoch)> synced;
    // The server cannot go on; the process must end.
    std::function<void(const Error&)> failed;
    // The role has ended, and why. It is destroyed in a later turn. next_leader: who leads then, without an election.
    std::function<void(std::string why, std::optional<zab::ServerId> next_leader)> over;
};

// Milliseconds since a leader ordered it, by the clocks of both servers.
inline std::int64_t age_of(const tree::Txn& txn, const runtime::Loop& loop) {
    return std::max<std::int64_t>(loop.wall_now().millis - txn.header.time, 0);
}

// The argument for ClientService::set_keeper_obstacle(), from the result of a zab::KeeperAgreement.
inline std::string keeper_obstacle(bool allowed, std::optional<zab::ServerId> lacking) {
    if (lacking) {
        return "server " + std::to_string(*lacking) + " does not have it";
    }
    return allowed ? ""
                   : "the leader or one of its learners does not have it (see the leader's log)";
}

// What a leader shows of itself; all 0 for others.
struct LeaderFigures {
    zab::Leader::Figures learners;
    Duration uptime{};
    std::size_t pending_syncs = 0;
};
struct SyncedObserver {
    zab::ServerId id = 0;
    runtime::Endpoint address;
};

class Role {
 public:
    virtual ~Role() = default;
    // As srvr shows it: leader, follower, observer.
    virtual std::string_view mode() const = 0;
    // When sessions expire; null where another server decides it.
    virtual const tree::Sessions* sessions() const = 0;
    // A quorum has the history of the leader, and this server has it: transactions go on.
    virtual bool broadcasts() const = 0;
    // Null unless this server leads and orders writes.
    virtual LeaderServer* leader_server() { return nullptr; }
    virtual LeaderFigures leader_figures() const { return {}; }
    virtual std::vector<SyncedObserver> observers() const { return {}; }
    // Database::views() has changed.
    virtual void new_views() {}
    // Ends the role as soon as another server has everything, and leaves the lead to it. Errors: unsupported (this server does not lead), busy
    // (nobody is in sync).
    virtual Status hand_over() {
        return fail(Errc::unsupported, "this server does not lead; ask the leader");
    }
    // Of each server that has the leader's history, this one among them, how far its log is durable; empty for others than a leader.
    virtual std::map<zab::ServerId, std::int64_t> durable() const { return {}; }
    // Takes no further request and orders nothing by itself any more; what is under way goes on.
    virtual void stop() = 0;
    virtual void invariants() const = 0;
};

}  // namespace millrace::coordinator::server
