#include "coordinator/zab/peer_links.h"

#include <algorithm>
#include <set>

#include "lib/base/check.h"

namespace millrace::coordinator::zab {

LinkStep PeerLinks::set_peers(const std::map<ServerId, std::vector<Address>>& peers, Instant now) {
    LinkStep step;
    for (auto& [id, peer] : x_peers) {
        peer.is_member = false;
    }
    for (const auto& [id, addresses] : peers) {
        if (id == x_me || addresses.empty()) {
            continue;
        }
        Peer& peer = x_peers[id];
        peer.is_member = true;
        peer.configured = addresses;
        if (!peer.link && !peer.is_called) {
            peer.since = now;
            peer.retry = {x_times.retry_min, x_times.retry_max};
            call(id, peer, step);
        }
    }
    forget_strangers();
    return step;
}

LinkStep PeerLinks::called(ServerId id, std::optional<ConnectionId> connection, Instant now) {
    LinkStep step;
    const auto found = x_peers.find(id);
    if (found == x_peers.end() || found->second.link) {
        // It has called meanwhile, or nobody wants it any more.
        if (connection) {
            step.close.push_back(*connection);
        }
        if (found != x_peers.end()) {
            found->second.is_called = false;
        }
        return step;
    }
    Peer& peer = found->second;
    peer.is_called = false;
    if (connection) {
        step.introduce.push_back(*connection);
        if (id < x_me) {
            take_link(id, *connection, now, step);
            return step;
        }
        step.close.push_back(*connection);  // it calls back
    }
    if (!peer.is_reported_lost && now - peer.since >= x_times.absent_after) {
        peer.is_reported_lost = true;
        step.lost.push_back(id);
    }
    call_later(peer, now);
    forget_strangers();
    return step;
}

LinkStep PeerLinks::introduced(ConnectionId connection, const Introduction& who, Instant now) {
    LinkStep step;
    const ServerId id = who.id == kUnnamedObserver ? x_next_unnamed-- : who.id;
    const bool is_known = x_peers.contains(id);
    const auto strangers = static_cast<std::size_t>(
        std::ranges::count_if(x_peers, [](const auto& peer) { return !peer.second.is_member; }));
    // Its own id: two servers have the same myid, or one has called itself (ZOOKEEPER-2164).
    if (id == x_me || (!is_known && strangers >= kStrangersMax)) {
        step.close.push_back(connection);
        return step;
    }
    Peer& peer = x_peers[id];
    if (!is_known) {
        peer.since = now;
        peer.retry = {x_times.retry_min, x_times.retry_max};
    }
    peer.told = who.addresses;
    peer.next_address = 0;
    if (who.id > x_me) {
        take_link(id, connection, now, step);
        return step;
    }
    // It would not call if it had a link.
    step.close.push_back(connection);
    if (peer.link) {
        step.close.push_back(*peer.link);
        peer.link.reset();
        peer.since = now;
    }
    if (!peer.is_called) {
        call(id, peer, step);
    }
    forget_strangers();
    return step;
}

LinkStep PeerLinks::closed(ConnectionId connection, Instant now) {
    LinkStep step;
    const std::optional<ServerId> id = peer_on(connection);
    if (!id) {
        return step;
    }
    Peer& peer = x_peers.at(*id);
    peer.link.reset();
    // A link that breaks at once over and over again is not a reason to hurry.
    if (now - peer.since >= x_times.retry_max) {
        peer.retry = {x_times.retry_min, x_times.retry_max};
    }
    // Two servers that call each other at once break the first link and make another: neither is lost. An election that took it for
    // lost would end without it.
    if (!peer.is_member || now - peer.since >= x_times.absent_after) {
        peer.is_reported_lost = true;
        step.lost.push_back(*id);
    }
    peer.since = now;
    call_later(peer, now);
    forget_strangers();
    return step;
}

LinkStep PeerLinks::tick(Instant now) {
    LinkStep step;
    for (auto& [id, peer] : x_peers) {
        if (peer.call_at && now >= *peer.call_at) {
            call(id, peer, step);
        }
    }
    return step;
}

std::optional<Instant> PeerLinks::deadline() const {
    std::optional<Instant> first;
    for (const auto& [id, peer] : x_peers) {
        if (peer.call_at && (!first || *peer.call_at < *first)) {
            first = peer.call_at;
        }
    }
    return first;
}

std::optional<ConnectionId> PeerLinks::link_to(ServerId id) const {
    const auto found = x_peers.find(id);
    return found == x_peers.end() ? std::nullopt : found->second.link;
}

std::optional<ServerId> PeerLinks::peer_on(ConnectionId connection) const {
    for (const auto& [id, peer] : x_peers) {
        if (peer.link == connection) {
            return id;
        }
    }
    return std::nullopt;
}

void PeerLinks::call(ServerId id, Peer& peer, LinkStep& step) {
    const std::size_t count = peer.told.size() + peer.configured.size();
    if (count == 0) {
        return;  // a stranger of 3.4 that does not say where it listens
    }
    const std::size_t at = peer.next_address++ % count;
    peer.is_called = true;
    peer.call_at.reset();
    step.call.push_back(
        {id, at < peer.told.size() ? peer.told[at] : peer.configured[at - peer.told.size()]});
}

void PeerLinks::call_later(Peer& peer, Instant now) {
    if (peer.is_member) {
        peer.call_at = now + peer.retry.failed();
    }
}

void PeerLinks::take_link(ServerId id, ConnectionId connection, Instant now, LinkStep& step) {
    Peer& peer = x_peers.at(id);
    if (peer.link) {
        step.close.push_back(*peer.link);
    }
    peer.link = connection;
    peer.call_at.reset();
    peer.since = now;
    peer.is_reported_lost = false;
    step.linked.push_back(id);
}

void PeerLinks::forget_strangers() {
    std::erase_if(x_peers, [](const auto& entry) {
        return !entry.second.is_member && !entry.second.link && !entry.second.is_called;
    });
}

void PeerLinks::invariants() const {
    std::set<ConnectionId> links;
    for (const auto& [id, peer] : x_peers) {
        CHECK(id != x_me, "a link to itself");
        CHECK(!peer.link || links.insert(*peer.link).second, "one connection links two servers");
        CHECK(!peer.link || !peer.call_at, "it will call a server that is linked");
        CHECK(peer.link || peer.is_called || peer.call_at, "it has given a server up");
    }
}

}  // namespace millrace::coordinator::zab
