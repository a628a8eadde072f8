// The first leader of an ensemble that starts from a backup, and its learners.
#include "coordinator/zab/leader.h"
#include "coordinator/zab/learner.h"
#include "tests/support/zab_leader_driver.h"

namespace new_ensemble_test {

using namespace millrace;
using namespace millrace::coordinator::zab;
using namespace millrace::coordinator::zab::testing;

TEST_CASE("a new ensemble begins only with its backup and with all its voters") {
    LeaderDriver driver({.options = {.me = 1, .is_new = true}});
    const LearnerId second = driver.connect();
    const LearnerId third = driver.connect();
    driver.introduce(second, 2, 0);
    SECTION("the backup is late") {
        driver.introduce(third, 3, 0);
        REQUIRE(driver.leader.epoch() == 0);
        driver.perform(driver.leader.offer(zxid(5, 7), driver.now));
    }
    SECTION("a voter is late") {
        driver.perform(driver.leader.offer(zxid(5, 7), driver.now));
        REQUIRE(driver.leader.epoch() == 0);
        driver.introduce(third, 3, 0);
    }
    REQUIRE(driver.leader.epoch() == 6);
    driver.accept_epoch(second, 0, 0);
    REQUIRE_FALSE(driver.restores);
    driver.accept_epoch(third, 0, 0);
    REQUIRE(driver.restores == zxid(6, 1));
}

TEST_CASE("an empty majority does not put a backup in place of what another voter has") {
    LeaderDriver driver({.options = {.me = 1, .is_new = true}});
    driver.perform(driver.leader.offer(zxid(5, 7), driver.now));
    const LearnerId second = driver.connect();
    const LearnerId third = driver.connect();
    driver.introduce(second, 2, 0);
    driver.introduce(third, 3, 2);
    driver.accept_epoch(second, 0, 0);
    driver.accept_epoch(third, 2, zxid(2, 9));
    REQUIRE_FALSE(driver.restores);
    REQUIRE(driver.over.value_or("").contains("server 3 is ahead"));
}

TEST_CASE("a learner of a new ensemble takes the history of a leader only if that has one") {
    const std::int64_t history = GENERATE(std::int64_t{0}, zxid(1, 1));
    Learner learner({.me = 1, .leader = 3, .is_new = true}, {}, {});
    wire::Writer protocol;
    protocol.int32(kQuorumProtocol);
    REQUIRE(learner.receive({PacketType::leader_info, zxid(1, 0), protocol.view(), {}}).epochs);
    learner.stored();
    REQUIRE(learner.receive({PacketType::snap, history, {}, {}}).snapshot == history);
    REQUIRE_FALSE(learner.resynced(history).over);
    const LearnerStep step = learner.receive({PacketType::new_leader, zxid(1, 0), {}, {}});
    REQUIRE(step.epochs.has_value() == (history != 0));
    REQUIRE(step.over.value_or("").contains("server 3 was elected") == (history == 0));
}

}  // namespace new_ensemble_test
