#include "coordinator/zab/proposal_pacer.h"

#include "tests/support/zab_leader_driver.h"

namespace millrace::coordinator::zab::proposal_pacer_test {
namespace {

struct Paced {
    ProposalPacer pacer{32};
    Instant now{1s};
    std::int64_t zxid = 0;

    void add(std::size_t txns) {
        for (std::size_t i = 0; i < txns; ++i) {
            ++zxid;
            pacer.add();
        }
    }
    void send(std::size_t txns) {
        add(txns);
        pacer.sent(zxid, now);
    }
    Duration wait() const { return pacer.waits_until(now).value_or(now) - now; }
};

}  // namespace

TEST_CASE("proposals do not wait behind a small batch") {
    Paced leader;
    leader.send(31);
    leader.add(1);
    REQUIRE(leader.wait() == 0ms);
    leader.pacer.committed(31, leader.now);
    REQUIRE(leader.wait() == 0ms);
}

TEST_CASE("proposals wait for the commit of a large batch, and then for most of its clients") {
    Paced leader;
    leader.send(80);
    leader.add(10);
    leader.pacer.committed(79, leader.now);
    REQUIRE(leader.wait() == ProposalPacer::kCommitWaitMax);
    leader.pacer.committed(80, leader.now);
    leader.add(69);
    REQUIRE(leader.wait() == ProposalPacer::kClientWaitMax);
    leader.add(1);
    REQUIRE(leader.wait() == 0ms);
}

TEST_CASE("a distant quorum holds proposals up only briefly, and a full batch not at all") {
    Paced leader;
    leader.send(50);
    leader.pacer.synced(49, leader.now);
    leader.now = leader.now + 200us;
    leader.pacer.synced(50, leader.now);
    REQUIRE(leader.wait() == 600us);
    leader.add(ProposalPacer::kFullBatchTxns);
    REQUIRE(leader.wait() == 0ms);
}

TEST_CASE("clients that do not send more after an answer are rarely awaited") {
    Paced leader;
    int waits = 0;
    for (int batch = 0; batch < 1'000; ++batch) {
        leader.send(40);
        leader.pacer.committed(leader.zxid, leader.now);
        waits += leader.wait() > 0ms ? 1 : 0;
        leader.now = leader.now + leader.wait();
        leader.add(1);
        leader.send(0);
    }
    REQUIRE(waits > 0);
    REQUIRE(waits < 20);
}

TEST_CASE("a commit never overtakes a proposal that was held back") {
    testing::LeaderDriver driver({});
    const LearnerId follower = driver.join(2);
    REQUIRE(driver.heard(follower) == "UPTODATE -");
    driver.history.append(testing::txn_of(testing::zxid(1, 1)));
    driver.history.append(testing::txn_of(testing::zxid(1, 2)));
    const LearnerId late = driver.join(3);
    driver.perform(driver.leader.synced(testing::zxid(1, 2)));
    driver.acknowledge(late, testing::zxid(1, 1));
    driver.leader.propose();
    REQUIRE(driver.heard(follower) == "PROPOSAL 1:1 PROPOSAL 1:2 COMMIT 1:1");
    REQUIRE(driver.heard(late) == "UPTODATE - COMMIT 1:1");
}

}  // namespace millrace::coordinator::zab::proposal_pacer_test
