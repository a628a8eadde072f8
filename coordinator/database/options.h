// Everything a server is told, checked and in its own units. coordinator/config reads it from zoo.cfg and the environment.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/database/bucket_options.h"
#include "coordinator/database/security_options.h"
#include "coordinator/storage/file_names.h"
#include "coordinator/tree/access.h"
#include "coordinator/zab/reconfiguration.h"
#include "lib/base/time.h"
#include "lib/runtime/network.h"

namespace millrace::coordinator::server {

// Which four-letter words are answered (4lw.commands.whitelist).
struct Whitelist {
    bool all = false;
    std::set<std::string, std::less<>> words{"srvr"};

    bool allows(std::string_view word) const { return all || words.contains(word); }
};

// A server's part in an ensemble. Its own line in `view` names its ports, and says whether it votes or observes.
struct EnsembleOptions {
    zab::ServerId me = 0;  // a server of one of the views
    zab::QuorumView view;  // in force when the server starts
    // What a reconfiguration proposed and had not activated when this server stopped: decisions need a quorum of both views.
    std::optional<zab::QuorumView> proposed_view;
    std::string
        config_file;  // absolute path of zoo.cfg, beside which changes of the members are kept
    bool has_config_file = true;  // false: zoo.cfg is elsewhere, only files beside that path are
    zab::ReconfigRules reconfig;

    // Connections between servers
    bool listen_on_all = false;     // on every address, not on those of the own line; both ports
    std::int32_t listen_tries = 3;  // for the election port, a second apart; 0: without end
    Duration connect_max = 5s;      // to the election port of another server
    Duration introduction_max{};    // for the first message of a connection to the election port
    std::size_t packet_bytes_max = 0x1ffffe;  // of the data in a packet of the quorum port
    QuorumSecurityOptions security;

    // Election: how often a vote is repeated, at first and at the end of a doubling row
    Duration vote_repeat_min = 200ms;
    Duration vote_repeat_max = 60s;

    // Leader and learners
    Duration init_limit{};  // to agree on an epoch, and for a learner to take over the history
    Duration sync_limit{};  // a leader or learner that is silent for longer is given up
    Duration leader_connect_max{};  // for a learner to reach its leader, all tries together
    bool leader_serves = true;      // false: no clients while this server leads
    bool read_only = false;         // clients may read while there is no leader
    std::uint16_t observer_master_port = 0;  // where followers serve observers; 0: the leader does
    std::size_t committed_kept = 500;  // latest transactions, in memory for learners that lack them
    std::size_t busy_txns = 32;        // see zab::ProposalPacer
    // Who lacks older ones gets them from the log files, up to this share of a snapshot's size; 0: whatever their size, below 0: never.
    double log_share_max = 0.33;
};

struct ServerOptions {
    // Folders
    std::string data_dir;
    std::string data_log_dir;

    // Clients
    runtime::Endpoint client;
    bool has_client_port = true;  // false: there is only the secure one
    ClientSecurityOptions security;
    int backlog = -1;                          // waiting connections; 0 or less: 4096
    std::int32_t connections_per_ip_max = 60;  // 0 or less: no limit
    std::int32_t connections_max = 0;          // 0 or less: no limit
    // A connection must open a session within this time (nio.sessionlessCnxnTimeout), and is closed before twice of it.
    Duration sessionless_max = 10s;
    Duration tick = 3s;
    std::int32_t session_timeout_min_ms = 6'000;
    std::int32_t session_timeout_max_ms = 60'000;
    std::size_t frame_bytes_max = 0xfffff;  // jute.maxbuffer
    std::size_t txn_bytes_max = 0x1ffffe;   // jute.maxbuffer and its extra size
    std::int64_t outstanding_max = 1'000;   // globalOutstandingLimit

    // Log and snapshots
    std::int64_t snap_count = 100'000;
    bool snapshots_by_growth = false;  // snapCount is not set; see SnapshotSchedule
    std::uint64_t snap_log_bytes = std::uint64_t{4} << 30;  // snapSizeLimitInKb; 0: no limit
    std::uint64_t log_file_bytes_max = 0;                   // txnLogSizeLimitInKb; 0: no limit
    bool force_sync = true;
    Duration slow_sync = 1s;
    std::size_t snapshots_kept = 3;
    Duration purge_interval{};  // 0: never
    storage::SnapshotCompression snapshot_compression = storage::SnapshotCompression::none;
    bool digest_in_snapshots = true;
    bool zxid_in_snapshots = true;
    bool trust_empty_snapshot = false;
    bool create_empty = true;
    bool lists_closed_ephemerals = true;  // closeSessionTxn.enabled

    // Nodes and access
    bool extended_types = false;
    tree::AccessRules access;
    // Of learners: their clients' sessions are known to them alone, until a session makes an ephemeral node and becomes one of the ensemble,
    // or is refused.
    bool local_sessions = false;
    bool upgrade_local_sessions = false;
    bool reconfig_enabled = false;  // the members of an ensemble may change while it runs
    bool enforce_quota = false;
    bool keeper_extensions = false;  // ClickHouse Keeper's additions, if all members agree
    std::string super_digest;
    std::string operator_digest;  // of a second super user
    std::string digest_algorithm = "SHA1";
    Duration container_check = 60s;   // 0: never
    Duration container_unused_max{};  // of containers that never had a child; 0: for ever
    std::int32_t containers_per_minute = 10'000;

    // Operations
    bool audit = false;  // a line of the log for each change
    Whitelist four_letter;
    std::optional<runtime::Endpoint> admin;
    TlsOptions admin_tls;
    std::string admin_prefix = "/commands";
    bool admin_snapshot = true;
    bool admin_restore = true;
    Duration admin_interval =
        300s;  // between two restores; a thousandth of it between two snapshots
    std::optional<runtime::Endpoint> metrics;
    BucketOptions bucket;

    std::optional<EnsembleOptions> ensemble;  // none: a standalone server
    std::uint8_t server_id = 0;               // marks the ids of sessions
    // Every setting as it stands, for envi and system_properties; secrets left out.
    std::vector<std::pair<std::string, std::string>> settings;
};

}  // namespace millrace::coordinator::server
