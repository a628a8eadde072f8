// Whether a leader leads on when the members of the ensemble have changed.
#include "tests/support/zab_leader_driver.h"

namespace leader_views_test {

using namespace millrace;
using namespace millrace::coordinator::zab;
using namespace millrace::coordinator::zab::testing;

TEST_CASE("a leader leads on where the others find its quorum port, whatever else its line says") {
    LeaderDriver driver({});
    const LearnerId follower = driver.join(2);
    const auto change = [&](std::string_view own_line) {
        const std::int64_t zxid =
            driver.write(fmt::format("server.1={}\nserver.2=b:1:2\nserver.3=c:1:2", own_line));
        driver.acknowledge(follower, zxid);
        REQUIRE(driver.history.last_committed() == zxid);
    };
    change("a:1:2;2181");
    REQUIRE(driver.leader.serving());
    change("a:1:7;2182");
    REQUIRE(driver.leader.serving());
    change("a:9:7;2182");
    REQUIRE(driver.leader.hands_over());
}

TEST_CASE(
    "a leader that only the proposed configuration names leads on when that comes into force") {
    LeaderDriver driver(
        {.views = {view_of("server.2=b:1:2\nserver.3=c:1:2"),
                   view_of("server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\nversion=5")}});
    const std::vector<LearnerId> followers = {driver.connect(), driver.connect()};
    driver.introduce(followers[0], 2, 0);
    driver.introduce(followers[1], 3, 0);
    for (const LearnerId follower : followers) {
        driver.accept_epoch(follower, 0, 0);
    }
    for (const LearnerId follower : followers) {
        (void)driver.heard(follower);
        driver.acknowledge(follower, first_of(1));
    }
    REQUIRE(driver.views.committed->version() == 5);
    REQUIRE(driver.leader.serving());
}

TEST_CASE("a leader that becomes the only voter waits for no answer to its PING") {
    LeaderDriver driver({.views = {view_of("server.1=a:1:2\nserver.2=b:1:2"), nullptr}});
    const LearnerId follower = driver.join(2);
    const std::int64_t zxid = driver.write("server.1=a:1:2");
    const std::int64_t question = driver.leader.confirm();
    REQUIRE(driver.leader.confirmed() < question);
    driver.acknowledge(follower, zxid);
    REQUIRE(driver.leader.confirmed() == question);
}

}  // namespace leader_views_test
