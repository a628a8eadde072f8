// Leader, Learner and History against each other: servers with disks, links that break, elections at any time. Packets leave and arrive in
// any order but that of their link. Elections are played: any quorum may elect the one of them with the latest history.
#include <algorithm>
#include <array>
#include <deque>

#include "coordinator/zab/leader.h"
#include "coordinator/zab/learner.h"
#include "lib/base/random.h"
#include "tests/support/zab_leader_driver.h"

namespace broadcast_test {

using namespace millrace;
using namespace millrace::coordinator;
using namespace millrace::coordinator::zab;
using millrace::coordinator::zab::testing::txn_of;
using millrace::coordinator::zab::testing::view_of;

namespace {

constexpr std::size_t kVoters = 5;
constexpr std::size_t kServers = 6;  // with one observer
constexpr std::size_t kDataBytesMax = 1 << 20;

// What one transaction of the whole history is: two leaders may give two of them the same zxid.
struct Write {
    std::int64_t zxid = 0;
    std::int32_t number = 0;

    bool operator==(const Write&) const = default;
};

struct Snapshot {
    std::int64_t zxid = 0;
    std::size_t applied = 0;
};

// Bytes of a leader, and behind them perhaps a snapshot.
struct Delivery {
    Bytes bytes;
    std::optional<Snapshot> snapshot;
};

struct Server {
    ServerId id = 0;
    // --- on its disk
    Epochs epochs;
    Snapshot snapshot;
    std::vector<tree::Txn> log;  // behind the snapshot
    std::size_t durable = 0;     // of them
    std::optional<Epochs> storing;
    // --- in its memory
    History history{{.txns = 4, .bytes = 1000}};
    std::size_t applied = 0;  // of the whole history
    std::optional<Leader> leader;
    std::optional<Learner> learner;
    // --- of a learner: its link
    Server* follows = nullptr;
    LearnerId link{};
    std::deque<Delivery> to_learner;
    Bytes to_leader;

    bool votes() const { return id <= static_cast<ServerId>(kVoters); }
    std::int64_t last_logged() const {
        return log.empty() ? snapshot.zxid : log.back().header.zxid;
    }
    std::int64_t last_durable() const {
        return durable == 0 ? snapshot.zxid : log[durable - 1].header.zxid;
    }
};

class Ensemble {
 public:
    explicit Ensemble(std::uint64_t seed) : x_random(seed) {
        for (std::size_t i = 0; i < kServers; ++i) {
            x_servers[i].id = static_cast<ServerId>(i + 1);
        }
    }

    void step() {
        Server& server = x_servers[x_random.below(kServers)];
        const std::uint64_t what = x_random.below(1000);
        if (what < 2) {
            elect(kVoters / 2 + 1 + x_random.below(kVoters / 2 + 1));
        } else if (what < 3) {
            crash(server);
        } else if (what < 4) {  // the power fails
            std::ranges::for_each(x_servers, [this](Server& each) { crash(each); });
        } else if (what < 6) {
            end_role(server);
        } else if (what < 30) {
            join_any(server);
        } else if (what < 40) {
            take_snapshot(server);
        } else if (what < 50) {
            tick(server);
        } else if (what < 250) {
            write(server);
        } else if (what < 350) {
            work_disk(server, x_random.chance(0.5));
        } else {
            deliver(server);
        }
        take_outputs();
    }

    // Everything works again: all servers end with the same history, and it grows.
    void heal() {
        Server* leader = nullptr;
        do {
            leader = &elect(kVoters);
            join(x_servers.back(), *leader);
            settle();
            // A server that has accepted the epoch of a leader without a quorum waits for a later one.
        } while (!std::ranges::all_of(x_servers, [leader](const Server& server) {
            return &server == leader || server.follows == leader;
        }));
        const std::size_t before = x_history.size();
        write(*leader);
        settle();
        CHECK(x_history.size() == before + 1, "an ensemble without faults writes nothing");
        for (const Server& server : x_servers) {
            CHECK(server.applied == x_history.size());
        }
    }

    std::size_t committed() const { return x_history.size(); }

 private:
    // --- roles

    Server& elect(std::size_t size) {
        std::array<Server*, kVoters> voters{};
        for (std::size_t i = 0; i < kVoters; ++i) {
            voters[i] = &x_servers[i];
            std::swap(voters[i], voters[x_random.below(i + 1)]);
        }
        const auto quorum = std::span(voters).first(size);
        std::ranges::for_each(quorum, [this](Server* server) { end_role(*server); });
        Server& best = **std::ranges::max_element(quorum, {}, [](const Server* server) {
            return std::tuple(server->epochs.current, server->last_logged(), server->id);
        });
        LeaderOptions options = kOptions;
        options.me = best.id;
        best.leader.emplace(options, QuorumViews{x_view, nullptr}, best.epochs, best.history,
                            x_now);
        perform(best, best.leader->synced(best.last_durable()));
        tick(best);
        for (Server* server : quorum) {
            if (server != &best) {
                join(*server, best);
            }
        }
        return best;
    }

    void join(Server& server, Server& leader) {
        end_role(server);
        server.follows = &leader;
        server.link = LearnerId{++x_links};
        server.learner.emplace(
            LearnerOptions{
                .me = server.id,
                .type = server.votes() ? LearnerType::participant : LearnerType::observer},
            server.epochs,
            LogEnd{.logged = server.last_logged(), .durable = server.last_durable()});
        perform(leader, leader.leader->connected(server.link, x_now));
    }
    void join_any(Server& server) {
        Server& other = x_servers[x_random.below(kServers)];
        if (other.leader && !server.leader) {
            join(server, other);
        }
    }

    void end_role(Server& server) {
        if (server.storing) {
            server.epochs = *std::exchange(server.storing, std::nullopt);
        }
        if (server.leader) {
            for (Server& other : x_servers) {
                if (other.follows == &server) {
                    hang_up(other);
                }
            }
            server.leader.reset();
        }
        if (server.follows != nullptr) {
            server.follows->leader->lost(server.link);
            hang_up(server);
        }
    }
    static void hang_up(Server& server) {
        if (server.storing) {
            server.epochs = *std::exchange(server.storing, std::nullopt);
        }
        server.learner.reset();
        server.follows = nullptr;
        server.to_learner.clear();
        server.to_leader.clear();
    }

    void crash(Server& server) {
        if (x_random.chance(0.5)) {
            server.storing.reset();
        }
        end_role(server);
        const std::size_t written = server.log.size() - server.durable;
        server.log.resize(server.durable +
                          (x_random.chance(0.5) ? 0 : x_random.below(written + 1)));
        server.durable = server.log.size();
        server.history.reset(server.snapshot.zxid);
        std::ranges::for_each(server.log,
                              [&](const tree::Txn& txn) { server.history.append(txn); });
        server.applied = server.snapshot.applied;
    }

    void tick(Server& server) {
        x_now = x_now + kOptions.tick;
        if (server.leader) {
            perform(server, server.leader->tick(x_now));
        }
    }

    // --- log and tree

    void log(Server& server, tree::Txn txn) {
        server.log.push_back(txn);
        server.history.append(std::move(txn));
    }

    void write(Server& server) {
        if (!server.leader || !server.leader->serving()) {
            return;
        }
        tree::Txn txn =
            txn_of(std::max(server.last_logged(), first_of(server.leader->epoch())) + 1);
        txn.header.cxid = ++x_writes;
        log(server, std::move(txn));
        server.leader->propose();
    }

    void commit(Server& server, std::int64_t zxid) {
        for (const tree::Txn* txn = server.history.next();
             txn != nullptr && txn->header.zxid <= zxid; txn = server.history.next()) {
            const Write write = {.zxid = txn->header.zxid, .number = txn->header.cxid};
            if (server.applied == x_history.size()) {
                x_history.push_back(write);
            }
            CHECK(x_history[server.applied] == write, "a committed write is lost, or out of order");
            ++server.applied;
            if (server.leader) {
                server.leader->applied(*txn);
            }
            server.history.commit_next();
        }
        CHECK(server.history.last_committed() == zxid);
    }

    void take_snapshot(Server& server) {
        server.snapshot = {.zxid = server.history.last_committed(), .applied = server.applied};
        const auto covered =
            static_cast<std::size_t>(std::ranges::count_if(server.log, [&](const tree::Txn& txn) {
                return txn.header.zxid <= server.snapshot.zxid;
            }));
        server.log.erase(server.log.begin(),
                         server.log.begin() + static_cast<std::ptrdiff_t>(covered));
        server.durable -= std::min(server.durable, covered);
    }

    void work_disk(Server& server, bool all) {
        if (server.storing) {
            server.epochs = *std::exchange(server.storing, std::nullopt);
            if (server.leader) {
                perform(server, server.leader->stored(x_now));
            } else {
                server.learner->stored();
            }
            return;
        }
        server.durable = all ? server.log.size() : std::min(server.durable + 1, server.log.size());
        if (server.leader) {
            perform(server, server.leader->synced(server.last_durable()));
        } else if (server.learner) {
            perform(server, server.learner->synced(server.last_durable()), {});
        }
    }

    // --- what steps say

    void perform(Server& server, const LeaderStep& step) {
        server.leader->invariants();
        server.history.invariants();
        server.storing = step.epochs ? step.epochs : server.storing;
        if (step.serve) {
            commit(server, server.last_logged());
        }
        if (step.commit) {
            commit(server, *step.commit);
        }
        for (const auto& [link, reason] : step.drop) {
            const auto dropped = std::ranges::find(x_servers, link, &Server::link);
            if (dropped != x_servers.end() && dropped->follows == &server) {
                hang_up(*dropped);
            }
        }
        if (step.over) {
            end_role(server);
        }
    }

    void perform(Server& server, LearnerStep step, const std::optional<Snapshot>& snapshot) {
        server.learner->invariants();
        server.history.invariants();
        if (step.truncate) {
            server.history.truncate(*step.truncate);
            while (server.last_logged() > *step.truncate) {
                CHECK(!server.log.empty());
                server.log.pop_back();
            }
            server.durable = server.log.size();
            return perform(server, server.learner->resynced(server.last_logged()), {});
        }
        if (step.snapshot) {
            CHECK(snapshot && snapshot->zxid == *step.snapshot);
            server.log.clear();
            server.durable = 0;
            server.snapshot = *snapshot;
            server.applied = snapshot->applied;
            server.history.reset(snapshot->zxid);
            return perform(server, server.learner->resynced(snapshot->zxid), {});
        }
        if (step.log) {
            log(server, std::move(*step.log));
        }
        server.storing = step.epochs ? step.epochs : server.storing;
        if (step.commit) {
            commit(server, *step.commit);
        }
        if (step.over) {
            CHECK(step.over->contains("is older than"), "one side breaks the protocol");
            end_role(server);
        }
    }

    // --- links

    void take_outputs() {
        for (Server& server : x_servers) {
            if (server.learner) {
                std::ranges::copy(server.learner->take_output(),
                                  std::back_inserter(server.to_leader));
            }
            if (!server.leader) {
                continue;
            }
            for (const LearnerId link : server.leader->take_pending()) {
                Leader::Output output = server.leader->take_output(link);
                if (output.wanted) {
                    server.leader->learners().found_in_log(link, output.wanted->up_to,
                                                           look_into_log(server, *output.wanted));
                    continue;
                }
                const Snapshot snapshot = {.zxid = server.history.last_committed(),
                                           .applied = server.applied};
                std::ranges::find(x_servers, link, &Server::link)
                    ->to_learner.push_back({.bytes = std::move(output.bytes),
                                            .snapshot = output.then_snapshot
                                                            ? std::optional(snapshot)
                                                            : std::nullopt});
            }
        }
    }

    std::optional<Bytes> look_into_log(const Server& server, const LogSection& section) {
        const auto zxid = [](const tree::Txn& txn) { return txn.header.zxid; };
        if (x_random.chance(0.3) ||
            std::ranges::find(server.log, section.behind, zxid) == server.log.end()) {
            return std::nullopt;
        }
        wire::Writer out;
        for (const tree::Txn& txn : server.log) {
            if (zxid(txn) > section.behind && zxid(txn) <= section.up_to) {
                encode_transaction(PacketType::proposal, txn.entry(), out);
                Packet{.type = PacketType::commit, .zxid = zxid(txn)}.encode(out);
            }
        }
        return out.take();
    }

    // One packet, if there is any. False: there was none.
    bool deliver(Server& server) {
        const bool to_learner = x_random.chance(0.5) || server.to_leader.empty();
        if (to_learner && !server.to_learner.empty()) {
            deliver_to_learner(server);
            return true;
        }
        if (server.to_leader.empty()) {
            return false;
        }
        const Bytes bytes = std::exchange(server.to_leader, {});
        BytesView rest = bytes;
        const Packet packet = take_packet(rest, kDataBytesMax).value().value();
        server.to_leader.assign(rest.begin(), rest.end());
        perform(*server.follows, server.follows->leader->receive(server.link, packet, x_now));
        return true;
    }

    void deliver_to_learner(Server& server) {
        const Delivery delivery = std::move(server.to_learner.front());
        server.to_learner.pop_front();
        BytesView rest = delivery.bytes;
        const Packet packet = take_packet(rest, kDataBytesMax).value().value();
        if (!rest.empty()) {
            server.to_learner.push_front(
                {.bytes = {rest.begin(), rest.end()}, .snapshot = delivery.snapshot});
        }
        perform(server, server.learner->receive(packet),
                rest.empty() ? delivery.snapshot : std::nullopt);
    }

    // Until nothing is under way.
    void settle() {
        constexpr int kRoundsAtRest = 3;
        for (int at_rest = 0; at_rest < kRoundsAtRest; ++at_rest) {
            for (Server& server : x_servers) {
                take_outputs();
                at_rest = deliver(server) || server.storing ? 0 : at_rest;
                work_disk(server, true);
            }
        }
    }

    static constexpr LeaderOptions kOptions = {
        .me = 0, .tick = 1ms, .init_limit = 3600s, .sync_limit = 3600s};

    Random x_random;
    Instant x_now;
    std::array<Server, kServers> x_servers;
    std::shared_ptr<const QuorumView> x_view = view_of(
        "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\nserver.4=d:1:2\nserver.5=e:1:2\n"
        "server.6=f:1:2:observer\n");
    std::vector<Write> x_history;  // all that was ever committed
    std::int32_t x_writes = 0;
    std::uint64_t x_links = 0;
};

}  // namespace

TEST_CASE("no committed write is lost, whatever breaks") {
    constexpr int kSteps = 10000;
    std::size_t committed = 0;
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        INFO("seed " << seed);
        Ensemble ensemble(seed);
        for (int i = 0; i < kSteps; ++i) {
            ensemble.step();
        }
        ensemble.heal();
        committed += ensemble.committed();
    }
    REQUIRE(committed > 5000);
}

}  // namespace broadcast_test
