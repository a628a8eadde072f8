// One learner as its leader sees it: who it is, what it has been sent and has acknowledged, and the bytes that wait for it.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "coordinator/zab/history.h"
#include "coordinator/zab/packets.h"
#include "coordinator/zab/server_line.h"
#include "lib/base/time.h"

namespace millrace::coordinator::zab {

// Bytes for a learner, and what has to come of them.
struct LearnerOutput {
    Bytes bytes;
    // Behind the bytes a snapshot of the tree as it stands now has to go, and nothing else is taken before it has left.
    bool then_snapshot = false;
    // The learner gets only what it lacks of the history, and loses what others do not have.
    bool is_diff = false;
    // The learner lacks transactions that only the log files have still. Nothing is taken before Learners::found_in_log().
    std::optional<LogSection> wanted;
};

class LearnerHandler {
 public:
    enum class State {
        connected,       // FOLLOWERINFO or OBSERVERINFO is to come
        introduced,      // the leader has no epoch yet
        accepts_epoch,   // LEADERINFO is sent
        waits_for_sync,  // ACKEPOCH has come
        waits_for_log,   // what it lacks is looked for in the log files
        learns,          // what it lacks and NEWLEADER are sent; new transactions follow
        synchronised,    // NEWLEADER is acknowledged
        serves,          // UPTODATE is sent
    };

    struct Limits {
        Duration init{};  // for each step before NEWLEADER is acknowledged
        Duration sync{};  // for a sign of life and for the acknowledgement of a transaction
        std::size_t output_bytes = 0;
    };

    LearnerHandler(const Limits& limits, Instant now) : x_limits(limits), x_since(now) {}

    // FOLLOWERINFO or OBSERVERINFO. Errors: why this learner is refused.
    Status introduce(const Packet& packet, std::int64_t config_version);

    ServerId server() const { return x_server; }
    bool is_follower() const { return x_is_follower; }
    // Whether it has introduced itself with kKeeperMark.
    bool has_keeper() const { return x_has_keeper; }
    // Tells such a learner whether Keeper's additions are offered, as soon as it serves.
    void offer_keeper(bool offered);
    State state() const { return x_state; }
    void enter(State state, Instant now);

    // Where its log ended when it accepted the epoch.
    void set_last_logged(std::int64_t zxid) { x_last_logged = zxid; }
    std::int64_t last_logged() const { return x_last_logged; }

    // A packet has come.
    void heard(Instant now);
    // Why it is given up, if it is.
    std::optional<std::string> failure(Instant now);
    // The leader's process stood still: nobody could be heard meanwhile.
    void excuse(Duration pause);

    // --- what is sent
    void send(const Packet& packet);
    void name_epoch(std::int64_t epoch, Instant now);
    // What it lacks, and NEWLEADER. committed: what a quorum has; durable: what the log files have. The plan is made when the output is
    // taken, so that a snapshot of that moment fits.
    LearnerOutput synchronise(const History& history, std::int64_t committed, std::int64_t durable,
                              const Packet& new_leader);
    // It serves from now on.
    void admit(Instant now);
    // PROPOSAL and COMMIT for everything up to a zxid, which the log files have given; nothing where they are of no use.
    void found_in_log(std::int64_t up_to, std::optional<Bytes> packets);
    // New transactions, in order; the packets are encoded once for all. They are passed over before the learner is taught, and when that
    // has covered them.
    void propose(std::int64_t zxid, BytesView proposal);
    void commit(std::int64_t zxid, BytesView commit);
    bool is_forwarded() const { return x_state >= State::learns; }

    // question: what Leader::confirm() gave last.
    void ping(std::int64_t zxid, std::int64_t question);
    bool is_pinged() const { return !x_questions.empty(); }
    // The oldest PING is answered. Returns its question; 0 when there was none.
    std::int64_t ping_answered();

    Bytes take_output();
    bool has_output() const { return x_output.size() > 0; }

    // --- what it acknowledges
    // Everything up to here is durable at the learner, once NEWLEADER is acknowledged.
    std::int64_t acknowledged() const { return x_acknowledged; }
    // False: it was never sent this transaction.
    bool acknowledge(std::int64_t zxid);

    void invariants() const;

 private:
    void append(BytesView packet);
    // Everything behind a zxid of the history, after what is older. An acknowledgement of NEWLEADER covers what is committed.
    void teach(const History& history, std::int64_t from, std::int64_t committed);

    Limits x_limits;
    State x_state = State::connected;
    Instant x_since;  // of the state; of the last packet once it serves
    ServerId x_server = 0;
    bool x_is_follower = false;
    bool x_has_keeper = false;
    BytesView x_keeper_offer;  // the data of UPTODATE and PING
    std::int64_t x_last_logged = 0;

    bool x_has_asked_log = false;
    Bytes x_older;  // what the log files have given, for teach()
    wire::Writer x_output;
    bool x_is_full = false;  // something did not fit: nothing more is sent
    std::int64_t x_proposed = 0;
    std::int64_t x_committed = 0;
    std::int64_t x_acknowledged = 0;
    std::deque<std::int64_t>
        x_questions;  // of PINGs without an answer; more than a few end with syncLimit
    // One transaction at a time is watched: whether its acknowledgement takes too long.
    std::int64_t x_watched = 0;
    Instant x_watched_since;
};

}  // namespace millrace::coordinator::zab
