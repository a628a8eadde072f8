// The election of a leader as one server takes part in it: FastLeaderElection of ZooKeeper 3.4 to 3.9. Events and the time go in, what
// is to be done comes out; no clock, no network.
//
// While it looks for a leader, a server votes for the best candidate it has heard of: the highest (epoch, zxid, id). When a quorum
// votes as it does, it waits a moment for a better candidate, then leads or follows. A server that comes late joins the leader that
// a quorum follows already. That nobody leads without the history of a quorum is not decided here but in the leader's first steps.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coordinator/zab/notification.h"
#include "coordinator/zab/quorum_view.h"
#include "lib/base/backoff.h"
#include "lib/base/time.h"

namespace millrace::coordinator::zab {

struct ElectionOptions {
    ServerId me = 0;
    // How long a server waits for a better vote when a quorum agrees. It does not wait when everybody agrees but servers that
    // cannot be reached.
    Duration finalize_wait = 200ms;
    // How often it repeats its vote: at first, and at the end of a doubling row (fastleader.min- and maxNotificationInterval).
    Duration repeat_min = 200ms;
    Duration repeat_max = 60s;
    // Whether a newer view in a notification is taken over (reconfigEnabled).
    bool reconfig = false;
};

// What a server offers as a leader.
struct LoggedHistory {
    std::int64_t epoch = 0;  // the file currentEpoch
    std::int64_t zxid =
        0;  // last one in the log, applied or not; -1 without a database: such a server does not vote
};

// What is to be done, from top to bottom.
struct ElectionStep {
    // Send the notification to those of these servers that are linked. Where an earlier one waits still, it takes its place.
    std::vector<ServerId> to;
    Notification notification;
    // A newer configuration of the ensemble. Store it, then set_views() and look() again.
    std::optional<QuorumView> newer_view;
    // The election has ended: state() says what this server is now, vote() whom it follows.
    bool over = false;
};

class Election {
 public:
    Election(const ElectionOptions& options, QuorumViews views);

    void set_views(QuorumViews views);

    // Starts a new round: at the start of the process, and whenever a role has ended.
    ElectionStep look(const LoggedHistory& mine, Instant now);
    // The leader whose time is over has named the next one, which this server follows, or is. For those who have not heard of it, and
    // elect, this counts as a vote of the new round.
    ElectionStep appoint(ServerId leader, const LoggedHistory& mine, Instant now);
    // Says nothing until the next look(), as at the start. For a server whose role has ended and whose log is not durable yet.
    void withdraw();
    // A notification of another server has come.
    ElectionStep receive(ServerId from, const Notification& notification, Instant now);
    // There is a connection to this server now, or a new one in place of another.
    ElectionStep linked(ServerId peer, Instant now);
    // The connection has broken, or for a while none could be made. A server that was never linked nor lost is waited for.
    ElectionStep lost(ServerId peer, Instant now);
    // The time of deadline() has come. Earlier calls do nothing.
    ElectionStep tick(Instant now);
    std::optional<Instant> deadline() const;

    // This server has synchronised with the leader of a new epoch, or leads it. Servers that come late compare votes by it.
    void synced(std::int64_t epoch) { x_vote.peer_epoch = epoch; }

    ServerState state() const { return x_state; }
    // While looking, the candidate; afterwards the leader, as elected.
    const Vote& vote() const { return x_vote; }

    void invariants() const;

 private:
    // The last word of another voter.
    struct Heard {
        ServerState state = ServerState::looking;
        Vote vote;
    };

    bool has_begun() const { return x_state != ServerState::looking || x_repeat_at.has_value(); }
    bool is_candidate(ServerId id) const;
    bool votes_for_joiner() const;
    Vote best_vote() const;
    Vote own_vote() const;
    bool is_better(const Vote& vote, const Vote& than) const;
    void say(std::vector<ServerId> to, ElectionStep& step) const;
    void propose(const Vote& vote, ElectionStep& step);
    void hear_vote(ServerId from, const Vote& vote, ElectionStep& step);
    std::optional<QuorumView> newer_view(const Notification& notification) const;

    std::set<ServerId> supporters() const;
    bool everybody_agrees() const;
    std::optional<Vote> leader_of_quorum() const;
    void conclude(Instant now, ElectionStep& step);
    void settle(const Vote& vote, Instant now, ElectionStep& step);

    ElectionOptions x_options;
    QuorumViews x_views;
    std::string x_config;  // text of the view in force
    LoggedHistory x_mine;

    ServerState x_state = ServerState::looking;
    Vote x_vote;
    std::map<ServerId, Heard> x_heard;  // other voters; of this election
    std::set<ServerId> x_lost;

    Backoff x_repeat{x_options.repeat_min, x_options.repeat_max};
    std::optional<Instant> x_repeat_at;
    int x_repeats = 0;                  // of votes for joining servers in this round
    std::optional<Instant> x_final_at;  // set while a quorum votes as this server does
    std::set<ServerId> x_to_tell;       // who hears of the end of the election without asking again
    std::optional<Instant> x_tell_at;
};

}  // namespace millrace::coordinator::zab
