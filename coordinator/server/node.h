// One server from its start to its end: it owns what lives as long as the process, and the role that the server has at the moment.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/clients/client_service.h"
#include "coordinator/database/database.h"
#include "coordinator/database/options.h"
#include "coordinator/database/statistics.h"
#include "coordinator/quorum/leader_server.h"
#include "coordinator/quorum/origin.h"
#include "coordinator/quorum/quorum_peer.h"
#include "coordinator/quorum/quorum_transport.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"
#include "lib/tls/loaded_stores.h"

namespace millrace::coordinator::server {

class Node {
 public:
    // See ClientService::AnswerWord.
    using AnswerWord = std::function<bool(Node&, std::string_view word, ClientService::WordReply)>;

    // failed: the disk refuses, so the process must end; nothing is acknowledged after it.
    Node(const runtime::Runtime& runtime, ServerOptions options, AnswerWord answer_word,
         std::function<void(const Error&)> failed);
    ~Node();
    Node(const Node&) = delete;
    Node& operator=(const Node&) = delete;

    // Before start(): if this server is blank, and all voters of its ensemble are, they serve nobody until they have the origin's state.
    void set_origin(Origin& origin) { x_origin = &origin; }
    // Takes the folders, recovers the tree and listens. Blocks while it recovers; on_progress hears how far it is, in words.
    // Errors: busy, address_in_use, invalid_argument, malformed, not_found, io_error, disk_full.
    Status start(const std::function<void(std::string)>& on_progress = {});
    // Takes no further connection or request, finishes what is ordered, sends the answers, then calls back. After an error of
    // the log it never does: the process ends by that.
    void stop(std::function<void()> stopped);

    // Puts a snapshot that an operator brings as a file in place of everything that this server has, or the ensemble that it leads. The
    // sessions of all clients end; then hears the zxid that the server is at. Errors: busy, malformed, io_error, and those of
    // QuorumPeer::restore().
    using Restored = std::function<void(const Result<std::int64_t>&)>;
    void restore(std::string path, Restored then);

    // Takes requests of clients.
    bool serving() const { return !x_stopping && x_clients->serving(); }
    // Serves clients with all that its leader has acknowledged; or why not.
    Status ready() const;
    // As srvr shows it: standalone, leader, follower, observer; looking while there is none of them.
    std::string_view mode() const { return x_peer ? x_peer->mode() : "standalone"; }
    // Null for a server that stands alone.
    const QuorumPeer* peer() const { return x_peer.get(); }
    QuorumPeer* peer() { return x_peer.get(); }
    // Null unless this server orders the writes. While it does, all that it has applied is committed.
    LeaderServer* leader_server();
    runtime::Endpoint local() const;
    // As conf shows them: -1 for a port that is not there.
    int client_port() const { return x_options.has_client_port ? local().port : -1; }
    int secure_client_port() const {
        return x_secure_listener ? x_secure_listener->local().port : -1;
    }
    Instant started() const { return x_started; }
    // Of the ports for clients and for other servers.
    tls::LoadedStores loaded_stores() const;

    runtime::Loop& loop() { return x_runtime.loop; }
    runtime::FileSystem& files() { return x_runtime.files; }
    const ServerOptions& options() const { return x_options; }
    // Of the ports for clients.
    const tls::HandshakeGate& handshakes() const { return *x_handshakes; }
    Statistics& statistics() { return x_statistics; }
    const Database& database() const { return x_database; }
    Database& database() { return x_database; }
    const tree::NodeTree& nodes() const { return x_database.nodes(); }
    ClientService& clients() { return *x_clients; }
    // When sessions expire, and which; empty where another server decides it.
    std::map<Instant, std::vector<std::int64_t>> session_expiries() const;

    void invariants() const;

 private:
    std::unique_ptr<ClientService> make_clients();
    void serve_alone();
    void start_alone_from_origin();
    void take_over(std::unique_ptr<tree::NodeTree> backup, Restored then);
    Status join_ensemble();
    Status open_client_ports();
    Result<std::unique_ptr<runtime::Listener>> open_port(const runtime::Endpoint& at,
                                                         bool is_secure);
    Status listen(const runtime::Endpoint& at);
    void listen_elsewhere();

    runtime::Runtime x_runtime;
    ServerOptions x_options;
    AnswerWord x_answer_word;
    std::function<void(const Error&)> x_failed;
    Statistics x_statistics;
    std::shared_ptr<tls::HandshakeGate> x_handshakes;
    Database x_database;
    std::unique_ptr<ClientService> x_clients;
    std::unique_ptr<LeaderServer> x_server;        // of a server that stands alone
    std::unique_ptr<QuorumTransport> x_transport;  // of a member of an ensemble
    std::unique_ptr<QuorumPeer> x_peer;            // likewise
    std::unique_ptr<tls::ReloadingContext> x_tls;  // for clients
    std::unique_ptr<runtime::Listener> x_listener;
    std::unique_ptr<runtime::Listener> x_secure_listener;
    Origin* x_origin = nullptr;
    Instant x_started;
    bool x_stopping = false;
    bool x_restores = false;
    runtime::Life x_life;
};

}  // namespace millrace::coordinator::server
