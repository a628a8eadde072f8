// The leader of an ensemble, from the won election until a quorum is lost: it agrees on an epoch, brings learners up to date, counts
// acknowledgements. Packets, ends of disk work and the time go in; what is to be done comes out. No clock, no network.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coordinator/zab/history.h"
#include "coordinator/zab/learners.h"
#include "coordinator/zab/packets.h"
#include "coordinator/zab/quorum_view.h"
#include "coordinator/zab/zxid.h"
#include "lib/base/time.h"

namespace millrace::coordinator::zab {

struct LeaderOptions {
    ServerId me = 0;
    Duration tick = 2s;
    Duration init_limit = 20s;  // to the epoch, and for a learner to take over the history
    Duration sync_limit = 10s;  // for a learner to answer
    bool reconfig = false;  // reconfigEnabled: the first leader gives the configuration its version
    // The zxid of a backup that is to take the place of the history.
    std::optional<std::int64_t> backup = {};
    // The ensemble is to begin with a backup, which offer() announces. The leader waits for that and for every voter, because one that is
    // absent may have data.
    bool is_new = false;
    std::size_t output_bytes_max = std::size_t{256} << 20;  // of a learner that does not keep up
};

// What is to be done, from top to bottom.
struct LeaderStep {
    // Store that this view is proposed, then set_views().
    std::optional<QuorumView> proposed_view;
    // Store these epochs, also at the end of the role, then call stored().
    std::optional<Epochs> epochs;
    // Put the backup in place of the history, as the state of this zxid, then call restored(). A quorum follows no other leader of this epoch.
    std::optional<std::int64_t> restore;
    // A quorum has this server's history: its whole log is committed, the view that is proposed is in force, clients are served, and the
    // first transaction may be proposed.
    bool serve = false;
    // A quorum has everything up to here durable: apply it, then call applied() for each transaction.
    std::optional<std::int64_t> commit;
    // The packet is for the part that orders requests: REQUEST, REVALIDATE, or the sessions in the answer to a PING.
    bool forwarded = false;
    // Connections to close, each with the reason.
    std::vector<std::pair<LearnerId, std::string>> drop;
    // The role ends, and why. All connections are closed, and an election begins.
    std::optional<std::string> over;
    // With over: who leads next, without an election.
    std::optional<ServerId> successor;
};

class Leader {
 public:
    // history: all of it counts as committed from now on, and it outlives the leader. It grows by log() of the owner only.
    // deadline() is at once; tell synced() what of the log is durable already.
    Leader(const LeaderOptions& options, QuorumViews views, const Epochs& epochs,
           const History& history, Instant now);

    // Views change when a reconfiguration is logged, and when it is committed, right before applied(). A leader that the view in force
    // leaves out, or gives another address, commits nothing more, and ends when its followers have gone to the next leader.
    void set_views(QuorumViews views);

    LeaderStep connected(LearnerId learner, Instant now);
    // Packets of a connection that was dropped are passed over.
    LeaderStep receive(LearnerId learner, const Packet& packet, Instant now);
    // The connection has broken. Whether a quorum is left is decided at the next tick, so that a learner may come back.
    LeaderStep lost(LearnerId learner);
    // The epochs of a step are durable.
    LeaderStep stored(Instant now);
    // The backup that a new ensemble begins with is at hand, and has this zxid.
    LeaderStep offer(std::int64_t backup, Instant now);
    // The history is the backup's now, and durable.
    LeaderStep restored(Instant now);
    // This server's own log is durable up to here.
    LeaderStep synced(std::int64_t zxid);
    // The time of deadline() has come. Earlier calls do nothing.
    LeaderStep tick(Instant now);
    Instant deadline() const { return x_next_tick; }

    // The transactions of the history that were not proposed yet go to the followers.
    void propose();
    // A transaction was applied: the followers and observers hear of it.
    void applied(const tree::Txn& txn);
    // Asks the followers whether they follow still. Once confirmed() has come to the number that this returns, a quorum has said so: no
    // other leader had committed anything before the question.
    std::int64_t confirm();
    std::int64_t confirmed() const { return x_confirmed; }

    // Learners with output, as Learners names them.
    std::vector<LearnerId> take_pending() { return x_learners.take_pending(synchronises()); }
    // Bytes for a learner since the last call.
    using Output = LearnerOutput;
    Output take_output(LearnerId learner);
    // A part of the snapshot has left, or all of it. initLimit counts from here, for the learner and for a leader that waits for a quorum.
    void snapshot_moved(LearnerId learner, Instant now);
    // For found_in_log(), answer_session() and pass_sync().
    Learners& learners() { return x_learners; }

    // 0 before there is one.
    std::int64_t epoch() const { return x_epoch; }
    bool serving() const { return x_phase == Phase::serves; }
    bool hands_over() const { return x_phase == Phase::hands_over; }
    // Whether a quorum of this view follows, with everything up to now.
    bool is_followed_by(const QuorumView& view) const;
    // For srvr and mntr, as ZooKeeper counts.
    struct Figures {
        std::size_t learners = 0;
        std::size_t synced_followers = 0;  // with those that do not vote
        std::size_t synced_non_voters = 0;
    };
    Figures figures() const;
    // How far the logs of those are durable that have this history, this server among them.
    using Marks = std::map<ServerId, std::int64_t>;
    const Marks& durable() const { return x_durable; }
    // The follower that has everything and wins an election in which this server is no candidate. Nothing while there is none.
    std::optional<ServerId> successor() const;

    void invariants() const;

 private:
    enum class Phase {
        gathers_epochs,   // until a quorum has named the epochs it has accepted
        stores_epoch,     // acceptedEpoch is being written
        agrees_on_epoch,  // LEADERINFO is sent
        restores,      // a quorum has accepted the epoch; the backup takes the place of the history
        synchronises,  // a quorum has accepted the epoch and takes over this history
        serves,
        hands_over,  // another server leads under the view in force
        over,
    };

    void introduce(Learners::Map::iterator learner, const Packet& packet, Instant now,
                   LeaderStep& step);
    void accept_epoch(Learners::Map::iterator learner, const Packet& packet, Instant now,
                      LeaderStep& step);
    void acknowledge(Learners::Map::iterator learner, std::int64_t zxid, Instant now,
                     LeaderStep& step);
    void drop(Learners::Map::iterator learner, std::string reason, LeaderStep& step);
    void remove(Learners::Map::iterator learner);

    void enter(Phase phase, Instant now);
    // Whether the epoch may be agreed on with these servers.
    bool may_begin(const std::set<ServerId>& servers) const;
    void advance(Instant now, LeaderStep& step);
    void begin_to_synchronise(Instant now, LeaderStep& step);
    void store_current_epoch(LeaderStep& step);
    void make_way(ServerId server, std::int64_t accepted_epoch, LeaderStep& step);
    // The highest of these marks that a quorum has reached; the floor where it is not above that.
    std::int64_t mark_of_quorum(const Marks& marks, std::int64_t floor) const;
    void commit_up_to(std::int64_t acknowledged, LeaderStep& step);
    void ping_answered(LearnerHandler& learner);
    void give_up(std::string reason, LeaderStep& step);
    void check_quorum(Instant now, LeaderStep& step);
    ServerId longest_log() const;
    void end_handover(LeaderStep& step);

    void send_proposals();
    std::int64_t last_proposed() const;
    // Learners are brought up to date.
    bool synchronises() const { return x_phase >= Phase::synchronises; }

    LeaderOptions x_options;
    QuorumViews x_views;
    Epochs x_epochs;  // stored, or being written
    const History& x_history;
    std::int64_t x_inherited = 0;  // where the history ended then

    Phase x_phase = Phase::gathers_epochs;
    Instant x_phase_since;
    Instant x_next_tick;
    bool x_is_half_tick = false;

    std::optional<ServerId> x_successor;  // named to the followers

    std::int64_t x_epoch = 0;
    std::int64_t x_highest_accepted = 0;
    std::set<ServerId> x_introduced;  // followers that have named the epoch they accepted
    std::set<ServerId> x_accepted;    // followers that accept this epoch and no other leader in it

    std::int64_t x_sent = 0;  // the last transaction that send_proposals() has sent
    std::int64_t x_synced = 0;
    bool x_stores_current_epoch = false;
    // How far the logs are durable of those whose history this is: followers that have acknowledged NEWLEADER, and this server.
    Marks x_durable;
    std::int64_t x_committed = 0;  // by a quorum of them

    std::int64_t x_question = 0;   // the last confirm()
    Marks x_answered;              // up to which question each follower has said that it follows
    std::int64_t x_confirmed = 0;  // by a quorum of them

    Learners x_learners;
    wire::Writer x_packet;  // keeps its memory
};

}  // namespace millrace::coordinator::zab
