// What is committed, who is in sync, and when producers are answered: the leader of a partition without its log.
#include <catch2/catch.hpp>

#include "broker/replica/leader.h"

namespace leader_test {

using namespace millrace;
using namespace millrace::broker::replica;
using kafka::ErrorCode;

namespace {

using Ids = std::vector<std::int32_t>;

// Broker 1 leads; what was answered is listed as "name: error".
struct World {
    explicit World(Ids isr = {1, 2, 3}, Ids replicas = {1, 2, 3}) {
        state = {.leader = 1,
                 .leader_epoch = 5,
                 .partition_epoch = 10,
                 .controller_epoch = 1,
                 .isr = std::move(isr),
                 .replicas = std::move(replicas)};
        leader.begin(state, 0, 0, now);
    }

    void append(const std::string& name, Acks acks = Acks::all) {
        leader.await(++log_end, acks, [this, name](ErrorCode error) {
            answers.push_back(name + ": " + std::string(name_of(error)));
        });
    }
    std::optional<IsrProposal> decide() {
        auto decision = leader.decide(log_end, limits, now);
        REQUIRE(decision.high_watermark >= high_watermark);
        high_watermark = decision.high_watermark;
        for (auto& done : decision.done) {
            done.answer(done.error);
        }
        REQUIRE(leader.invariants() == std::nullopt);
        return decision.proposal;
    }
    std::optional<IsrProposal> fetch(std::int32_t follower, std::int64_t offset) {
        leader.fetched(follower, offset, log_end, now);
        return decide();
    }
    void store() {
        leader.stored(log_end);
        REQUIRE(decide() == std::nullopt);
    }
    void accept(const IsrProposal& proposal) {
        leader.answered(
            proposal,
            {ErrorCode::none, proposal.leader_epoch, proposal.partition_epoch + 1, proposal.isr},
            now);
    }

    Leadership state;
    Leader leader{1};
    Leader::Limits limits{.in_sync_min = 1, .lag_max = 30s};
    Instant now{.since_start = 100s};
    std::int64_t log_end = 0;
    std::int64_t high_watermark = 0;
    std::vector<std::string> answers;
};

using Answers = std::vector<std::string>;

}  // namespace

TEST_CASE("a follower that fetches everything and stores nothing leaves the ISR") {
    World world({1, 2}, {1, 2});
    world.log_end = 5;
    for (int second = 1; second <= 31; ++second) {
        world.now = world.now + 1s;
        world.leader.fetched(2, 0, world.log_end, world.now, 0, world.log_end);
        REQUIRE(world.decide().has_value() == (second == 31));
    }
}

TEST_CASE("a follower that runs ahead of its disk by one response stays in sync") {
    World world({1, 2}, {1, 2});
    for (world.log_end = 2; world.log_end < 50; ++world.log_end) {
        world.now = world.now + 1s;
        world.leader.fetched(2, world.log_end - 2, world.log_end, world.now, 0, world.log_end - 1);
        world.store();
        REQUIRE(world.high_watermark == world.log_end - 2);
    }
}

TEST_CASE(
    "consumers can read followers in sync that have the record, the one that is furthest first") {
    World world({1, 2, 3}, {1, 2, 3, 4});
    world.log_end = 10;
    REQUIRE(world.leader.readable_at(0).empty());
    world.leader.fetched(2, 7, 10, world.now, 0);
    world.leader.fetched(3, 9, 10, world.now, 5);
    world.leader.fetched(4, 10, 10, world.now, 0);  // not in the ISR yet
    REQUIRE(world.leader.readable_at(6) == Ids{3, 2});
    REQUIRE(world.leader.readable_at(4) == Ids{2});
    REQUIRE(world.leader.readable_at(8) == Ids{3});
    REQUIRE(world.leader.readable_at(10).empty());
    // Of two at the same place the one that caught up later.
    world.leader.fetched(3, 10, 10, world.now, 0);
    world.leader.fetched(2, 10, 10, world.now + 1s, 0);
    REQUIRE(world.leader.readable_at(10) == Ids{2, 3});
}

TEST_CASE("acks=1 waits for the leader's disk, acks=all for every replica in sync") {
    World world;
    world.append("all");
    world.append("one", Acks::leader);
    world.fetch(2, 2);
    world.fetch(3, 1);
    REQUIRE(world.answers.empty());
    world.store();
    REQUIRE(world.answers == Answers{"one: NONE", "all: NONE"});
    REQUIRE(world.high_watermark == 1);
    world.fetch(3, 2);
    REQUIRE(world.high_watermark == 2);
}

TEST_CASE("a single replica commits what it has stored") {
    World world({1}, {1});
    world.limits.in_sync_min = 2;  // more than there are
    world.append("all");
    world.append("one", Acks::leader);
    world.store();
    REQUIRE(world.answers == Answers{"one: NONE", "all: NONE"});
    REQUIRE(world.high_watermark == 2);
}

TEST_CASE("a new leader commits nothing before it has heard all replicas in sync") {
    World world;
    world.log_end = 7;
    world.store();
    REQUIRE(world.high_watermark == 0);
    world.fetch(2, 7);
    REQUIRE(world.high_watermark == 0);
    world.fetch(3, 6);
    REQUIRE(world.high_watermark == 6);
}

TEST_CASE(
    "a follower that lags too long leaves the ISR, and only then the others go on without it") {
    World world;
    world.fetch(2, 0);
    world.fetch(3, 0);
    world.append("a");
    world.leader.stored(1);
    world.fetch(2, 1);
    world.now = world.now + 29s;
    REQUIRE(world.decide() == std::nullopt);
    world.fetch(2, 1);
    world.now = world.now + 2s;
    const auto proposal = world.decide();
    REQUIRE(proposal);
    REQUIRE(proposal->isr == Ids{1, 2});
    REQUIRE(proposal->leader_epoch == 5);
    REQUIRE(proposal->partition_epoch == 10);
    // The controller may still say no.
    REQUIRE(world.decide() == std::nullopt);
    REQUIRE(world.answers.empty());
    world.accept(*proposal);
    world.decide();
    REQUIRE(world.answers == Answers{"a: NONE"});
    REQUIRE(world.leader.isr() == Ids{1, 2});
}

TEST_CASE("a leader that has missed an epoch forgets where its followers were") {
    World world;
    world.log_end = 7;
    world.fetch(2, 7);
    const std::int32_t step = GENERATE(1, 2);
    const std::int32_t writes = GENERATE(1, 2);
    world.state.leader_epoch += step;
    world.state.partition_epoch += writes;
    world.leader.begin(world.state, 7, 0, world.now);
    REQUIRE(world.leader.readable_at(7) == (step == 1 || writes == 1 ? Ids{2} : Ids{}));
}

TEST_CASE("a follower that always had all of some time ago does not lag") {
    World world({1, 2}, {1, 2});
    for (int i = 0; i < 100; ++i) {
        world.append("x");
        REQUIRE(world.fetch(2, world.log_end - 1) == std::nullopt);
        world.now = world.now + 1s;
    }
}

TEST_CASE("a follower joins when it has all that is committed and reached the leader's epoch") {
    World world({1, 2}, {1, 2, 3});
    world.state.leader_epoch = 6;
    world.log_end = 10;
    world.leader.begin(world.state, 10, 4, world.now);
    world.high_watermark = 4;
    world.store();
    REQUIRE(world.fetch(3, 9) == std::nullopt);
    const auto proposal = world.fetch(3, 10);
    REQUIRE(proposal);
    REQUIRE(proposal->isr == Ids{1, 2, 3});
    // From now on it counts, whatever the controller says.
    world.append("a");
    world.leader.stored(11);
    world.fetch(2, 11);
    REQUIRE(world.high_watermark == 10);
    world.accept(*proposal);
    world.fetch(3, 11);
    REQUIRE(world.high_watermark == 11);
}

TEST_CASE("who has just joined has time to reach the end of the log") {
    World world({1});
    world.limits.in_sync_min = 2;  // nothing more is committed, and the log grows
    for (int i = 0; i < 5; ++i) {
        world.append("one", Acks::leader);
    }
    world.leader.stored(world.log_end);
    (void)world.decide();
    const auto joins = world.fetch(2, 0);
    REQUIRE(joins->isr == Ids{1, 2});
    world.accept(*joins);
    REQUIRE(world.decide() == std::nullopt);
    world.now = world.now + 31s;
    REQUIRE(world.decide()->isr == Ids{1});
}

TEST_CASE("a refused replica is proposed again later, and a lost answer at once") {
    World world({1}, {1, 2});
    const auto first = world.fetch(2, 0);
    REQUIRE(first);
    world.leader.answered(*first, {.error = ErrorCode::not_controller}, world.now);
    const auto second = world.decide();
    REQUIRE(second);
    REQUIRE(second->isr == Ids{1, 2});
    world.leader.answered(*second, {.error = ErrorCode::ineligible_replica}, world.now);
    REQUIRE(world.fetch(2, 0) == std::nullopt);
    world.now = world.now + 1s;
    REQUIRE(world.fetch(2, 0));
}

TEST_CASE("an answer to a proposal of an earlier epoch changes nothing") {
    World world({1}, {1, 2});
    const auto first = world.fetch(2, 0);
    REQUIRE(first);
    world.state.leader_epoch = 6;
    world.state.partition_epoch = 11;
    world.leader.begin(world.state, 0, 0, world.now);
    const auto second = world.fetch(2, 0);
    REQUIRE(second);
    world.leader.answered(*first, {.error = ErrorCode::ineligible_replica}, world.now);
    world.accept(*second);
    REQUIRE(world.leader.isr() == Ids{1, 2});
    REQUIRE(world.leader.partition_epoch() == 12);
}

TEST_CASE("when too few replicas are left, acks=all fails and nothing more is committed") {
    World world({1, 2}, {1, 2});
    world.limits.in_sync_min = 2;
    world.fetch(2, 0);
    world.append("a");
    world.leader.stored(1);
    world.now = world.now + 31s;
    const auto proposal = world.decide();
    REQUIRE(proposal);
    world.accept(*proposal);
    world.decide();
    REQUIRE(world.answers == Answers{"a: NOT_ENOUGH_REPLICAS_AFTER_APPEND"});
    REQUIRE(world.leader.is_under_min(world.limits));
    REQUIRE(world.high_watermark == 0);
}

TEST_CASE("all who wait are told when another broker leads") {
    World world;
    world.append("a");
    world.append("b", Acks::leader);
    for (auto& done : world.leader.resign(ErrorCode::not_leader_or_follower)) {
        done.answer(done.error);
    }
    REQUIRE(world.answers == Answers{"b: NOT_LEADER_OR_FOLLOWER", "a: NOT_LEADER_OR_FOLLOWER"});
    REQUIRE(world.leader.invariants() == std::nullopt);
}

TEST_CASE("a leader that begins anew within its epoch takes the answer to its proposal") {
    World world({1, 2}, {1, 2, 3});
    const auto proposal = world.fetch(3, 0);
    REQUIRE(proposal);
    REQUIRE(world.leader.resign(ErrorCode::not_leader_or_follower).empty());
    world.leader.begin(world.state, 0, 0, world.now);
    world.accept(*proposal);
    REQUIRE(world.leader.isr() == Ids{1, 2, 3});
}

TEST_CASE("a dead broker that had caught up does not hold the high watermark") {
    World world({1, 2}, {1, 2, 3});
    world.fetch(2, 0);
    const auto proposal = world.fetch(3, 0);
    REQUIRE(proposal);
    world.leader.answered(*proposal, {.error = ErrorCode::ineligible_replica}, world.now);
    world.append("a");
    world.leader.stored(1);
    world.fetch(2, 1);
    REQUIRE(world.high_watermark == 0);
    world.now = world.now + 3s;
    world.decide();
    REQUIRE(world.high_watermark == 1);
}

TEST_CASE("KIP-966: a follower that has lost committed records leaves the ISR at once") {
    World world;
    world.append("a");
    world.store();
    REQUIRE_FALSE(world.fetch(2, 1));
    REQUIRE_FALSE(world.fetch(3, 1));
    const auto proposal = world.fetch(2, 0);
    REQUIRE(proposal);
    REQUIRE(proposal->isr == Ids{1, 3});
}

TEST_CASE("what followers have is not committed before the leader has stored it") {
    World world({1, 2}, {1, 2});
    world.append("a");
    REQUIRE_FALSE(world.fetch(2, 1));
    REQUIRE(world.high_watermark == 0);
}

TEST_CASE("KIP-497: a replica that is proposed for the ISR holds the high watermark") {
    World world({1}, {1, 2});
    REQUIRE(world.fetch(2, 0));
    world.now = world.now + 10s;
    world.append("a");
    world.store();
    REQUIRE(world.high_watermark == 0);
}

TEST_CASE("a follower in the leader's epoch does not join below the high watermark") {
    World world({1}, {1, 2});
    world.append("a");
    world.store();
    REQUIRE_FALSE(world.fetch(2, 0));
}

TEST_CASE("a silent follower stays in the ISR while it has every record") {
    World world({1, 2}, {1, 2});
    REQUIRE_FALSE(world.fetch(2, 0));
    world.now = world.now + 2 * world.limits.lag_max;
    REQUIRE_FALSE(world.decide());
}

}  // namespace leader_test
