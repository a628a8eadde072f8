// Elections in which retention has emptied a replica, so that its log ends without a leader epoch.
#include <catch2/catch.hpp>

#include "lib/kafka/cut_over_epochs.h"
#include "tests/unit/broker/controller/outage.h"

namespace millrace::broker::controller::emptied_logs_test {

TEST_CASE("an emptied replica goes before one with records only if it has reached their epoch") {
    const std::int32_t reached = GENERATE(2, 3, 4);
    Outage cluster({1});
    cluster.logs = {{1, GENERATE(Ids{}, Ids{1}, Ids{1, 3})}, {2, {1, 3, 3}}, {3, Ids(4, -1)}};
    cluster.emptied_in = {{3, reached}};
    cluster.suspect = {1};
    cluster.restart_replicas();
    REQUIRE(cluster.elected() == Ids{reached < 3 ? 2 : 3});
}

TEST_CASE("an emptied suspect from before an unclean election does not displace later records") {
    Outage cluster({1});
    cluster.logs = {{1, Ids(4, -1)}, {2, {1, 3}}, {3, {}}};
    cluster.emptied_in = {{1, 1}};
    cluster.suspect = {1};
    cluster.restart_replicas();
    REQUIRE(cluster.elected() == Ids{2});
}

TEST_CASE("one emptied replica that has reached the records' epoch speaks for a longer one") {
    Outage cluster({1});
    cluster.logs = {{1, {1}}, {2, Ids(2, -1)}, {3, Ids(3, -1)}};
    cluster.emptied_in = {{2, 4}};
    cluster.suspect = {1};
    cluster.restart_replicas();
    REQUIRE(cluster.elected() == Ids{3});
}

TEST_CASE("an emptied replica without a usable epoch is weighed against records only by an order") {
    const std::int32_t emptied = GENERATE(1, 3);
    Outage cluster({1});
    cluster.logs = {{1, {1}}, {2, {1, 3}}, {3, {1}}};
    cluster.logs[emptied] = Ids(3, -1);
    if (GENERATE(false, true)) {
        // A link has rewound its mirror, and has used the epoch again.
        cluster.emptied_in = {{emptied, 3}};
        cluster.change_state("t", 0, [](PartitionState& changed) { changed.unclean_epoch = 5; });
        cluster.run();
    }
    cluster.suspect = {1};
    cluster.restart_replicas();
    cluster.run();
    REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
    cluster.active()->take(cluster.active()->controller.elect_leaders(
        ControlToken(1), ElectionKind::unclean, {{"t", kafka::PartitionId(0)}}));
    REQUIRE(cluster.elected() == Ids{2});
    REQUIRE(cluster.zk.state("t", 0)->last_unclean_epoch() > 5);
}

TEST_CASE("an emptied replica that stops answering is waited for, even by an unclean election") {
    LogComparison comparison(7);
    (void)comparison.decide({1, 2}, {1}, {}, true);
    comparison.answered({1, 7}, LogEnd{3, 10}, true);
    comparison.answered({2, 7}, LogEnd{-1, 20}, false);
    comparison.timed_out(comparison.decide({1, 2}, {1}, {}, true).queries.at(0));
    REQUIRE(comparison.decide({1, 2}, {1}, {}, true).isr.empty());
    REQUIRE((comparison.missing() == Ids{2} && !comparison.lacks_epochs()));
}

TEST_CASE("an emptied replica that has taken writes since a cut-over is no given-up tail") {
    const std::int32_t epoch = kafka::kCutOverStep + 7;
    LogComparison comparison(epoch, false, 10, kafka::kCutOverStep);
    (void)comparison.decide({1, 2}, {1}, {}, false);
    comparison.answered({1, epoch}, GENERATE(LogEnd{3, 10}, LogEnd{-1, 15}), true);
    comparison.answered({2, epoch}, LogEnd{-1, 20}, false);
    comparison.answered(comparison.decide({1, 2}, {1}, {}, false).queries.at(0),
                        LogEnd{epoch - 2, 20}, false);
    REQUIRE(comparison.decide({1, 2}, {1}, {}, false).isr == Ids{2});
}

}  // namespace millrace::broker::controller::emptied_logs_test
