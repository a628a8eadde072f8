// One Leader or several and their Learners, with disks and connections in memory. What a quorum has committed is written down, and every
// server that serves is held to it.
#include <deque>
#include <functional>

#include "coordinator/zab/leader.h"
#include "coordinator/zab/learner.h"
#include "lib/base/random.h"
#include "tests/support/zab_leader_driver.h"

namespace sync_test {

using namespace millrace;
using namespace millrace::coordinator;
using namespace millrace::coordinator::zab;
using namespace millrace::coordinator::zab::testing;

namespace {

using Log =
    std::vector<std::int64_t>;  // zxids; a snapshot stands for the transactions that it holds

constexpr ServerId kSlow = 2;  // it takes long until the log of this one is durable

struct Replica {
    std::int64_t last() const { return log.empty() ? 0 : log.back(); }
    bool is_looking() const { return leader == nullptr && learner == nullptr; }
    bool leads() const { return leader != nullptr && leader->serving(); }
    bool serves() const { return leads() || (learner != nullptr && learner->serving()); }

    ServerId id = 0;
    // The disk: what is stored, and what is being written.
    Epochs epochs;
    Log log;
    std::size_t durable = 0;  // transactions of the log
    std::optional<Epochs> storing;
    std::optional<Log> resyncing;
    // The memory.
    History history{{.txns = 4}};
    std::size_t applied = 0;  // transactions of the log
    std::unique_ptr<Leader> leader;
    std::unique_ptr<Learner> learner;
};

class Servers {
 public:
    // The last one is an observer.
    explicit Servers(std::uint64_t seed, int count = 4) : x_random(seed) {
        std::string view;
        for (ServerId id = 1; id <= count; ++id) {
            view += fmt::format("server.{}=a:1:2{}\n", id, id == count ? ":observer" : "");
            x_replicas[id].id = id;
        }
        x_view = view_of(view);
    }

    bool logs_reach_back = false;  // a learner that missed much gets it from the log files

    Replica& at(ServerId id) { return x_replicas.at(id); }
    Random& random() { return x_random; }
    const Log& committed() const { return x_committed; }
    // How many packets of this type learners have heard.
    int heard(PacketType type) { return x_heard[type]; }

    void lead(Replica& replica) {
        CHECK(replica.is_looking() && x_view->is_voter(replica.id));
        replica.leader =
            std::make_unique<Leader>(LeaderOptions{.me = replica.id}, QuorumViews{x_view, nullptr},
                                     replica.epochs, replica.history, x_now);
        perform(replica, replica.leader->synced(durable_zxid(replica)));
        pass_time(replica);
    }

    void follow(Replica& replica, Replica& leader) {
        CHECK(replica.is_looking() && leader.leader != nullptr);
        const bool is_voter = x_view->is_voter(replica.id);
        replica.learner = std::make_unique<Learner>(
            LearnerOptions{.me = replica.id,
                           .type = is_voter ? LearnerType::participant : LearnerType::observer},
            replica.epochs, LogEnd{replica.last(), durable_zxid(replica)});
        Link& link = x_links[replica.id];
        link = {.leader = leader.id, .name = LearnerId{++x_last_name}};
        perform(leader, leader.leader->connected(link.name, x_now));
        take_output(replica);
    }

    // The role ends, and its connections break. Disk work that was begun is done.
    void look(Replica& replica) {
        if (replica.leader != nullptr) {
            replica.leader.reset();
            for (const ServerId learner : learners_of(replica)) {
                look(at(learner));
            }
        }
        if (const auto link = x_links.find(replica.id); link != x_links.end()) {
            Replica& leader = at(link->second.leader);
            if (leader.leader != nullptr) {
                leader.leader->lost(link->second.name);
            }
            x_links.erase(link);
        }
        replica.learner.reset();
        replica.epochs = std::exchange(replica.storing, {}).value_or(replica.epochs);
        if (replica.resyncing) {
            resync(replica);
        }
    }

    // What is not durable is lost, and what is logged is applied at the next start.
    void crash(Replica& replica) {
        if (x_random.chance(0.5)) {
            replica.storing.reset();
        }
        if (x_random.chance(0.5)) {
            replica.resyncing.reset();
        }
        replica.log.resize(replica.durable);
        look(replica);
        replica.applied = replica.log.size();
        replica.history.reset(replica.last());
    }

    void write(Replica& leader) {
        const std::int64_t next = std::max(leader.last(), first_of(leader.leader->epoch())) + 1;
        append(leader, txn_of(next));
        leader.leader->propose();
        take_output(leader);
    }

    void pass_time(Replica& leader) {
        x_now = std::max(x_now, leader.leader->deadline());
        perform(leader, leader.leader->tick(x_now));
    }

    // One thing of those that can happen now. False: there is none but the passing of time.
    bool go_on() {
        std::vector<std::function<void()>> possible;
        for (auto& [id, replica] : x_replicas) {
            if (replica.storing || replica.resyncing || replica.durable < replica.log.size()) {
                possible.emplace_back([this, &replica] { end_disk_work(replica); });
            }
        }
        for (auto& [id, link] : x_links) {
            if (!link.to_learner.empty() && !at(id).resyncing) {
                possible.emplace_back([this, id] { hear_leader(at(id)); });
            }
            if (!link.to_leader.empty()) {
                possible.emplace_back([this, id] { hear_learner(at(id)); });
            }
        }
        if (possible.empty()) {
            return false;
        }
        possible[x_random.below(possible.size())]();
        return true;
    }
    void settle() {
        while (go_on()) {
        }
    }

    // Without faults, the best server leads and all others follow. A leader that makes way for one of them is elected again.
    Replica& elect() {
        constexpr int kRoundsMax = 3;
        for (int round = 0; round < kRoundsMax; ++round) {
            for (auto& [id, replica] : x_replicas) {
                look(replica);
            }
            Replica& best = best_voter();
            lead(best);
            settle();
            for (auto& [id, replica] : x_replicas) {
                if (replica.is_looking() && best.leader != nullptr) {
                    follow(replica, best);
                }
            }
            settle();
            if (best.leads()) {
                return best;
            }
        }
        check_failed("elect", "nobody leads though all servers are there");
    }

    // After all faults, everybody has the same transactions, and none is lost that was committed.
    void check_end() {
        Replica& leader = elect();
        write(leader);
        write(leader);
        settle();
        CHECK(leader.log == x_committed);
        for (const auto& [id, replica] : x_replicas) {
            CHECK(replica.serves() && replica.log == x_committed, "logs differ");
            CHECK(replica.applied == x_committed.size() && replica.durable == replica.applied);
            CHECK(replica.epochs == leader.epochs);
        }
    }

    // Whatever may happen, does.
    void anything() {
        Replica& one = at(x_random.between(1, std::ssize(x_replicas)));
        Replica& other = at(x_random.between(1, std::ssize(x_replicas)));
        if (!x_random.chance(0.2)) {
            (void)go_on();
        } else if (one.is_looking() && other.leader != nullptr) {
            follow(one, other);
        } else if (one.is_looking() && x_view->is_voter(one.id) && x_random.chance(0.3)) {
            lead(one);
        } else if (one.leads() && x_random.chance(0.8)) {
            write(one);
        } else if (x_random.chance(0.2)) {
            crash(one);
        } else if (x_random.chance(0.3)) {
            look(one);
        } else if (one.leader != nullptr && x_random.chance(0.1)) {
            pass_time(one);
        }
    }

 private:
    struct Message {
        Bytes packet;
        std::optional<Log> snapshot;  // behind it
    };
    struct Link {
        ServerId leader = 0;
        LearnerId name{};
        std::deque<Message> to_learner;
        std::deque<Message> to_leader;
    };

    static std::int64_t durable_zxid(const Replica& replica) {
        return replica.durable == 0 ? 0 : replica.log[replica.durable - 1];
    }
    std::vector<ServerId> learners_of(const Replica& leader) const {
        std::vector<ServerId> learners;
        for (const auto& [id, link] : x_links) {
            if (link.leader == leader.id) {
                learners.push_back(id);
            }
        }
        return learners;
    }

    Replica& best_voter() {
        const auto rank = [this](const auto& entry) {
            const Replica& one = entry.second;
            return std::tuple(x_view->is_voter(one.id), one.epochs.current, one.last(), one.id);
        };
        return std::ranges::max_element(x_replicas, {}, rank)->second;
    }

    void perform(Replica& replica, const LeaderStep& step) {
        replica.leader->invariants();
        if (step.epochs) {
            store(replica, *step.epochs);
        }
        if (step.serve) {
            const ServerId first =
                x_leaders.try_emplace(replica.leader->epoch(), replica.id).first->second;
            CHECK(first == replica.id, "two leaders in one epoch");
            commit(replica, replica.last());
        }
        if (step.commit) {
            commit(replica, *step.commit);
        }
        for (const ServerId learner : learners_of(replica)) {
            const LearnerId name = x_links.at(learner).name;
            if (std::ranges::any_of(step.drop,
                                    [name](const auto& drop) { return drop.first == name; })) {
                look(at(learner));
            }
        }
        if (step.over) {
            return look(replica);
        }
        take_output(replica);
    }

    void perform(Replica& replica, LearnerStep step, const std::optional<Log>& snapshot) {
        replica.learner->invariants();
        if (step.truncate) {
            replica.resyncing = replica.log;
            std::erase_if(*replica.resyncing,
                          [&](std::int64_t one) { return one > *step.truncate; });
        }
        if (step.snapshot) {
            CHECK(snapshot.has_value(), "a snapshot is awaited where none comes");
            replica.resyncing = snapshot;
        }
        if (step.log) {
            append(replica, std::move(*step.log));
        }
        if (step.epochs) {
            store(replica, *step.epochs);
        }
        if (step.serve) {
            check_applied(replica);
        }
        if (step.commit) {
            commit(replica, *step.commit);
        }
        if (step.over) {
            return look(replica);
        }
        if (step.ping) {
            replica.learner->answer_ping({});
        }
        take_output(replica);
    }

    static void store(Replica& replica, const Epochs& epochs) {
        CHECK(epochs.current == replica.storing.value_or(replica.epochs).current ||
                  replica.durable == replica.log.size(),
              "currentEpoch is stored before the history");
        replica.storing = epochs;
    }

    void append(Replica& replica, tree::Txn txn) {
        replica.log.push_back(txn.header.zxid);
        replica.history.append(std::move(txn));
    }

    void commit(Replica& replica, std::int64_t up_to) {
        while (replica.history.next() != nullptr && replica.history.next()->header.zxid <= up_to) {
            const tree::Txn& txn = *replica.history.next();
            replica.history.commit_next();
            CHECK(replica.log[replica.applied++] == txn.header.zxid);
            if (replica.leader != nullptr) {
                replica.leader->applied(txn);
            }
        }
        check_applied(replica);
    }

    // What is applied is what every other server applies. A leader adds to it.
    void check_applied(const Replica& replica) {
        for (std::size_t i = 0; i < replica.applied; ++i) {
            if (i == x_committed.size() && replica.leader != nullptr) {
                x_committed.push_back(replica.log[i]);
            }
            CHECK(i < x_committed.size() && x_committed[i] == replica.log[i],
                  "servers apply different transactions");
        }
    }

    void end_disk_work(Replica& replica) {
        if (replica.resyncing) {
            resync(replica);
            if (replica.learner != nullptr) {
                perform(replica, replica.learner->resynced(replica.last()), {});
            }
            return;
        }
        if (replica.storing && x_random.chance(0.5)) {
            replica.epochs = *std::exchange(replica.storing, {});
            if (replica.leader != nullptr) {
                perform(replica, replica.leader->stored(x_now));
            } else if (replica.learner != nullptr) {
                replica.learner->stored();
                take_output(replica);
            }
            return;
        }
        if (replica.id == kSlow && !x_random.chance(0.1)) {
            return;
        }
        replica.durable = replica.log.size();
        if (replica.leader != nullptr) {
            perform(replica, replica.leader->synced(replica.last()));
        } else if (replica.learner != nullptr) {
            perform(replica, replica.learner->synced(replica.last()), {});
        }
    }

    // As at a start: the log is read again.
    static void resync(Replica& replica) {
        replica.log = *std::exchange(replica.resyncing, {});
        replica.durable = replica.applied = replica.log.size();
        replica.history.reset(replica.last());
    }

    static void split(BytesView bytes, std::deque<Message>& messages) {
        while (!bytes.empty()) {
            const BytesView before = bytes;
            CHECK(take_packet(bytes, 10'000).value().has_value());
            const BytesView packet = before.first(before.size() - bytes.size());
            messages.push_back({.packet = {packet.begin(), packet.end()}});
        }
    }

    void take_output(Replica& replica) {
        if (replica.learner != nullptr) {
            split(replica.learner->take_output(), x_links.at(replica.id).to_leader);
            return;
        }
        for (const ServerId learner : learners_of(replica)) {
            Link& link = x_links.at(learner);
            Leader::Output output = replica.leader->take_output(link.name);
            while (output.wanted) {
                replica.leader->learners().found_in_log(link.name, output.wanted->up_to,
                                                        look_into_log(replica, *output.wanted));
                output = replica.leader->take_output(link.name);
            }
            split(output.bytes, link.to_learner);
            if (output.then_snapshot) {
                Log tree = replica.log;
                tree.resize(replica.applied);
                link.to_learner.back().snapshot = std::move(tree);
                split(replica.leader->take_output(link.name).bytes, link.to_learner);
            }
        }
    }

    std::optional<Bytes> look_into_log(const Replica& replica, const LogSection& section) const {
        if (!logs_reach_back || std::ranges::count(replica.log, section.behind) == 0) {
            return std::nullopt;
        }
        Log found;
        std::ranges::copy_if(replica.log, std::back_inserter(found), [&](std::int64_t zxid) {
            return zxid > section.behind && zxid <= section.up_to;
        });
        return packets_of(found);
    }

    void hear_leader(Replica& learner) {
        Link& link = x_links.at(learner.id);
        const Message message = std::move(link.to_learner.front());
        link.to_learner.pop_front();
        BytesView bytes = message.packet;
        const Packet packet = take_packet(bytes, 10'000).value().value();
        ++x_heard[packet.type];
        perform(learner, learner.learner->receive(packet), message.snapshot);
    }

    void hear_learner(Replica& learner) {
        Link& link = x_links.at(learner.id);
        const Message message = std::move(link.to_leader.front());
        link.to_leader.pop_front();
        BytesView bytes = message.packet;
        const Packet packet = take_packet(bytes, 10'000).value().value();
        Replica& leader = at(link.leader);
        perform(leader, leader.leader->receive(link.name, packet, x_now));
    }

    std::shared_ptr<const QuorumView> x_view;
    std::map<ServerId, Replica> x_replicas;
    std::map<ServerId, Link> x_links;  // by learner
    Random x_random;
    Instant x_now;
    std::uint64_t x_last_name = 0;

    Log x_committed;
    std::map<std::int64_t, ServerId> x_leaders;  // that have served, by epoch
    std::map<PacketType, int> x_heard;
};

// Leader 3 with followers 1 and 2 and observer 4, and some transactions that all have.
struct Settled : Servers {
    explicit Settled(std::uint64_t seed = 1) : Servers(seed) {
        REQUIRE(elect().id == 3);
        write(at(3));
        write(at(3));
        settle();
        REQUIRE(committed().size() == 2);
    }
};

}  // namespace

TEST_CASE("an ensemble begins, serves and applies the same on every server") {
    Settled servers;
    servers.check_end();
    REQUIRE(servers.committed().size() == 4);
}

TEST_CASE("a learner that missed a little gets a DIFF, one that missed much a SNAP") {
    for (const ServerId learner : {ServerId{1}, ServerId{4}}) {
        for (const auto& [missed, type] : {std::pair{3, PacketType::diff}, {9, PacketType::snap}}) {
            Settled servers;
            servers.look(servers.at(learner));
            for (int i = 0; i < missed; ++i) {
                servers.write(servers.at(3));
            }
            servers.settle();
            const int before = servers.heard(type);
            servers.follow(servers.at(learner), servers.at(3));
            servers.write(servers.at(3));
            servers.settle();
            REQUIRE(servers.heard(type) == before + 1);
            REQUIRE(servers.at(learner).log == servers.committed());
            servers.check_end();
        }
    }
}

TEST_CASE(
    "a leader that proposed something that nobody heard of cuts its log as a follower (ZOOKEEPER-2845, 1154)") {
    Settled servers;
    servers.look(servers.at(1));
    servers.look(servers.at(2));
    servers.write(servers.at(3));
    servers.settle();
    const std::int64_t unheard = servers.at(3).last();
    servers.look(servers.at(3));
    servers.lead(servers.at(2));
    servers.follow(servers.at(1), servers.at(2));
    servers.settle();
    servers.write(servers.at(2));
    servers.settle();
    REQUIRE(servers.heard(PacketType::trunc) == 0);
    servers.follow(servers.at(3), servers.at(2));
    servers.settle();
    REQUIRE(servers.heard(PacketType::trunc) + servers.heard(PacketType::snap) > 0);
    REQUIRE(std::ranges::count(servers.at(3).log, unheard) == 0);
    servers.check_end();
}

TEST_CASE("a leader teaches what it was taught (ZOOKEEPER-4925)") {
    Settled servers;
    servers.look(servers.at(1));
    servers.write(servers.at(3));
    servers.write(servers.at(3));
    servers.settle();
    servers.follow(servers.at(1), servers.at(3));
    servers.settle();
    servers.look(servers.at(2));
    servers.write(servers.at(3));
    servers.write(servers.at(3));
    servers.settle();
    servers.look(servers.at(3));
    servers.lead(servers.at(1));
    servers.follow(servers.at(2), servers.at(1));
    servers.settle();
    REQUIRE(servers.at(1).leads());
    REQUIRE(servers.at(2).log == servers.at(1).log);
    servers.check_end();
}

TEST_CASE(
    "whoever is lost at whatever step of a synchronisation and of writes, nothing else is (ZOOKEEPER-2872, 3642)") {
    bool has_ended = false;
    for (int steps = 0; !has_ended; ++steps) {
        for (int variant = 0; variant < 16; ++variant) {
            const int missed = variant < 8 ? 1 : 9;  // the learner needs a DIFF, or a SNAP
            const ServerId lost = 1 + variant / 2 % 4;
            const bool crashes = variant % 2 == 1;
            CAPTURE(steps, missed, lost, crashes);
            Settled servers;
            Replica& learner = servers.at(1);
            servers.look(learner);
            for (int i = 0; i < missed; ++i) {
                servers.write(servers.at(3));
            }
            servers.follow(learner, servers.at(3));
            servers.write(servers.at(3));
            for (int i = 0; i < steps; ++i) {
                has_ended = !servers.go_on();
            }
            crashes ? servers.crash(servers.at(lost)) : servers.look(servers.at(lost));
            servers.check_end();
        }
    }
}

TEST_CASE("with any leaders, losses, crashes and orders: one leader an epoch, nothing lost") {
    for (std::uint64_t seed = 1; seed <= 3000; ++seed) {
        CAPTURE(seed);
        Servers servers(seed, seed % 2 == 0 ? 4 : 6);
        servers.logs_reach_back = seed % 3 == 0;
        for (int i = 0; i < 600; ++i) {
            servers.anything();
        }
        servers.check_end();
    }
}

}  // namespace sync_test
