// Elections among replicas that were restarted and may have lost records.
#include <catch2/catch.hpp>

#include "tests/unit/broker/controller/outage.h"

namespace millrace::broker::controller::logs_test {
namespace {

const EpochFloors kRestored{.leader_epoch = 1'100, .waiting_epoch = 100, .controller_epoch = 50};

Ids elected(const Ids& isr, std::map<std::int32_t, Ids> logs) {
    Outage cluster(isr);
    cluster.logs = std::move(logs);
    cluster.restart_replicas();
    return cluster.elected();
}

}  // namespace

TEST_CASE("KIP-966: of a restarted ISR the longest log leads, and shorter ones leave") {
    REQUIRE(elected({1, 2, 3}, {{1, {1}}, {2, {1, 1}}, {3, {1, 1}}}) == Ids{2, 3});
    REQUIRE(elected({1, 2, 3}, {{1, {1, 1, 1}}, {2, {1}}, {3, {1, 2}}}) == Ids{3});
    REQUIRE(elected({1, 2, 3}, {{1, {1}}, {2, {1}}, {3, {1}}}) == Ids{1, 2, 3});
}

TEST_CASE("KIP-966: the last replica standing gives way to one that has its log and more") {
    REQUIRE(elected({1}, {{1, {}}, {2, {1}}, {3, {1, 1}}}) == Ids{3});
    REQUIRE(elected({1}, {{1, {1}}, {2, {1, 1}}, {3, {1}}}) == Ids{2});
    REQUIRE(elected({1}, {{1, {1, 1}}, {2, {1, 1, 2}}, {3, {}}}) == Ids{2});
}

TEST_CASE("a damaged tail outside the ISR displaces only a member that is suspect") {
    const bool is_suspect = GENERATE(false, true);
    const std::int64_t usable_end = GENERATE(1, 2, 3);
    Outage cluster({1});
    cluster.logs = {{1, {1, 1}}, {2, {1, 1, 1, 1}}, {3, {1}}};
    cluster.usable_ends[2] = usable_end;
    if (is_suspect) {
        cluster.suspect.insert(1);
    }
    cluster.restart_replicas();
    REQUIRE(cluster.elected() == Ids{is_suspect || usable_end > 2 ? 2 : 1});
}

TEST_CASE("a tail that a cut-over has given up displaces only a member that is suspect") {
    const bool is_suspect = GENERATE(false, true);
    const std::int32_t last_epoch = GENERATE(1, 1'000'000);
    Outage cluster({1});
    cluster.change_state("t", 0, [](PartitionState& changed) { changed.leader_epoch = 1'000'001; });
    cluster.run();
    cluster.logs = {{1, {1, 1}}, {2, {1, 1, last_epoch}}, {3, {1}}};
    if (is_suspect) {
        cluster.suspect.insert(1);
    }
    cluster.restart_replicas();
    REQUIRE(cluster.elected() == Ids{is_suspect || last_epoch > 1 ? 2 : 1});
}

TEST_CASE("a suspect member that has the whole copy leads before a tail that a cut-over gave up") {
    const std::int64_t copy_end = GENERATE(1, 2, 3);
    const std::int32_t epoch = GENERATE(1, -1);
    LogComparison comparison(1'000'001, false, copy_end);
    const auto decide = [&] { return comparison.decide({1, 2}, {1}, {}, false).isr; };
    REQUIRE(decide().empty());
    comparison.answered({1, 1'000'001}, LogEnd{epoch, 2}, true);
    comparison.answered({2, 1'000'001}, LogEnd{1, 4}, false);
    REQUIRE(decide() == Ids{copy_end == 2 || (copy_end == 1 && epoch < 0) ? 1 : 2});
}

TEST_CASE("a replica outside the ISR that stops answering displaces no member") {
    LogComparison comparison(5);
    const auto decide = [&] { return comparison.decide({1, 2}, {1}, {}, false).isr; };
    REQUIRE(decide().empty());
    comparison.answered({1, 5}, LogEnd{1, 2}, false);
    comparison.answered({2, 5}, LogEnd{1, 4}, false);
    REQUIRE(decide().empty());
    comparison.timed_out({2, kUsableEndEpoch});
    REQUIRE(decide() == Ids{1});
}

TEST_CASE("after a restore the latest log of all replicas leads, whatever the ISR of the backup") {
    const auto after_restore = [](std::map<std::int32_t, Ids> logs) {
        Outage cluster({1});
        if (logs.contains(2) && logs[2].back() < 0) {
            cluster.emptied_in = {{2, 5}};
        }
        cluster.logs = std::move(logs);
        cluster.raise_floors(kRestored);
        for (const std::int32_t id : {1, 2}) {
            cluster.start(id);
            cluster.run();
            REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
            REQUIRE(cluster.zk.state("t", 0)->leader_epoch == 100);
        }
        cluster.start(3);
        const Ids isr = cluster.elected();
        REQUIRE(cluster.zk.state("t", 0)->leader_epoch == 1'100);
        return isr;
    };
    REQUIRE(after_restore({{1, {5, 5, 5}}, {2, {5, 7}}, {3, {5, 7}}}) == Ids{2, 3});
    REQUIRE(after_restore({{1, {5}}, {2, {5}}, {3, {5, 5}}}) == Ids{3});
    // Retention has emptied the log of broker 2.
    REQUIRE(after_restore({{1, {5}}, {2, {-1, -1}}, {3, {}}}) == Ids{2});
}

TEST_CASE("after a restore only an order passes over a replica that does not tell") {
    Outage cluster({1});
    cluster.logs = {{1, {5}}, {3, {5}}};
    cluster.raise_floors(kRestored);
    cluster.start_replicas();
    cluster.run();
    REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
    cluster.active()->take(cluster.active()->controller.elect_leaders(
        ControlToken(1), ElectionKind::unclean, {{"t", kafka::PartitionId(0)}}));
    REQUIRE(cluster.elected() == Ids{1});  // broker 2 must not enter the ISR unseen
}

TEST_CASE("after a restore an unclean election takes the latest of the logs that are there") {
    Outage cluster({1});
    cluster.logs = {{2, {5}}, {3, {5, 6}}};
    cluster.raise_floors(kRestored);
    cluster.start(2);
    cluster.start(3);
    const auto elect = [&cluster](std::uint64_t token) {
        if (Host* host = cluster.active()) {
            host->take(host->controller.elect_leaders(ControlToken(token), ElectionKind::unclean,
                                                      {{"t", kafka::PartitionId(0)}}));
        }
    };
    // The first request may come while the answers of the replicas are awaited.
    for (int steps = GENERATE(range(0, 80)); steps > 0; --steps) {
        (void)cluster.hosts.at(9)->step();
    }
    elect(1);
    cluster.run();
    elect(2);
    REQUIRE(cluster.elected() == Ids{3});
    REQUIRE(cluster.zk.state("t", 0)->leader_epoch == 1'100);
}

TEST_CASE("after a restore an unclean election also elects among brokers that do not tell") {
    Outage cluster({1});
    cluster.raise_floors(kRestored);
    cluster.start(2);
    cluster.start(3);
    cluster.run();
    Host& host = *cluster.active();
    host.take(host.controller.elect_leaders(ControlToken(1), ElectionKind::unclean,
                                            {{"t", kafka::PartitionId(0)}}));
    REQUIRE(cluster.elected() == Ids{2});
}

TEST_CASE("a restored partition keeps waiting through a later raise, and loses no replica") {
    Outage cluster({1});
    cluster.logs = {{1, {5}}, {2, {5, 6}}, {3, {5}}};
    cluster.raise_floors(kRestored);
    cluster.start(1);
    cluster.run();
    EpochFloors higher = kRestored;
    higher.leader_epoch = 20'000;
    cluster.raise_floors(higher);
    cluster.start(1);
    cluster.run();
    REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);

    // Cancelling this move would remove broker 4.
    Host& host = *cluster.active();
    const kafka::TopicPartition at{"t", kafka::PartitionId(0)};
    cluster.start(4);
    cluster.run();
    host.take(host.controller.alter_reassignments(ControlToken(1), {{at, Ids{1, 2, 4}}}));
    cluster.run();
    host.take(host.controller.alter_reassignments(ControlToken(2), {{at, std::nullopt}}));
    cluster.run();
    REQUIRE(cluster.zk.topic("t")->record.partitions.at(0).replicas == Ids{1, 2, 4, 3});
}

TEST_CASE("a partition that another controller has served since the restore is only raised") {
    Outage cluster({1, 2});
    cluster.raise_floors({.leader_epoch = 1'100, .waiting_epoch = 100, .controller_epoch = 1});
    cluster.start(1);
    REQUIRE(cluster.elected() == Ids{1});
    REQUIRE(cluster.zk.state("t", 0)->leader_epoch >= 1'100);
}

TEST_CASE("a floor without a restore raises old and new partitions, and waits for no replica") {
    Outage cluster({1, 2});
    cluster.raise_floors({.leader_epoch = 100});
    cluster.start(1);
    cluster.create("u", R"({"version":3,"partitions":{"0":[1]}})");
    REQUIRE(cluster.elected() == Ids{1});
    REQUIRE(cluster.zk.state("t", 0)->leader_epoch >= 100);
    REQUIRE(cluster.zk.state("u", 0)->leader_epoch == 100);
}

TEST_CASE("a longer log outside the ISR that has diverged does not lead") {
    REQUIRE(elected({1}, {{1, {1, 2}}, {2, {1, 1, 1}}, {3, {1, 2}}}) == Ids{1});
    REQUIRE(elected({1}, {{1, {1, 1}}, {2, {1, 2, 2}}, {3, {0, 0, 3}}}) == Ids{1});
    REQUIRE(elected({1}, {{1, {-1}}, {2, {-1, -1}}, {3, {}}}) == Ids{1});
}

TEST_CASE("brokers that do not tell of their logs are elected as by Kafka") {
    REQUIRE(elected({1, 2}, {{3, {1}}}) == Ids{1, 2});
    REQUIRE(elected({1, 2}, {{1, {1}}}) == Ids{1, 2});
    REQUIRE(elected({1, 2}, {{1, {}}}) == Ids{2, 1});
    REQUIRE(elected({1, 2}, {{1, {}}, {3, {1}}}) == Ids{2, 1});
    REQUIRE(elected({1, 2}, {{1, {1}}, {3, {1, 1}}}) == Ids{3});
    REQUIRE(elected({1, 2}, {{1, {-1, -1}}, {2, {1}}}) == Ids{1, 2});
}

TEST_CASE("a member that does not tell goes before a suspect and before replicas outside the ISR") {
    const Ids own = GENERATE(Ids{}, Ids{1});
    const Ids outsider = GENERATE(Ids{-1, -1}, Ids{1, 1});
    const bool is_kafka = GENERATE(false, true);
    Outage cluster({1, 2});
    cluster.logs = {{1, own}, {3, outsider}};
    if (!is_kafka) {
        cluster.logs[2] = {-1, -1, -1};
    }
    cluster.suspect = {1};
    cluster.restart_replicas();
    REQUIRE(cluster.elected() == Ids{2});
}

TEST_CASE("a suspect waits for a replica outside the ISR that does not tell") {
    Outage cluster({1});
    cluster.logs = {{1, {}}, {2, {1}}};
    cluster.suspect = {1};
    cluster.restart_replicas();
    cluster.run();
    REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
    cluster.kill(3);
    cluster.logs[3] = {1, 1};
    cluster.run();
    cluster.start(3);
    REQUIRE(cluster.elected() == Ids{3});
}

TEST_CASE("an election goes on without a silent replica, but not without the whole ISR") {
    Outage cluster({1, 2});
    cluster.logs = {{1, {1}}, {2, {1}}, {3, {1}}};
    cluster.restart_replicas();
    SECTION("one member") {
        cluster.silent = {1, 3};
        REQUIRE(cluster.elected() == Ids{2});
    }
    SECTION("the only member with records, until it has another address") {
        cluster.silent = {2};
        cluster.logs = {{1, {}}, {2, {1}}, {3, {}}};
        cluster.run();
        cluster.active()->take(cluster.active()->controller.elect_leaders(
            ControlToken(1), ElectionKind::unclean, {{"t", kafka::PartitionId(0)}}));
        cluster.run();
        REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
        cluster.silent.clear();
        cluster.zk.nodes.at(paths::broker(2)).data = cluster.zk.nodes.at(paths::broker(9)).data;
        cluster.fire(Watched::brokers);
        REQUIRE(cluster.elected() == Ids{2});
        REQUIRE(cluster.active()->sent("answer 1 partitions"));
    }
    SECTION("all of them, until one has restarted") {
        cluster.silent = {1, 2};
        cluster.run();
        cluster.active()->take(cluster.active()->controller.balance_leaders());
        cluster.run();
        REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
        cluster.silent.clear();
        cluster.kill(2);
        cluster.start(2);
        REQUIRE(cluster.elected() == Ids{2});
    }
}

TEST_CASE("a member whose disk fails during the comparison is not elected") {
    Outage cluster({1, 2});
    cluster.silent = {1, 2};
    cluster.restart_replicas();
    cluster.run();
    const std::int32_t epoch = cluster.zk.state("t", 0)->leader_epoch;
    kafka::OffsetForLeaderEpochRequest request;
    request.topics.push_back({"t", {{0, epoch, epoch}}});
    auto response = cluster.log_ends(1, request);
    response.topics[0].partitions[0].error_code =
        kafka::to_wire(kafka::ErrorCode::kafka_storage_error);
    cluster.active()->take(cluster.active()->controller.log_ends_answered(1, request, &response));
    cluster.run();
    REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
}

TEST_CASE("the last member of the ISR does not lead alone when it has lost its log") {
    Outage cluster({1});
    cluster.logs = {{1, {}}, {2, {1}}, {3, {}}};
    for (const std::int32_t id : {1, 2, 3}) {
        cluster.kill(id);
    }
    cluster.run();
    SECTION("an empty log is not a lost one") {
        cluster.start(1);
        REQUIRE(cluster.elected() == Ids{1});
        return;
    }
    cluster.wiped = {1};
    for (const std::int32_t id : {1, 3}) {
        cluster.start(id);
        cluster.run();
        REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
    }
    SECTION("a replica with records comes back") {
        cluster.start(2);
        REQUIRE(cluster.elected() == Ids{2});
    }
    SECTION("an unclean election gives them up") {
        cluster.active()->take(cluster.active()->controller.elect_leaders(
            ControlToken(1), ElectionKind::unclean, {{"t", kafka::PartitionId(0)}}));
        REQUIRE(cluster.elected() == Ids{1});
    }
}

TEST_CASE("KIP-966: a suspect last member of the ISR waits for every replica") {
    Outage cluster({1});
    cluster.logs = {{1, {1}}, {2, {1, 1, 1}}, {3, {1, 1}}};
    cluster.suspect = {1};
    for (const std::int32_t id : {1, 2, 3}) {
        cluster.kill(id);
    }
    cluster.run();
    cluster.start(1);
    cluster.run();
    REQUIRE(cluster.active()->reported("records that brokers 2, 3 still have") > 0);
    cluster.start(3);
    cluster.run();
    REQUIRE(cluster.active()->reported("records that brokers 2 still have") > 0);
    REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
    Controller& controller = cluster.active()->controller;
    SECTION("the longest log leads") {
        cluster.start(2);
        REQUIRE(cluster.elected() == Ids{2});
        REQUIRE(controller.unclean_elections() == 0);
    }
    SECTION("which may be its own") {
        cluster.logs[2] = cluster.logs[3] = {1};
        cluster.kill(3);
        cluster.start(3);
        cluster.start(2);
        REQUIRE(cluster.elected() == Ids{1});
        REQUIRE(controller.unclean_elections() == 0);
    }
    SECTION("an unclean election takes the longest of those that run, and says so") {
        cluster.active()->take(controller.elect_leaders(ControlToken(1), ElectionKind::unclean,
                                                        {{"t", kafka::PartitionId(0)}}));
        REQUIRE(cluster.elected() == Ids{3});
        REQUIRE(cluster.active()->reported("t-0: unclean election of broker 3") == 1);
        REQUIRE(cluster.active()->reported("only brokers 2 have") == 1);
        REQUIRE(controller.unclean_elections() == 1);
    }
}

TEST_CASE("an unclean election ends the wait of a suspect that has lost a whole leader epoch") {
    Outage cluster({1});
    cluster.logs = {{1, {1}}, {3, {1, 2}}};
    cluster.suspect = {1};
    cluster.restart_replicas();
    cluster.kill(2);
    cluster.run();
    REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
    cluster.active()->take(cluster.active()->controller.elect_leaders(
        ControlToken(1), ElectionKind::unclean, {{"t", kafka::PartitionId(0)}}));
    REQUIRE(cluster.elected() == Ids{3});
}

TEST_CASE("an election that gives replicas up stays known in later leader epochs") {
    const std::int32_t heir = GENERATE(1, 2);  // a suspect member of the ISR, or no member
    Outage cluster({1});
    cluster.logs = {{heir, {1}}, {3, {1}}};
    cluster.suspect = {1};
    cluster.restart_replicas();
    cluster.kill(heir == 1 ? 2 : 1);
    cluster.run();
    REQUIRE(cluster.zk.state("t", 0)->last_unclean_epoch() == -1);
    cluster.active()->take(cluster.active()->controller.elect_leaders(
        ControlToken(1), ElectionKind::unclean, {{"t", kafka::PartitionId(0)}}));
    REQUIRE(cluster.elected() == Ids{heir});
    const std::int32_t epoch = cluster.zk.state("t", 0)->leader_epoch;
    cluster.kill(heir);
    cluster.run();
    REQUIRE(cluster.zk.state("t", 0)->leader_epoch > epoch);
    REQUIRE(cluster.zk.state("t", 0)->last_unclean_epoch() == epoch);
}

TEST_CASE("a follower that asks for a comparison leads only if it has the leader's log and more") {
    const bool has_diverged = GENERATE(false, true);
    Outage cluster({1});
    cluster.logs = {{1, has_diverged ? Ids{1, 5} : Ids{1}}, {2, {1, 1, 1}}, {3, {1}}};
    cluster.restart_replicas();
    cluster.kill(2);
    REQUIRE(cluster.elected() == Ids{1});
    cluster.start(2);
    REQUIRE(cluster.elected() == Ids{1});
    Host& host = *cluster.active();
    kafka::AlterPartitionRequest request;
    request.broker_id = 2;
    request.broker_epoch = host.controller.state().brokers.at(2).epoch;
    request.topics.emplace_back().topic_id = host.controller.state().topic("t")->record.id;
    auto& asked = request.topics[0].partitions.emplace_back();
    asked.leader_epoch = cluster.zk.state("t", 0)->leader_epoch;
    asked.partition_epoch = -1;
    host.take(host.controller.alter_partition(ControlToken(1), request));
    REQUIRE(cluster.elected() == Ids{has_diverged ? 1 : 2});
    REQUIRE(cluster.zk.state("t", 0)->last_unclean_epoch() == -1);
    REQUIRE((host.reported("if that broker has lost data") > 0) == !has_diverged);
}

TEST_CASE("a suspect that has lost all that retention had left gives way to a longer log") {
    const bool is_last = GENERATE(true, false);
    Outage cluster(is_last ? Ids{1} : Ids{1, 2});
    cluster.logs = {{1, {-1}}, {2, {1, 1}}, {3, {1}}};
    cluster.suspect = {1};
    cluster.restart_replicas();
    REQUIRE(cluster.elected() == Ids{2});
}

TEST_CASE("a replica that retention has emptied goes before a suspect that ends earlier") {
    const Ids own = GENERATE(Ids{}, Ids{-1}, Ids{1}, Ids{1, 1, 1});
    Outage cluster({1});
    cluster.logs = {{1, own}, {2, {-1, -1}}, {3, {-1, -1, -1}}};
    cluster.emptied_in = {{2, 1}};
    cluster.suspect = {1};
    cluster.restart_replicas();
    REQUIRE(cluster.elected() == Ids{own.size() == 3 ? 1 : 3});
}

TEST_CASE("a suspect member of the ISR waits for nobody when another member is sure of its log") {
    Outage cluster({1, 2});
    cluster.logs = {{1, {1}}, {2, {1, 1}}};
    cluster.suspect = {1};
    cluster.restart_replicas();
    cluster.kill(3);
    SECTION("and answers") {
        REQUIRE(cluster.elected() == Ids{2});
    }
    SECTION("but for that member while it is silent") {
        cluster.silent = {2};
        cluster.run();
        REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
        REQUIRE(cluster.active()->reported("records that brokers 3, 2 still have") > 0);
    }
}

TEST_CASE("a member without a log waits for the others of the ISR, whose end no controller saw") {
    Outage cluster({1, 2});
    cluster.logs = {{2, {5, 5}}, {3, {5}}};
    cluster.wiped = {1};
    for (const std::int32_t id : {9, 1, 2}) {
        cluster.kill(id);
    }
    cluster.start(1);
    cluster.run();
    REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
    SECTION("until they are back") {
        cluster.start(2);
        REQUIRE(cluster.elected() == Ids{2});
    }
    SECTION("an unclean election keeps the records of those that run") {
        cluster.active()->take(cluster.active()->controller.elect_leaders(
            ControlToken(1), ElectionKind::unclean, {{"t", kafka::PartitionId(0)}}));
        REQUIRE(cluster.elected() == Ids{3});
    }
}

TEST_CASE("a member without a log waits for a silent replica outside the ISR") {
    Outage cluster({1});
    cluster.logs = {{2, {1}}, {3, {}}};
    cluster.wiped = {1};
    cluster.silent = {2};
    cluster.restart_replicas();
    cluster.run();
    REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
    cluster.silent.clear();
    cluster.kill(2);
    cluster.start(2);
    REQUIRE(cluster.elected() == Ids{2});
}

TEST_CASE("a follower whose restart no controller saw does not succeed its leader") {
    Outage cluster({1, 2});
    cluster.logs = {{1, {5}}, {2, {}}};
    for (const std::int32_t id : {9, 2, 3}) {
        cluster.kill(id);
    }
    cluster.start(2);
    REQUIRE(cluster.elected() == Ids{1});
    cluster.kill(1);
    cluster.run();
    REQUIRE(cluster.zk.state("t", 0)->leader == kNoLeader);
}

TEST_CASE("a leader whose restart no controller saw is compared with its followers") {
    Outage cluster({1, 2, 3});
    cluster.logs = {{1, {}}, {2, {5}}, {3, {5}}};
    cluster.kill(9);
    cluster.kill(1);
    cluster.start(1);
    REQUIRE(cluster.elected() == Ids{2, 3});
    REQUIRE(cluster.active()->reported("t-0: broker 2 is elected in place of broker 1") > 0);
}

TEST_CASE("the death of a leader whose followers have kept running asks nobody") {
    Outage cluster({1, 2, 3});
    cluster.kill(1);
    REQUIRE(cluster.elected() == Ids{2, 3});
    REQUIRE_FALSE(cluster.active()->sent("OffsetForLeaderEpoch"));
}

}  // namespace millrace::broker::controller::logs_test
