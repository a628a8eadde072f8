// A follower that serves observers in place of its leader, as ObserverMaster of ZooKeeper 3.9: it brings them up to date from its own history and
// passes on what is committed. Packets and the time go in; what is to be done comes out. No clock, no network.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/zab/learners.h"
#include "coordinator/zab/quorum_view.h"

namespace millrace::coordinator::zab {

struct ObserverMasterOptions {
    std::int64_t epoch = 0;  // of the leader
    Duration tick = 2s;
    Duration init_limit = 20s;  // for an observer to take over the history
    Duration sync_limit = 10s;  // for an observer to answer
    std::size_t output_bytes_max = std::size_t{256} << 20;  // of one that does not keep up
};

// What is to be done, from top to bottom.
struct ObserverMasterStep {
    // The packet is for the leader: REQUEST, REVALIDATE, or the sessions in the answer to a PING.
    bool forwarded = false;
    // Connections to close, each with the reason.
    std::vector<std::pair<LearnerId, std::string>> drop;
};

class ObserverMaster {
 public:
    // history: that of this server, which outlives the object.
    ObserverMaster(const ObserverMasterOptions& options, const History& history, Instant now);

    ObserverMasterStep connected(LearnerId observer, Instant now);
    // Packets of a connection that was dropped are passed over.
    ObserverMasterStep receive(LearnerId observer, const Packet& packet, const QuorumView& view,
                               Instant now);
    void lost(LearnerId observer) { x_observers.remove(observer); }
    // The time of deadline() has come. Earlier calls do nothing.
    ObserverMasterStep tick(Instant now);
    Instant deadline() const { return x_next_tick; }

    // This server's own log is durable up to here.
    void synced(std::int64_t zxid) { x_synced = std::max(x_synced, zxid); }
    // A transaction was applied: the observers hear of it. designated_leader: whom a reconfiguration has named.
    void applied(const tree::Txn& txn, ServerId designated_leader);

    std::vector<LearnerId> take_pending() { return x_observers.take_pending(true); }
    // view: the one in force.
    LearnerOutput take_output(LearnerId observer, const QuorumView& view);
    // A part of the snapshot has left, or all of it: initLimit counts from here.
    void snapshot_moved(LearnerId observer, Instant now);
    // For found_in_log(), answer_session() and pass_sync().
    Learners& observers() { return x_observers; }

    void invariants() const;

 private:
    // Why the observer is given up, if it is.
    std::string take(LearnerHandler& observer, const Packet& packet, const QuorumView& view,
                     Instant now);
    bool is_ahead(const LearnerHandler& observer) const;

    ObserverMasterOptions x_options;
    const History& x_history;
    std::int64_t x_synced = 0;
    Instant x_next_tick;
    Learners x_observers;
    wire::Writer x_packet;  // keeps its memory
};

}  // namespace millrace::coordinator::zab
