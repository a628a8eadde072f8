// The election port of one server: its connections to the other servers, and the elections that are held over them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "coordinator/database/options.h"
#include "coordinator/zab/election.h"
#include "coordinator/zab/peer_links.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"

namespace millrace::coordinator::server {

class ElectionPort {
 public:
    struct Events {
        // The election has ended: state() and vote() say how. May call look().
        std::function<void()> elected;
        // Another server knows a newer configuration: set_views() has to come of it. The election begins anew.
        std::function<void(const zab::QuorumView&)> outdated;
        // The port could not be taken.
        std::function<void(const Error&)> failed;
    };

    // own: the line of this server. runtime and options outlive it.
    ElectionPort(const runtime::Runtime& runtime, const ServerOptions& options,
                 const zab::QuorumViews& views, const zab::QuorumServer& own, Events events);
    ~ElectionPort();
    ElectionPort(const ElectionPort&) = delete;
    ElectionPort& operator=(const ElectionPort&) = delete;

    // Takes the port, and calls the other servers.
    void start();
    // The members have changed, or this server's own address.
    void set_views(const zab::QuorumViews& views, const zab::QuorumServer& own);
    // Begins an election with what this server has logged.
    void look(const zab::LoggedHistory& history);
    // No election: this leader was named by the one before.
    void appoint(zab::ServerId leader, const zab::LoggedHistory& history);
    // Takes part in no election until look() is called.
    void withdraw() { x_election.withdraw(); }
    // This server has the history of the leader of this epoch.
    void synced(std::int64_t epoch) { x_election.synced(epoch); }

    zab::ServerState state() const { return x_election.state(); }
    const zab::Vote& vote() const { return x_election.vote(); }
    // The servers that it is connected with, and the other ends of the connections.
    std::map<zab::ServerId, runtime::Endpoint> links() const;

    void invariants() const;

 private:
    class Connection;

    void listen(std::int32_t tries_left);
    zab::ConnectionId add(std::unique_ptr<runtime::Stream> stream, bool is_caller);
    void accept(std::unique_ptr<runtime::Stream> stream);
    Duration introduction_time() const;
    void introduced(zab::ConnectionId connection, const zab::Introduction& who);
    void notified(zab::ConnectionId connection, const zab::Notification& notification);
    void closed(zab::ConnectionId connection);
    void perform(const zab::LinkStep& step);
    void perform(const zab::ElectionStep& step);
    void plan_tick();

    runtime::Runtime x_runtime;
    const EnsembleOptions& x_options;
    Events x_events;
    zab::QuorumServer x_own;
    zab::PeerLinks x_links;
    zab::Election x_election;
    zab::LoggedHistory x_history;                                // what this server votes with
    std::map<zab::ServerId, std::vector<zab::Address>> x_peers;  // where they hold elections
    std::vector<std::unique_ptr<runtime::Listener>> x_listeners;
    std::map<zab::ConnectionId, std::unique_ptr<Connection>> x_connections;
    std::uint64_t x_last_connection = 0;
    runtime::TimerId x_tick = runtime::TimerId::none;
    runtime::TimerId x_listen_again = runtime::TimerId::none;
    runtime::Life x_life;
};

// The addresses of a server's line with one of its two ports. on_all: where it listens on every address of its machine.
std::vector<runtime::Endpoint> endpoints_of(const zab::QuorumServer& server,
                                            std::uint16_t zab::PeerAddress::* port, bool on_all);

}  // namespace millrace::coordinator::server
