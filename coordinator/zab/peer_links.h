// Which connections of the election port are kept: one between any two servers, opened by the one with the larger id. Events and the
// time go in, what is to be done comes out.
//
// A server with a smaller id that misses its link calls too. The other one then closes that connection, forgets the link that it thought it
// had, and calls back. Both sides of Java's QuorumCnxManager are the same.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "coordinator/zab/notification.h"
#include "lib/base/backoff.h"
#include "lib/base/time.h"

namespace millrace::coordinator::zab {

// The driver's name for one connection; never used twice.
enum class ConnectionId : std::uint64_t {};

struct LinkTimes {
    Duration retry_min = 20ms;  // between two calls: at first, and at the end of a doubling row
    Duration retry_max = 1s;
    // A server that could not be reached for so long is reported as lost; at once when it was linked for longer.
    Duration absent_after = 1s;
};

// What is to be done, from top to bottom.
struct LinkStep {
    struct Call {
        ServerId peer = 0;
        Address to;
    };
    std::vector<ConnectionId> introduce;  // write this server's Introduction
    std::vector<ConnectionId> close;      // when all that was written has left
    std::vector<Call> call;               // connect, then tell called()
    // For Election, in this order. A server whose link was replaced is only reported as linked.
    std::vector<ServerId> lost;
    std::vector<ServerId> linked;
};

class PeerLinks {
 public:
    // Links to servers that are not in the configuration: observers and servers that want to join.
    static constexpr std::size_t kStrangersMax = 256;

    PeerLinks(ServerId me, const LinkTimes& times) : x_me(me), x_times(times) {}

    // The other servers to keep a link to, with their election addresses; at the start, and after a reconfiguration.
    LinkStep set_peers(const std::map<ServerId, std::vector<Address>>& peers, Instant now);

    // The end of a LinkStep::Call: a connection, or nothing when none could be made.
    LinkStep called(ServerId peer, std::optional<ConnectionId> connection, Instant now);
    // A server has introduced itself on a connection that it opened.
    LinkStep introduced(ConnectionId connection, const Introduction& who, Instant now);
    // A connection has broken, or the other side has closed it.
    LinkStep closed(ConnectionId connection, Instant now);
    // The time of deadline() has come. Earlier calls do nothing.
    LinkStep tick(Instant now);
    std::optional<Instant> deadline() const;

    // Where notifications to a server go; nothing when it is not linked.
    std::optional<ConnectionId> link_to(ServerId peer) const;
    // Whose notifications come on a connection; nothing when it is no link.
    std::optional<ServerId> peer_on(ConnectionId connection) const;

    void invariants() const;

 private:
    struct Peer {
        bool is_member = false;  // of the configuration: it is called until it is linked
        std::vector<Address> configured;
        std::vector<Address> told;  // by itself; tried first
        std::size_t next_address = 0;
        std::optional<ConnectionId> link;
        bool is_called = false;
        std::optional<Instant> call_at;
        Backoff retry;
        Instant since;  // when the link was made, or missed first
        bool is_reported_lost = false;
    };

    void call(ServerId id, Peer& peer, LinkStep& step);
    void call_later(Peer& peer, Instant now);
    void take_link(ServerId id, ConnectionId connection, Instant now, LinkStep& step);
    void forget_strangers();

    ServerId x_me;
    LinkTimes x_times;
    std::map<ServerId, Peer> x_peers;
    ServerId x_next_unnamed = -1;  // what the next observer without an id is called
};

}  // namespace millrace::coordinator::zab
