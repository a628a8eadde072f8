#include "coordinator/zab/election.h"

#include "tests/unit/coordinator/zab/ensemble.h"

namespace election_test {

using namespace millrace;
using namespace millrace::coordinator::zab;
using millrace::coordinator::zab::testing::Ensemble;

namespace {

using Ids = std::vector<ServerId>;

std::shared_ptr<const QuorumView> view_of(const std::string& text) {
    return std::make_shared<QuorumView>(QuorumView::parse(text).value());
}

const std::string kThree = "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\n";
const std::string kWithObserver = kThree + "server.4=d:1:2:observer\n";

Instant at(Duration time) {
    return {time};
}

Notification says(ServerState state, const Vote& vote) {
    return {.state = state, .vote = vote};
}

// Server 2 of three (or 4, an observer) in its first round; it has logged zxid 5 in epoch 0.
Election looking(ElectionOptions options = {.me = 2}, const std::string& view = kWithObserver) {
    Election election(options, {view_of(view), nullptr});
    const ElectionStep step = election.look({.epoch = 0, .zxid = 5}, at(0s));
    REQUIRE_FALSE(step.over);
    REQUIRE(step.notification.state == ServerState::looking);
    return election;
}

const Vote kOwn{.leader = 2, .zxid = 5, .election_epoch = 1, .peer_epoch = 0};

}  // namespace

TEST_CASE("a server begins with a vote for itself and tells every voter (3.2)") {
    Election election({.me = 2}, {view_of(kWithObserver), nullptr});
    const ElectionStep step = election.look({.epoch = 0, .zxid = 5}, at(0s));
    REQUIRE(step.to == Ids{1, 3});
    REQUIRE(step.notification.vote == kOwn);
    REQUIRE(QuorumView::parse(step.notification.config).value() == *view_of(kWithObserver));
    election.invariants();
}

TEST_CASE("the epoch counts before the zxid, the zxid before the id (3.2)") {
    struct Case {
        Vote vote;
        bool is_better;
    };
    const std::vector<Case> cases = {
        {{1, 4, 1, 1}, true},  {{1, 6, 1, 0}, true},  {{3, 5, 1, 0}, true},
        {{1, 5, 1, 0}, false}, {{3, 4, 1, 0}, false},
    };
    for (const auto& [vote, is_better] : cases) {
        Election election = looking();
        const ElectionStep step = election.receive(3, says(ServerState::looking, vote), at(1ms));
        REQUIRE(election.vote() == (is_better ? vote : kOwn));
        REQUIRE(step.to == (is_better ? Ids{1, 3} : Ids{3}));
        election.invariants();
    }
}

TEST_CASE(
    "with a quorum behind its candidate a server waits for a better one, then leads or follows (3.2)") {
    Election election = looking();
    ElectionStep step = election.receive(1, says(ServerState::looking, kOwn), at(10ms));
    REQUIRE_FALSE(step.over);
    REQUIRE(election.deadline() == at(200ms));
    REQUIRE_FALSE(election.tick(at(209ms)).over);
    REQUIRE(election.tick(at(210ms)).over);
    REQUIRE(election.state() == ServerState::leading);
    election.invariants();
}

TEST_CASE("a better vote opens the question again") {
    Election election = looking();
    (void)election.receive(1, says(ServerState::looking, kOwn), at(10ms));
    const Vote better{3, 9, 1, 0};
    REQUIRE(election.receive(3, says(ServerState::looking, better), at(100ms)).to == Ids{1, 3});
    REQUIRE_FALSE(election.tick(at(299ms)).over);
    REQUIRE(election.tick(at(300ms)).over);
    REQUIRE(election.state() == ServerState::following);
    REQUIRE(election.vote() == better);
}

TEST_CASE("nobody waits for servers that cannot be reached, nor when all agree") {
    Election election = looking();
    REQUIRE_FALSE(election.receive(1, says(ServerState::looking, kOwn), at(10ms)).over);
    REQUIRE(election.lost(3, at(11ms)).over);

    Election other = looking();
    REQUIRE_FALSE(other.receive(1, says(ServerState::looking, kOwn), at(10ms)).over);
    REQUIRE(other.receive(3, says(ServerState::looking, kOwn), at(11ms)).over);
}

TEST_CASE("a later round begins the count anew, an earlier one is told of the present (3.2)") {
    Election election = looking();
    const Vote later{1, 4, 7, 0};
    ElectionStep step = election.receive(1, says(ServerState::looking, later), at(1ms));
    REQUIRE(step.to == Ids{1, 3});
    REQUIRE(step.notification.vote == Vote{2, 5, 7, 0});
    step = election.receive(3, says(ServerState::looking, {3, 9, 6, 0}), at(2ms));
    REQUIRE(step.to == Ids{3});
    REQUIRE(step.notification.vote == Vote{2, 5, 7, 0});
    election.invariants();
}

TEST_CASE("a server that comes late joins a leader whom a quorum follows (3.2)") {
    Election election = looking();
    const Vote old{3, 1, 40, 9};
    REQUIRE_FALSE(election.receive(1, says(ServerState::following, old), at(1ms)).over);
    // The leader itself has to say so: it may be gone (checkLeader).
    const ElectionStep step = election.receive(3, says(ServerState::leading, old), at(2ms));
    REQUIRE(step.over);
    REQUIRE(election.state() == ServerState::following);
    REQUIRE(election.vote() == old);

    Election alone = looking();
    REQUIRE_FALSE(alone.receive(3, says(ServerState::leading, old), at(1ms)).over);
}

TEST_CASE("who has a leader tells it to those who look, also to observers and strangers (3.2)") {
    Election election = looking();
    (void)election.receive(1, says(ServerState::looking, kOwn), at(1ms));
    REQUIRE(election.lost(3, at(1ms)).over);
    election.synced(1);
    for (const ServerId from : {3, 4, 77}) {
        const ElectionStep step =
            election.receive(from, says(ServerState::looking, {3, 9, 2, 0}), at(1s));
        REQUIRE(step.to == Ids{from});
        REQUIRE(step.notification.state == ServerState::leading);
        // As elected, but with the epoch that began then: late servers compare it.
        REQUIRE(step.notification.vote == Vote{2, 5, 1, 1});
    }
    REQUIRE(election.receive(3, says(ServerState::following, kOwn), at(1s)).to.empty());
}

TEST_CASE("observers find the leader, and their votes do not count (3.2)") {
    Election observer({.me = 4}, {view_of(kWithObserver), nullptr});
    const ElectionStep first = observer.look({.epoch = 0, .zxid = 5}, at(0s));
    REQUIRE(first.to == Ids{1, 2, 3});
    constexpr std::int64_t kNobody = std::numeric_limits<std::int64_t>::min();
    REQUIRE(first.notification.vote == Vote{kNobody, kNobody, 1, kNobody});
    (void)observer.receive(2, says(ServerState::leading, kOwn), at(1ms));
    REQUIRE(observer.receive(1, says(ServerState::following, kOwn), at(1ms)).over);
    REQUIRE(observer.state() == ServerState::observing);

    Election voter = looking();
    REQUIRE_FALSE(voter.receive(4, says(ServerState::looking, kOwn), at(1ms)).over);
    REQUIRE(voter.deadline() == at(200ms));
    REQUIRE_FALSE(voter.tick(at(10s)).over);
}

TEST_CASE("an observer and a voter that both look do not answer each other for ever") {
    Election observer({.me = 4}, {view_of(kWithObserver), nullptr});
    for (int round = 0; round < 5; ++round) {
        (void)observer.look({}, at(0s));
    }
    Election voter = looking();
    const Notification from_observer = observer.linked(2, at(0s)).notification;
    const Notification from_voter = voter.linked(4, at(0s)).notification;
    REQUIRE(voter.receive(4, from_observer, at(0s)).to.empty());
    REQUIRE(observer.receive(2, from_voter, at(0s)).to.empty());
}

TEST_CASE("who looks still is told of the end of an election, without asking again") {
    Election election = looking();
    (void)election.receive(4, says(ServerState::looking, {9, 9, 3, 9}), at(0s));
    (void)election.receive(1, says(ServerState::looking, kOwn), at(0s));
    REQUIRE(election.tick(at(200ms)).over);
    REQUIRE(election.deadline() == at(200ms));
    const ElectionStep step = election.tick(at(200ms));
    REQUIRE(step.to == Ids{3, 4});
    REQUIRE(step.notification.state == ServerState::leading);
    REQUIRE_FALSE(election.deadline().has_value());
}

TEST_CASE("a server without a database does not vote (ZOOKEEPER-2325)") {
    Election empty({.me = 2}, {view_of(kThree), nullptr});
    (void)empty.look({.epoch = 0, .zxid = -1}, at(0s));
    REQUIRE(empty.receive(1, says(ServerState::looking, {1, 5, 1, 0}), at(1ms)).to.empty());
    REQUIRE(empty.receive(3, says(ServerState::looking, {1, 5, 1, 0}), at(1ms)).to.empty());
    REQUIRE_FALSE(empty.tick(at(1s)).over);
    // It joins those who have one.
    (void)empty.receive(1, says(ServerState::leading, {1, 5, 1, 1}), at(2s));
    REQUIRE(empty.receive(3, says(ServerState::following, {1, 5, 1, 1}), at(2s)).over);

    Election other = looking();
    REQUIRE_FALSE(other.receive(3, says(ServerState::looking, {3, -1, 1, 0}), at(1ms)).over);
    REQUIRE(other.vote() == kOwn);
}

TEST_CASE("a server of weight 0 is not elected (3.2)") {
    Election election = looking({.me = 2}, kThree + "group.1=1:2:3\nweight.3=0\n");
    (void)election.receive(3, says(ServerState::looking, {3, 9, 1, 0}), at(1ms));
    REQUIRE(election.vote() == kOwn);
}

TEST_CASE("a vote is repeated less and less often; a new connection hears it at once (3.2)") {
    Election election = looking();
    std::vector<std::int64_t> waits;
    Instant now = at(0s);
    for (int i = 0; i < 10; ++i) {
        waits.push_back(to_millis(*election.deadline() - now));
        now = *election.deadline();
        REQUIRE(election.tick(now).to == Ids{1, 3});
    }
    REQUIRE(waits ==
            std::vector<std::int64_t>{200, 400, 800, 1600, 3200, 6400, 12800, 25600, 51200, 60000});
    REQUIRE(election.linked(3, now).to == Ids{3});
    REQUIRE(election.deadline() == now + 200ms);
}

TEST_CASE("a newer configuration in a notification is taken over with reconfigEnabled (3.1)") {
    Notification newer = says(ServerState::looking, {1, 5, 1, 0});
    newer.config = kThree + "server.5=e:1:2\nversion=100000003";
    Election election = looking({.me = 2, .reconfig = true});
    const ElectionStep step = election.receive(1, newer, at(1ms));
    REQUIRE(step.newer_view.has_value());
    REQUIRE(step.newer_view->voters() == std::set<ServerId>{1, 2, 3, 5});
    election.set_views({std::make_shared<QuorumView>(*step.newer_view), nullptr});
    REQUIRE(election.look({.epoch = 0, .zxid = 5}, at(1ms)).to == Ids{1, 3, 5});
    REQUIRE_FALSE(election.receive(1, newer, at(2ms)).newer_view.has_value());

    Election fixed = looking();
    REQUIRE_FALSE(fixed.receive(1, newer, at(1ms)).newer_view.has_value());
}

TEST_CASE("a leader that was named by the one before leads without an election") {
    Election election = looking();
    const ElectionStep step = election.appoint(2, {.epoch = 1, .zxid = 0x100000007}, at(1s));
    REQUIRE(step.over);
    REQUIRE(election.state() == ServerState::leading);
    election.invariants();
    REQUIRE(election.tick(at(1s)).to == Ids{1, 3});
    Election follower = looking({.me = 1});
    REQUIRE(follower.appoint(2, {.epoch = 1, .zxid = 0x100000007}, at(1s)).over);
    REQUIRE(follower.state() == ServerState::following);
    // Without a line it follows, too, and does not vote.
    Election stranger = looking({.me = 7});
    REQUIRE(stranger.vote().leader < 0);
    REQUIRE(stranger.appoint(2, {.epoch = 1, .zxid = 0x100000007}, at(1s)).over);
    REQUIRE(stranger.state() == ServerState::following);
}

TEST_CASE("a leader that follows the one it has named is a vote for it, where that is elected") {
    Election former = looking({.me = 3});
    (void)former.receive(1, says(ServerState::looking, {3, 5, 1, 0}), at(1ms));
    REQUIRE(former.tick(at(201ms)).over);
    REQUIRE(former.state() == ServerState::leading);
    REQUIRE(former.appoint(2, {.epoch = 1, .zxid = 0x100000007}, at(1s)).over);
    Election named({.me = 2}, {view_of(kThree), nullptr});
    (void)named.look({}, at(0s));
    const ElectionStep vote = named.look({.epoch = 1, .zxid = 0x100000007}, at(1s));
    REQUIRE_FALSE(named.lost(1, at(1s)).over);
    const ElectionStep answer = former.receive(2, vote.notification, at(1s));
    REQUIRE(answer.to == Ids{2});
    REQUIRE(named.receive(3, answer.notification, at(1s)).over);
    REQUIRE(named.state() == ServerState::leading);
}

TEST_CASE("while a reconfiguration is proposed a server is elected that everybody knows") {
    // Server 2 has not heard of it. Server 3 votes by it alone, and must not be anybody's candidate.
    const auto both = [] {
        return QuorumViews{view_of("server.1=a:1:2\nserver.2=b:1:2"),
                           view_of("server.2=b:1:2\nserver.3=c:1:2\nversion=7")};
    };
    Election one({.me = 1}, both());
    (void)one.look({.epoch = 0, .zxid = 7}, at(0s));
    Election three({.me = 3}, both());
    const ElectionStep first = three.look({.epoch = 0, .zxid = 7}, at(0s));
    (void)one.receive(3, first.notification, at(1ms));
    REQUIRE(one.vote().leader == 1);
    const ElectionStep told = one.linked(3, at(1ms));
    (void)three.receive(1, told.notification, at(2ms));
    REQUIRE(three.vote() == one.vote());
    Election two({.me = 2}, {view_of("server.1=a:1:2\nserver.2=b:1:2"), nullptr});
    (void)two.look({.epoch = 0, .zxid = 6}, at(0s));
    (void)two.receive(1, told.notification, at(2ms));
    (void)one.receive(3, three.linked(1, at(2ms)).notification, at(3ms));
    REQUIRE_FALSE(one.tick(at(1s)).over);
    REQUIRE(one.receive(2, two.linked(1, at(2ms)).notification, at(1s)).over);
    REQUIRE(one.state() == ServerState::leading);
}

TEST_CASE("a joining server is elected only if its log is the longest") {
    const QuorumViews views{view_of("server.1=a:1:2"),
                            view_of("server.1=a:1:2\nserver.2=b:1:2\nversion=7")};
    const std::int64_t joiner_has = GENERATE(7, 8);
    Election member({.me = 1}, views);
    Election joiner({.me = 2}, views);
    (void)member.look({.epoch = 0, .zxid = 7}, at(0s));
    (void)joiner.look({.epoch = 0, .zxid = joiner_has}, at(0s));
    for (int exchange = 0; exchange < 2; ++exchange) {
        (void)joiner.receive(1, member.linked(2, at(1ms)).notification, at(1ms));
        (void)member.receive(2, joiner.linked(1, at(1ms)).notification, at(1ms));
    }
    REQUIRE(member.state() != ServerState::looking);
    REQUIRE(joiner.state() != ServerState::looking);
    REQUIRE(member.vote() == joiner.vote());
    REQUIRE(member.vote().leader == (joiner_has == 8 ? 2 : 1));
}

TEST_CASE("a vote for a joining server that finds no quorum is withdrawn within its round") {
    const std::string both = "server.1=a:1:2\nserver.2=b:1:2\n";
    Election one({.me = 1}, {view_of(both), view_of(both + "server.3=c:1:2\nversion=7")});
    (void)one.look({.epoch = 0, .zxid = 7}, at(0s));
    const Vote joiner{.leader = 3, .zxid = 8, .election_epoch = 1, .peer_epoch = 0};
    const Vote member{.leader = 2, .zxid = 7, .election_epoch = 1, .peer_epoch = 0};
    (void)one.receive(3, says(ServerState::looking, joiner), at(1ms));
    REQUIRE(one.receive(2, says(ServerState::looking, member), at(2ms)).to.empty());
    // A Java server may have won by the vote that this server had before it heard the joining one.
    const ServerState state = GENERATE(ServerState::looking, ServerState::leading);
    (void)one.receive(2, says(state, member), at(3ms));
    for (int repeat = 0; repeat < 3; ++repeat) {
        REQUIRE(one.vote() == joiner);
        (void)one.tick(*one.deadline());
        one.invariants();
    }
    REQUIRE(one.vote() == member);
    REQUIRE((one.state() == ServerState::following) == (state == ServerState::leading));
}

TEST_CASE("who alone has logged a reconfiguration finds the leader that goes on without it") {
    Election election({.me = 2}, {view_of("server.2=b:1:2:observer\nserver.3=c:1:2"),
                                  view_of("server.2=b:1:2\nserver.3=c:1:2\nversion=400000004")});
    (void)election.look({.epoch = 4, .zxid = 0x400000004}, at(0s));
    const Vote leader{.leader = 3, .zxid = 0x400000003, .election_epoch = 1, .peer_epoch = 5};
    REQUIRE(election.receive(3, says(ServerState::leading, leader), at(1ms)).over);
    REQUIRE(election.vote() == leader);
    election.invariants();
}

TEST_CASE("a server supports nobody before its first round") {
    const QuorumViews three = {view_of("server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2"), nullptr};
    Election one({.me = 1}, three);
    const ElectionStep vote = one.look({}, at(0s));
    Election two({.me = 2}, three);
    REQUIRE(two.linked(1, at(0s)).to.empty());
    REQUIRE(two.receive(1, vote.notification, at(0s)).to.empty());
    const ElectionStep first = two.look({}, at(1ms));
    REQUIRE(first.notification.vote.leader == 2);
    REQUIRE(one.receive(2, first.notification, at(2ms)).notification.vote.leader == 2);
}

TEST_CASE("a server that is no member supports a candidate of an earlier round, too") {
    // Server 2 needs server 3, which has not heard that it is to have a vote.
    Election two({.me = 2},
                 {view_of("server.2=b:1:2"), view_of("server.2=b:1:2\nserver.3=c:1:2\nversion=7")});
    const ElectionStep first = two.look({.epoch = 0, .zxid = 7}, at(0s));
    REQUIRE_FALSE(first.over);
    Election three({.me = 3}, {view_of("server.2=b:1:2"), nullptr});
    (void)three.look({.epoch = 0, .zxid = 6}, at(0s));
    (void)three.look({.epoch = 0, .zxid = 6}, at(0s));
    const ElectionStep support = three.receive(2, first.notification, at(1ms));
    REQUIRE(support.to == std::vector<ServerId>{2});
    REQUIRE(two.receive(3, support.notification, at(2ms)).over);
    REQUIRE(two.state() == ServerState::leading);
}

TEST_CASE("a server that a proposed configuration needs is heard, though it votes for nobody") {
    const std::string one = "server.1=a:1:2\n";
    const auto proposed = view_of(one + "server.2=b:1:2\nversion=2\n");
    // Server 2 is no member yet, or an observer; it has logged the proposal or not; its round is that of server 1, or later.
    const std::string line = GENERATE("", "server.2=b:1:2:observer\n");
    const bool has_logged = GENERATE(true, false);
    const int rounds = GENERATE(1, 3);
    CAPTURE(line, has_logged, rounds);
    const auto committed = view_of(one + line + "version=1\n");
    Election member({.me = 1}, {committed, proposed});
    Election joiner({.me = 2}, {committed, has_logged ? proposed : nullptr});
    // The first vote of server 1 is lost on server 2, which does not look yet.
    REQUIRE_FALSE(member.look({.epoch = 0, .zxid = 5}, at(0s)).over);
    ElectionStep step;
    for (int round = 0; round < rounds; ++round) {
        step = joiner.look({.epoch = 0, .zxid = 5}, at(1ms));
    }

    step = member.receive(2, step.notification, at(2ms));
    REQUIRE_FALSE(step.over);
    REQUIRE(step.to == Ids{2});
    REQUIRE(step.notification.vote == Vote{1, 5, rounds, 0});
    step = joiner.receive(1, step.notification, at(3ms));
    REQUIRE(step.to == Ids{1});
    REQUIRE(member.receive(2, step.notification, at(4ms)).over);
    REQUIRE(member.state() == ServerState::leading);
    member.invariants();
    joiner.invariants();
}

TEST_CASE("votes for nobody elect nobody") {
    // Server 2 takes server 1 for the whole ensemble; server 1 does not know yet that it is a member.
    const std::string one = "server.1=a:1:2\n";
    Election joiner({.me = 2},
                    {view_of(one + "version=1\n"), view_of(one + "server.2=b:1:2\nversion=2\n")});
    Election stranger({.me = 1}, {view_of("server.3=c:1:2\n"), nullptr});
    const Notification nobody = stranger.look({.epoch = 0, .zxid = 5}, at(0s)).notification;
    (void)joiner.look({.epoch = 0, .zxid = 5}, at(0s));
    for (int repeat = 0; repeat < 5; ++repeat) {
        const Instant now = *joiner.deadline();
        REQUIRE_FALSE(joiner.tick(now).over);
        const ElectionStep step = joiner.receive(1, nobody, now);
        REQUIRE(step.to.empty());
        REQUIRE_FALSE(step.over);
    }
    REQUIRE(joiner.vote() == nobody.vote);
    joiner.invariants();
}

TEST_CASE("an ensemble of one leads at once") {
    Election election({.me = 1}, {view_of("server.1=a:1:2"), nullptr});
    REQUIRE(election.look({.epoch = 3, .zxid = 0x300000001}, at(0s)).over);
    REQUIRE(election.state() == ServerState::leading);
}

TEST_CASE("the highest epoch, zxid and id among those that start together wins (3.2)") {
    for (std::uint64_t seed = 1; seed <= 1500; ++seed) {
        CAPTURE(seed);
        const int size = 3 + 2 * static_cast<int>(seed % 3);
        Ensemble ensemble(size, seed);
        // A random quorum starts within 50 ms, the others are down.
        Ids ids(ensemble.ids().begin(), ensemble.ids().end());
        const auto down =
            static_cast<int>(ensemble.random().below(static_cast<std::uint64_t>(size + 1) / 2));
        for (int i = 0; i < down; ++i) {
            ids.erase(ids.begin() + ensemble.random().between(0, std::ssize(ids) - 1));
        }
        std::tuple<std::int64_t, std::int64_t, ServerId> best;
        for (const ServerId id : ids) {
            LoggedHistory& history = ensemble.history(id);
            history.epoch = ensemble.random().between(0, 2);
            history.zxid = first_of(history.epoch) + ensemble.random().between(0, 2);
            best = std::max(best, {history.epoch, history.zxid, id});
        }
        for (const ServerId id : ids) {
            ensemble.run(ensemble.random().between(0, 50 / size) * 1ms);
            ensemble.start(id);
        }
        REQUIRE(ensemble.run(1s, [&] { return ensemble.leader_of_all().has_value(); }));
        REQUIRE(ensemble.leader_of_all() == std::get<2>(best));
    }
}

TEST_CASE("when a leader dies, the others agree after two messages") {
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        CAPTURE(seed);
        Ensemble ensemble(3 + 2 * static_cast<int>(seed % 3), seed);
        ensemble.network().delay_max = 1ms;
        for (const ServerId id : ensemble.ids()) {
            ensemble.start(id);
        }
        const auto agree = [&] { return ensemble.leader_of_all().has_value(); };
        REQUIRE(ensemble.run(1s, agree));
        ensemble.run(1s);
        ensemble.crash(*ensemble.leader_of_all());
        ensemble.run(2ms);
        for (const ServerId id : ensemble.ids()) {
            if (ensemble.is_up(id)) {
                ensemble.look(id);
            }
        }
        REQUIRE(ensemble.run(3ms, agree));
    }
}

TEST_CASE("a leader that leaves the lead is not elected again, though its id is the highest") {
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        CAPTURE(seed);
        const int size = 3 + 2 * static_cast<int>(seed % 3);
        Ensemble ensemble(size, seed);
        ensemble.network().delay_max = 1ms;
        for (const ServerId id : ensemble.ids()) {
            ensemble.start(id);
        }
        const auto agree = [&] { return ensemble.leader_of_all().has_value(); };
        REQUIRE(ensemble.run(1s, agree));
        ensemble.run(1s);
        const ServerId former = *ensemble.leader_of_all();
        REQUIRE(former == size);
        ensemble.leave(former, former - 1);
        for (const ServerId id : ensemble.ids()) {
            if (id != former) {
                ensemble.look(id);
            }
        }
        REQUIRE(ensemble.run(5ms, agree));
        REQUIRE(ensemble.leader_of_all() == former - 1);
    }
}

TEST_CASE(
    "through any faults no two servers lead a quorum, and when a quorum can talk it gets a leader (3.2)") {
    Duration worst{};
    Duration sum{};
    constexpr std::uint64_t kRuns = 1200;
    for (std::uint64_t seed = 1; seed <= kRuns; ++seed) {
        CAPTURE(seed);
        Ensemble ensemble(3 + 2 * static_cast<int>(seed % 3), seed);
        Random& random = ensemble.random();
        const Ids ids(ensemble.ids().begin(), ensemble.ids().end());
        const auto any = [&] { return ids[random.below(ids.size())]; };
        ensemble.network() = {.delay_max = 300ms, .loss = 0.1, .in_order = random.chance(0.5)};
        for (int fault = 0; fault < 40; ++fault) {
            const ServerId id = any();
            const std::uint64_t kind = random.below(6);
            if (!ensemble.is_up(id)) {
                ensemble.start(id);
            } else if (kind == 0) {
                ensemble.crash(id);
            } else if (kind < 4) {
                ensemble.cut(id, any());
            } else {
                ensemble.connect(id, any());
            }
            ensemble.run(random.between(0, 400) * 1ms);
        }
        // Now a quorum can talk, the others are down.
        ensemble.network() = {};
        std::size_t up = ids.size();
        for (const ServerId id : ids) {
            if (up > ids.size() / 2 + 1 && random.chance(0.3)) {
                --up;
                if (ensemble.is_up(id)) {
                    ensemble.crash(id);
                }
            } else if (!ensemble.is_up(id)) {
                ensemble.start(id);
            }
        }
        for (const ServerId id : ids) {
            for (const ServerId other : ids) {
                ensemble.connect(id, other);
            }
        }
        const Instant start = ensemble.now();
        REQUIRE(ensemble.run(20s, [&] { return ensemble.leader_of_all().has_value(); }));
        worst = std::max(worst, ensemble.now() - start);
        sum += ensemble.now() - start;
        const std::optional<ServerId> leader = ensemble.leader_of_all();
        ensemble.run(3s);
        REQUIRE(ensemble.leader_of_all() == leader);
    }
    // Most of it is the patience of roles that began before.
    CAPTURE(to_millis(sum) / static_cast<std::int64_t>(kRuns), to_millis(worst));
    REQUIRE(sum < kRuns * 250ms);
    REQUIRE(worst < 5s);
}

}  // namespace election_test
