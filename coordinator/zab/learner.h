// A follower or observer, from its first packet to its leader until one of them gives up. Packets and the ends of disk work go in; what is
// to be done comes out. No clock, no network: the owner closes the connection when the leader is silent for too long.
//
// The order that keeps acknowledged writes: the leader's history is durable, then currentEpoch is, then NEWLEADER is acknowledged. Nothing
// is committed before the leader has a quorum for that history (UPTODATE).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "coordinator/tree/txn_record.h"
#include "coordinator/zab/packets.h"
#include "coordinator/zab/quorum_view.h"
#include "coordinator/zab/zxid.h"

namespace millrace::coordinator::zab {

struct LearnerOptions {
    ServerId me = 0;
    ServerId leader = 0;
    LearnerType type = LearnerType::participant;
    std::int64_t config_version = 0;  // of the QuorumView in force
    // reconfigEnabled: this server takes the place that the leader's configuration gives it.
    bool reconfig = false;
    bool keeper = false;  // keeperExtensions
    // This server is empty, and its ensemble is to begin with a backup. It follows no leader that is empty too.
    bool is_new = false;
};

// Where the log of this server ends.
struct LogEnd {
    std::int64_t logged = 0;
    std::int64_t durable = 0;  // not above it; synced() tells of the rest
};

// What is to be done, from top to bottom.
struct LearnerStep {
    // Drop what is logged behind this zxid, then call resynced(). No packet is taken before that.
    std::optional<std::int64_t> truncate;
    // The next bytes of the connection are a snapshot of this zxid, in place of everything this server has. Make it durable, then call
    // resynced(). No packet is taken before that.
    std::optional<std::int64_t> snapshot;
    // Store this view as the one that is proposed: the leader completes what it has found.
    std::optional<QuorumView> proposed_view;
    // Log this transaction; tell synced() once it is durable. It follows the last one.
    std::optional<tree::Txn> log;
    // Store these epochs, then call stored().
    std::optional<Epochs> epochs;
    // Apply the transactions up to here, which are logged, though perhaps not durable yet.
    std::optional<std::int64_t> commit;
    // This view is in force from now on.
    std::optional<QuorumView> view;
    // The leader has a quorum: clients are served from now on.
    bool serve = false;
    // Whether the leader offers Keeper's additions. Set only with LearnerOptions::keeper.
    std::optional<bool> keeper;
    // The oldest sync that was forwarded is answered.
    bool sync_passed = false;
    // The answer to ask_session(). Its client may be gone.
    std::optional<SessionAnswer> session;
    // The leader wants to know which sessions were heard of: answer_ping().
    bool ping = false;
    // The role ends, and why. The connection is closed, and an election begins.
    std::optional<std::string> over;
    // With over: who leads next, without an election. It may be this server.
    std::optional<ServerId> successor;
};

class Learner {
 public:
    // The first packet lies in the output.
    Learner(const LearnerOptions& options, const Epochs& epochs, const LogEnd& log);

    LearnerStep receive(const Packet& packet);
    // Does what receive() would do for each COMMIT at the front of bytes, in one step. Returns the
    // zxid up to which to apply. Takes nothing unless it serves and the COMMITs are in order.
    std::optional<std::int64_t> take_commits(BytesView& bytes);
    // The log ends here now, durable: at the last transaction that is left, or at the zxid of the snapshot. No synced() of before follows.
    LearnerStep resynced(std::int64_t last_logged);
    // The epochs of a step are durable.
    void stored();
    // Everything logged up to this zxid is durable.
    LearnerStep synced(std::int64_t zxid);

    // --- on behalf of clients, while it serves
    void answer_ping(std::span<const HeardSession> heard);
    // A write, a sync, a session that begins or ends. The outcome comes as a transaction, or as sync_passed.
    void forward(const ForwardedRequest& request, const std::vector<zk::Id>& identities,
                 Route route = Route::direct);
    void ask_session(const HeardSession& session, Route route = Route::direct);

    // Bytes for the leader since the last call.
    Bytes take_output() { return x_out.take(); }
    bool has_output() const { return x_out.size() > 0; }

    // The leader's epoch; 0 before it has named it.
    std::int64_t epoch() const { return x_epoch; }
    bool serving() const { return x_state == State::serving; }
    // The role has ended because of LearnerOptions::is_new.
    bool has_refused_empty_leader() const { return x_has_refused_empty_leader; }
    // Up to here the log is durable.
    std::int64_t durable() const { return x_log.durable; }

    void invariants() const;

 private:
    enum class State {
        over,
        waits_for_epoch,  // FOLLOWERINFO is sent
        stores_epoch,     // acceptedEpoch is being written
        waits_for_sync,   // ACKEPOCH is sent
        resyncs,          // the log is cut, or a snapshot comes
        // --- from here on transactions come
        learns,            // those that the leader has and this server lacks
        makes_durable,     // NEWLEADER has come
        stores_history,    // currentEpoch is being written
        waits_for_quorum,  // NEWLEADER is acknowledged
        serving,
    };

    bool expects(PacketType type) const;
    // These fill the step. Errors: the leader breaks the protocol.
    Status take(const Packet& packet, LearnerStep& step);
    Status take_epoch(const Packet& packet, LearnerStep& step);
    Status take_sync(const Packet& packet, LearnerStep& step);
    Status take_history(const Packet& packet, LearnerStep& step);
    Status take_sync_answer(LearnerStep& step);
    Status log(std::int64_t zxid, BytesView transaction, LearnerStep& step);
    Status commit(std::int64_t zxid, LearnerStep& step);
    Status activate(std::int64_t zxid, ServerId designated_leader, LearnerStep& step);
    void begin_to_serve(LearnerStep& step);
    // Of an observer: both at once.
    Status inform(std::int64_t zxid, BytesView transaction, LearnerStep& step);

    bool is_in_snapshot(std::int64_t zxid) const;
    void begin_history(std::int64_t last_logged);
    void store_history(LearnerStep& step);
    void acknowledge_epoch(std::int64_t current);
    void acknowledge_transactions();
    LearnerStep end(std::string why);

    LearnerOptions x_options;
    Epochs x_epochs;
    LogEnd x_log;
    State x_state = State::waits_for_epoch;
    std::int64_t x_epoch = 0;
    std::optional<std::int64_t> x_cut;       // what TRUNC named
    std::optional<std::int64_t> x_snapshot;  // what SNAP named
    std::int64_t x_committed = 0;            // by the leader's word; applied from UPTODATE on
    std::int64_t x_next = 0;                 // the oldest that is logged and not committed
    std::int64_t x_history = 0;              // where the log ended when NEWLEADER came
    std::int64_t x_acknowledged = 0;         // up to here no transaction waits for an ACK
    std::int64_t x_ping = 0;                 // the zxid of the last PING
    std::size_t x_syncs = 0;                 // forwarded and not answered
    std::optional<QuorumView>
        x_reconfig;  // of the last reconfiguration logged; leaders allow one at a time
    std::optional<QuorumView> x_view;  // what NEWLEADER has named; in force from UPTODATE on
    bool x_has_refused_empty_leader = false;
    wire::Writer x_out;
};

}  // namespace millrace::coordinator::zab
