#include "lib/rebalance/upkeep.h"

namespace millrace::rebalance::upkeep_test {
namespace {

kafka::TopicPartition at(std::int32_t partition) {
    return {"t", kafka::PartitionId(partition)};
}

// Brokers 0 and 1 in rack a, 2 and 3 in rack b; a partition for each list of replicas.
Snapshot cluster(const std::vector<BrokerIds>& partitions) {
    Snapshot snapshot{.brokers = {{0, {"a", {}}}, {1, {"a", {}}}, {2, {"b", {}}}, {3, {"b", {}}}}};
    for (const BrokerIds& ids : partitions) {
        const auto number = static_cast<std::int32_t>(snapshot.partitions.size());
        snapshot.partitions[at(number)] = {.replicas = ids, .isr = ids, .leader = ids.front()};
    }
    return snapshot;
}

std::vector<BrokerIds> targets(const Result<Plan>& plan) {
    std::vector<BrokerIds> lists;
    for (const Move& move : plan->moves) {
        lists.push_back(move.to);
    }
    return lists;
}

using Lists = std::vector<BrokerIds>;

}  // namespace

TEST_CASE("further replicas go to other racks, and to the brokers with the fewest") {
    Snapshot snapshot = cluster({{0}, {0}, {0, 1}});
    REQUIRE(targets(plan_replicas(snapshot, "t", 2, {})) == Lists{{0, 2}, {0, 3}});
    REQUIRE(targets(plan_replicas(snapshot, "t", 2, {2})) == Lists{{0, 3}, {0, 3}});
    REQUIRE(plan_replicas(snapshot, "t", 5, {})->blocked.at(0) ==
            "t-0: only 4 brokers can take a replica");
    REQUIRE(plan_replicas(snapshot, "u", 2, {}).error().code == Errc::not_found);
    snapshot.partitions[at(1)].is_reassigning = true;
    REQUIRE(plan_replicas(snapshot, "t", 2, {}).error().code == Errc::busy);
}

TEST_CASE("replicas that are out of sync go first, then those that share a rack") {
    Snapshot snapshot = cluster({{0, 1, 2}, {0, 1, 2}});
    snapshot.partitions[at(1)].isr = {0, 1};
    REQUIRE(targets(plan_replicas(snapshot, "t", 2, {})) == Lists{{0, 2}, {0, 1}});
}

TEST_CASE("preferred leaders are elected when in sync, and waited for only when registered") {
    Snapshot snapshot = cluster({{0, 1}, {0, 1}, {0, 1}, {9, 1}});
    for (const std::int32_t number : {1, 2, 3}) {
        snapshot.partitions[at(number)].leader = 1;
    }
    snapshot.partitions[at(2)].isr = {1};
    snapshot.partitions[at(3)].isr = {1};
    const Elections elections = elect_preferred(snapshot);
    REQUIRE(elections.changes.elect == std::vector{at(1)});
    REQUIRE(elections.left == 1);
}

TEST_CASE("a directory is emptied into those with the most room, a few logs at a time") {
    Directories directories{{"/a", {.space = Space{1000}}},
                            {"/b", {.space = Space{900}}},
                            {"/failed", {.is_offline = true}},
                            {"/old", {.logs = {{at(0), 500}, {at(1), 500}, {at(2), 10}}}}};
    REQUIRE(empty_directories(directories, {"/old"}, 2).moves ==
            DirectoryMoves{{at(0), "/a"}, {at(1), "/b"}});
    directories["/a"].arriving = {at(0)};
    REQUIRE(empty_directories(directories, {"/old"}, 2).moves == DirectoryMoves{{at(1), "/b"}});
    const DirectoryStep step = empty_directories(directories, {"/old", "/b"}, 5);
    REQUIRE(step.moves == DirectoryMoves{{at(2), "/a"}});
    REQUIRE(step.problem == "no other volume has room for t-1 (500 B)");
}

}  // namespace millrace::rebalance::upkeep_test
