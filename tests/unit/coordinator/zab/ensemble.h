// Several elections over a virtual network. Of the roles only so much is played that an election has a cause and a consequence: a
// follower gives up when it cannot reach its leader, a leader without a quorum.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "coordinator/zab/election.h"
#include "coordinator/zab/zxid.h"
#include "lib/base/check.h"
#include "tests/unit/coordinator/zab/network.h"

namespace millrace::coordinator::zab::testing {

class Ensemble {
 public:
    Ensemble(int size, std::uint64_t seed) : x_random(seed) {
        std::string text;
        for (int id = 1; id <= size; ++id) {
            text += fmt::format("server.{}=host{}:1:2\n", id, id);
            x_servers[id];
        }
        x_view = std::make_shared<QuorumView>(QuorumView::parse(text).value());
    }

    Random& random() { return x_random; }
    Instant now() const { return x_time.now(); }
    NetworkTimes& network() { return x_network.times(); }
    LoggedHistory& history(ServerId id) { return x_servers.at(id).history; }
    const std::set<ServerId>& ids() const { return x_view->voters(); }
    bool is_up(ServerId id) const { return x_servers.at(id).election != nullptr; }

    void start(ServerId id) {
        CHECK(!is_up(id));
        x_servers.at(id).election =
            std::make_unique<Election>(ElectionOptions{.me = id}, QuorumViews{x_view, nullptr});
        look(id);
        for (const ServerId other : ids()) {
            connect(id, other);
        }
    }

    void crash(ServerId id) {
        for (const ServerId other : ids()) {
            cut(id, other);
        }
        x_servers.at(id).election.reset();
    }

    void connect(ServerId a, ServerId b) {
        if (is_up(a) && is_up(b)) {
            x_network.connect(a, b);
        }
    }
    void cut(ServerId a, ServerId b) { x_network.cut(a, b); }

    // The role of a server ends, and it looks for a leader.
    void look(ServerId id) {
        x_servers.at(id).is_content = false;
        perform(id, election(id).look(history(id), now()));
    }
    // A leader leaves the lead to another server.
    void leave(ServerId id, ServerId successor) {
        x_servers.at(id).is_content = false;
        perform(id, election(id).appoint(successor, history(id), now()));
        x_cast[{election(id).vote().election_epoch, successor}].insert(id);
    }

    // Goes on for so long, or until the condition holds; then returns true.
    template <class Condition>
    bool run(Duration time, Condition done) {
        const Instant end = now() + time;
        while (!done()) {
            const Instant next = next_event();
            x_time.advance(std::min(next, end));
            if (next > end) {
                return false;
            }
            tick();
        }
        return true;
    }
    void run(Duration time) {
        (void)run(time, [] { return false; });
    }

    // The server that leads, and that every other one follows which is up.
    std::optional<ServerId> leader_of_all() const {
        std::optional<ServerId> leader;
        for (const auto& [id, server] : x_servers) {
            if (server.election == nullptr) {
                continue;
            }
            const ServerId its = server.election->vote().leader;
            if (server.election->state() == ServerState::looking || leader.value_or(its) != its) {
                return std::nullopt;
            }
            leader = its;
        }
        return leader && is_up(*leader) ? leader : std::nullopt;
    }

 private:
    static constexpr Duration kPatience =
        500ms;  // of one that has not found its leader or followers yet
    static constexpr Duration kCheck = 50ms;

    struct Server {
        std::unique_ptr<Election> election;  // null: it is down
        LoggedHistory history;
        Instant settled_at;       // when its role began
        bool is_content = false;  // it has found its leader, or a quorum of followers
    };

    Election& election(ServerId id) { return *x_servers.at(id).election; }

    void perform(ServerId me, const ElectionStep& step) {
        election(me).invariants();
        const Vote& vote = step.notification.vote;
        if (!step.to.empty() && step.notification.state == ServerState::looking) {
            x_cast[{vote.election_epoch, vote.leader}].insert(me);
        }
        for (const ServerId to : step.to) {
            x_network.send(me, to, [this, me, to, said = step.notification] {
                perform(to, election(to).receive(me, said, now()));
            });
        }
        if (step.over) {
            x_servers.at(me).settled_at = now();
            const Vote& won = election(me).vote();
            CHECK(election(me).state() != ServerState::leading ||
                      x_view->is_quorum(x_cast[{won.election_epoch, me}]),
                  "a server leads for which no quorum has voted in this round");
        }
    }

    Instant next_event() const {
        Instant next = std::min(x_check_at, x_time.next().value_or(x_check_at));
        for (const auto& [id, server] : x_servers) {
            if (server.election != nullptr) {
                next = std::min(next, server.election->deadline().value_or(next));
            }
        }
        return next;
    }

    void tick() {
        for (const ServerId id : ids()) {
            if (is_up(id) && election(id).deadline() && *election(id).deadline() <= now()) {
                perform(id, election(id).tick(now()));
            }
        }
        if (now() >= x_check_at) {
            x_check_at = now() + kCheck;
            play_roles();
        }
    }

    void play_roles() {
        int leaders = 0;
        for (const ServerId id : ids()) {
            if (!is_up(id) || election(id).state() == ServerState::looking) {
                continue;
            }
            const bool leads = election(id).state() == ServerState::leading;
            const bool is_content = leads ? lead(id) : follows(id, election(id).vote().leader);
            leaders += leads && is_content ? 1 : 0;
            Server& server = x_servers.at(id);
            if (!is_content && (server.is_content || now() - server.settled_at > kPatience)) {
                look(id);
            } else {
                server.is_content = is_content;
            }
        }
        CHECK(leaders <= 1, "two servers lead a quorum");
    }

    bool follows(ServerId id, ServerId leader) {
        return is_up(id) && is_up(leader) && x_network.is_connected(id, leader) &&
               election(id).state() == ServerState::following &&
               election(id).vote().leader == leader &&
               election(leader).state() == ServerState::leading;
    }

    // Whether a quorum follows. The leader then begins an epoch, and later logs something with those who follow.
    bool lead(ServerId leader) {
        std::set<ServerId> side{leader};
        std::ranges::copy_if(ids(), std::inserter(side, side.end()),
                             [&](ServerId id) { return follows(id, leader); });
        if (!x_view->is_quorum(side)) {
            return false;
        }
        LoggedHistory history = x_servers.at(leader).history;
        if (!x_servers.at(leader).is_content) {
            history = {++x_epoch, first_of(x_epoch)};
        }
        ++history.zxid;
        for (const ServerId id : side) {
            x_servers.at(id).history = history;
            election(id).synced(history.epoch);
        }
        return true;
    }

    Random x_random;
    Timeline x_time;
    Network x_network{x_time, x_random, [this](ServerId me, ServerId peer, bool linked) {
                          if (is_up(me)) {
                              perform(me, linked ? election(me).linked(peer, now())
                                                 : election(me).lost(peer, now()));
                          }
                      }};
    std::shared_ptr<const QuorumView> x_view;
    Instant x_check_at;
    std::map<ServerId, Server> x_servers;
    std::int64_t x_epoch = 0;
    // Who has ever voted for a server in a round.
    std::map<std::pair<std::int64_t, ServerId>, std::set<ServerId>> x_cast;
};

}  // namespace millrace::coordinator::zab::testing
