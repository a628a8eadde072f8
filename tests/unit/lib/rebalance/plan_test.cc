#include <set>

#include "lib/base/random.h"
#include "lib/rebalance/execution.h"
#include "lib/rebalance/planner.h"
#include "lib/rebalance/traffic.h"
#include "lib/rebalance/upkeep.h"

namespace millrace::rebalance::plan_test {
namespace {

constexpr std::int64_t kGB = 1'000'000'000;

kafka::TopicPartition at(std::int32_t number, const std::string& topic = "t") {
    return {topic, kafka::PartitionId(number)};
}

Partition on(const BrokerIds& replicas, std::int64_t bytes) {
    return {.replicas = replicas, .isr = replicas, .leader = replicas.front(), .bytes = bytes};
}

// racks: a letter for each broker, or a blank. Partitions have 1 GB.
Snapshot cluster(std::string_view racks, const std::vector<BrokerIds>& partitions) {
    Snapshot snapshot;
    std::int32_t id = 0;
    for (const char rack : racks) {
        snapshot.brokers[id++].rack = rack == ' ' ? "" : std::string(1, rack);
    }
    std::int32_t number = 0;
    for (const BrokerIds& replicas : partitions) {
        snapshot.partitions[at(number++)] = on(replicas, kGB);
    }
    return snapshot;
}

// Three replicas in three racks, on the first nine tenths of the brokers; topics of 30 partitions.
Snapshot random_cluster(std::int32_t brokers, std::int32_t partitions, std::uint64_t seed) {
    Random random(seed);
    Snapshot snapshot;
    for (std::int32_t id = 0; id < brokers; ++id) {
        snapshot.brokers[id].rack = std::to_string(id % 3);
    }
    for (std::int32_t i = 0; i < partitions; ++i) {
        BrokerIds replicas;
        for (std::int32_t k = 0; k < 3; ++k) {
            replicas.push_back((i + k) % 3 +
                               3 * static_cast<std::int32_t>(
                                       random.below(static_cast<std::uint64_t>(brokers * 3 / 10))));
        }
        snapshot.partitions[at(i % 30, std::to_string(i / 30))] =
            on(replicas, static_cast<std::int64_t>(random.below(kGB)));
    }
    return snapshot;
}

std::int64_t bytes_of(const Snapshot& snapshot, const Plan& made) {
    return next_step(snapshot, made.moves, {}, 0).bytes_left;
}

// Bytes by broker after a plan for a random cluster, which has to keep the racks.
std::map<std::int32_t, std::int64_t> disks_after(Snapshot snapshot, const Plan& made) {
    for (const Move& move : made.moves) {
        REQUIRE(move.to.size() == 3);
        REQUIRE(std::set{move.to[0] % 3, move.to[1] % 3, move.to[2] % 3}.size() == 3);
        snapshot.partitions.at(move.partition).replicas = move.to;
    }
    std::map<std::int32_t, std::int64_t> disks;
    for (const auto& [name, partition] : snapshot.partitions) {
        for (const std::int32_t id : partition.replicas) {
            disks[id] += partition.bytes;
        }
    }
    return disks;
}

}  // namespace

TEST_CASE("a balanced cluster and an empty one get no move") {
    REQUIRE(plan(cluster("   ", {{0, 1}, {1, 2}, {2, 0}}), Mode::full, {})->moves.empty());
    REQUIRE(plan({}, Mode::full, {})->moves.empty());
}

TEST_CASE("a new broker gets its share and no more") {
    const Snapshot snapshot = cluster("   ", {{0, 1}, {1, 0}, {0, 1}, {1, 0}, {0, 1}, {1, 0}});
    const Plan made = plan(snapshot, Mode::add, {2}).value();
    REQUIRE(made.before == "replicas 0 to 6, leaders 0 to 3, disk 0 B to 6.0 GB");
    REQUIRE(made.after == "replicas 4 to 4, leaders 2 to 2, disk 4.0 GB to 4.0 GB");
    REQUIRE(bytes_of(snapshot, made) == 4 * kGB);
}

TEST_CASE("counts are evened out with the smallest replicas, and each topic is spread") {
    Snapshot snapshot = cluster("  ", {});
    for (std::int32_t i = 0; i < 4; ++i) {
        snapshot.partitions[at(i, "small")] = on({0}, 1 + i);
        snapshot.partitions[at(i, "large")] = on({0}, 100 * (1 + i));
    }
    REQUIRE(bytes_of(snapshot, plan(snapshot, Mode::full, {}).value()) == 303);
}

TEST_CASE("replicas that share a rack are parted") {
    REQUIRE(plan(cluster("aab", {{0, 1}}), Mode::full, {})->moves ==
            std::vector<Move>{{at(0), {0, 1}, {0, 2}}});
}

TEST_CASE("leaders are evened out without copying") {
    const Snapshot snapshot = cluster("   ", {{0, 1}, {0, 1}, {0, 1}, {0, 1}});
    const Plan made = plan(snapshot, Mode::leaders, {}).value();
    REQUIRE(made.moves.size() == 2);
    REQUIRE(bytes_of(snapshot, made) == 0);
}

TEST_CASE("a partition that cannot leave a broker says why") {
    Snapshot snapshot = cluster("aabb", {{0, 2}, {0, 1, 2, 3}, {0}, {0, 9}});
    snapshot.brokers[1].spaces = {{kGB}};
    snapshot.partitions[at(2)].leader = -1;
    const Plan made = plan(snapshot, Mode::remove, {0}).value();
    REQUIRE(made.moves.empty());
    REQUIRE(made.blocked ==
            std::vector<std::string>{"t-0: no broker that the racks allow has room for its 1.0 GB",
                                     "t-1: it has 4 replicas and 3 brokers would remain",
                                     "t-2: it has no leader to copy from",
                                     "t-3: its replica on broker 9 is offline"});
    snapshot.partitions[at(0)].is_reassigning = true;
    REQUIRE(plan(snapshot, Mode::remove, {0}).error().code == Errc::busy);
}

TEST_CASE("a replica on a failed disk stops the moves of its partition, unless it leaves") {
    Snapshot snapshot = cluster("    ", {{0, 1}});
    snapshot.partitions[at(0)].offline = {1};
    REQUIRE(plan(snapshot, Mode::remove, {0})->blocked ==
            std::vector<std::string>{"t-0: its replica on broker 1 is offline"});
    REQUIRE(plan(snapshot, Mode::remove, {1})->moves.size() == 1);
}

TEST_CASE("a cordoned broker remains for the replicas that it has") {
    Snapshot snapshot = cluster("    ", {{0, 1, 2}, {1, 2, 3}});
    snapshot.brokers[0].is_cordoned = true;
    const Plan made = plan(snapshot, Mode::remove, {2}).value();
    REQUIRE(made.moves == std::vector<Move>{{at(0), {0, 1, 2}, {0, 1, 3}}});
    REQUIRE(made.blocked ==
            std::vector<std::string>{"t-1: it has 3 replicas and 2 brokers would remain"});
}

TEST_CASE("no broker gets more than it has room for") {
    Snapshot snapshot = cluster("  ", std::vector<BrokerIds>(10, {0}));
    snapshot.brokers[1].spaces = {{3 * kGB}};
    REQUIRE(plan(snapshot, Mode::full, {})->moves.size() == 2);
}

TEST_CASE("disks of different sizes become equally full") {
    Snapshot snapshot = cluster("  ", std::vector<BrokerIds>(20, {0}));
    snapshot.brokers[0].spaces = {{100 * kGB, 20 * kGB}};
    snapshot.brokers[1].spaces = {{30 * kGB}};
    REQUIRE(plan(snapshot, Mode::full, {})->after.ends_with("disk 4.0 GB to 16.0 GB"));
}

TEST_CASE("a replica must fit below the mark of one disk") {
    Snapshot snapshot = cluster("  ", {{0}});
    const auto moves_to = [&](std::vector<Space> spaces) {
        snapshot.brokers[1].spaces = std::move(spaces);
        return plan(snapshot, Mode::remove, {0})->blocked.empty();
    };
    REQUIRE(moves_to({{4 * kGB, 6 * kGB, 10 * kGB}}));
    REQUIRE_FALSE(moves_to({{2 * kGB, 8 * kGB, 10 * kGB}}));
    REQUIRE_FALSE(moves_to({{2 * kGB, 0, 10 * kGB}}));
    REQUIRE_FALSE(moves_to({{kGB}, {kGB}, {kGB}}));
    REQUIRE_FALSE(moves_to({{.free_bytes = 100 * kGB, .log_count = 1}, {kGB}}));
    REQUIRE(moves_to({{15 * kGB, 0, 500 * kGB}}));  // a laptop that is 97 % full
}

TEST_CASE("replicas leave a disk above its mark, although bytes and counts are even") {
    Snapshot snapshot = cluster("  ", {{0}, {0}, {1}, {1}});
    snapshot.brokers[0].spaces = {{kGB / 10, 2 * kGB}};
    REQUIRE(plan(snapshot, Mode::full, {})->moves == std::vector<Move>{{at(0), {0}, {1}}});
}

TEST_CASE("random clusters keep their racks, and few bytes move") {
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
        const Snapshot snapshot = random_cluster(12, 600, seed);
        const auto before = disks_after(snapshot, {});
        std::int64_t mean = 0;
        for (const auto& [id, bytes] : before) {
            mean += bytes / 12;
        }
        const Plan full = plan(snapshot, Mode::full, {}).value();
        for (const auto& [id, bytes] : disks_after(snapshot, full)) {
            REQUIRE(std::abs(bytes - mean) < mean * 6 / 100);
        }
        // Three brokers were empty.
        REQUIRE(bytes_of(snapshot, full) < 3 * mean * 5 / 4);
        const Plan drain = plan(snapshot, Mode::remove, {4}).value();
        REQUIRE_FALSE(disks_after(snapshot, drain).contains(4));
        REQUIRE(bytes_of(snapshot, drain) == before.at(4));
    }
}

TEST_CASE("bytes in are evened out where disks and counts are even already, and stay so") {
    Snapshot snapshot = cluster("  ", {{0}, {0}, {0}, {0}, {1}, {1}, {1}, {1}});
    snapshot.has_traffic = true;
    for (std::int32_t i = 0; i < 4; ++i) {
        snapshot.partitions[at(i)].bytes_in = 10'000'000;
    }
    for (int round = 0; round < 2; ++round) {
        for (const Move& move : std::vector(plan(snapshot, Mode::full, {})->moves)) {
            Partition& partition = snapshot.partitions.at(move.partition);
            partition.replicas = partition.isr = move.to;
            partition.leader = move.to.front();
        }
    }
    const Plan last = plan(snapshot, Mode::full, {}).value();
    REQUIRE(last.moves.empty());
    REQUIRE(last.after.contains("disk 4.0 GB to 4.0 GB, in 20.0 MB/s to 20.0 MB/s"));
}

TEST_CASE("bytes out are evened out by leaders alone") {
    Snapshot snapshot = cluster("  ", {{0, 1}, {0, 1}, {1, 0}, {1, 0}});
    snapshot.has_traffic = true;
    snapshot.partitions[at(0)].bytes_out = snapshot.partitions[at(1)].bytes_out = 50'000'000;
    const Plan made = plan(snapshot, Mode::leaders, {}).value();
    REQUIRE(made.after.contains("leaders 2 to 2"));
    REQUIRE(made.after.ends_with("out 50.0 MB/s to 50.0 MB/s"));
}

TEST_CASE("traffic is what was written lately, and what groups have read of that") {
    Partition partition = on({0}, 6 * kGB);
    estimate_traffic({.start = 100, .end = 1100, .recent = -1}, partition);
    REQUIRE(partition.bytes_in == 0);
    estimate_traffic({.start = 100, .end = 1100, .recent = 600, .committed = {-1, 300, 850, 9999}},
                     partition);
    REQUIRE(partition.bytes_in == 5'000'000);
    REQUIRE(partition.bytes_out == 7'500'000);
}

TEST_CASE("excluded topics stay, and a plan copies no more than it may") {
    Snapshot snapshot = cluster("  ", std::vector<BrokerIds>(10, {0}));
    REQUIRE(plan(snapshot, Mode::full, {}, {.bytes_max = 2 * kGB + 1})->moves.size() == 2);
    REQUIRE(plan(snapshot, Mode::full, {}, {{"t*"}})->moves.empty());
    REQUIRE(plan(snapshot, Mode::full, {}, {{"tt", "u*"}})->moves.size() == 5);
    REQUIRE(plan(snapshot, Mode::remove, {0}, {{"t"}})->blocked.at(0) ==
            "t-0: its topic is excluded");
}

TEST_CASE("log directories are filled by their sizes, a few logs at a time") {
    Snapshot snapshot = cluster(" ", std::vector<BrokerIds>(4, {0}));
    Directories& directories = snapshot.brokers[0].directories;
    directories = {{"/a", {.space = Space{kGB, 4 * kGB}}},
                   {"/b", {.space = Space{15 * kGB}}},
                   {"/c", {.is_offline = true}}};
    for (std::int32_t i = 0; i < 4; ++i) {
        directories["/a"].logs[at(i)] = kGB;
    }
    REQUIRE(plan_directories(snapshot, {{"t"}})->moves.empty());
    REQUIRE(plan_directories(snapshot, {.bytes_max = kGB})->moves.size() == 1);
    const Plan made = plan_directories(snapshot, {}).value();
    REQUIRE(made.moves.size() == 3);
    const Limits limits{.throttle = 50, .moves_per_broker = 1};
    REQUIRE(next_step(snapshot, made.moves, limits, 0).changes.throttle.value().is_for_directories);
    REQUIRE(next_step(snapshot, made.moves, limits, 50).changes.log_moves.at(0) ==
            DirectoryMoves{{at(1), "/b"}});
    directories["/b"].arriving = {at(1)};
    REQUIRE(plan_directories(snapshot, {}).error().code == Errc::busy);
    REQUIRE(next_step(snapshot, made.moves, limits, 50).changes.log_moves.empty());
    REQUIRE(stop(snapshot, made.moves, true).log_moves.at(0) == DirectoryMoves{{at(1), "/a"}});
    directories["/b"].arriving.clear();
    directories["/b"].logs.insert(directories["/a"].logs.extract(at(1)));
    REQUIRE(progress_text(next_step(snapshot, made.moves, limits, 50), 3) ==
            "1/3 moves done, 2.0 GB left");
}

// With --durations yes this shows the planner's speed.
TEST_CASE("100 brokers with 100,000 replicas are planned") {
    Snapshot snapshot = random_cluster(100, 33'334, 1);
    Random random(2);
    for (auto& [name, partition] : snapshot.partitions) {
        partition.bytes_in = static_cast<std::int64_t>(random.below(200'000));
        partition.bytes_out = static_cast<std::int64_t>(random.below(600'000));
    }
    Plan made;
    SECTION("the planner alone") {
        made = plan(snapshot, Mode::full, {}).value();
    }
    REQUIRE(disks_after(snapshot, made).size() == 100);
}

TEST_CASE("a plan is throttled, moved in batches, given its leaders, and unthrottled") {
    Snapshot snapshot = cluster("   ", {{0, 1}, {0, 1}});
    const std::vector<Move> moves{{at(0), {0, 1}, {2, 0}}, {at(1), {0, 1}, {0, 2}}};
    const Limits limits{.throttle = 50, .moves_per_broker = 1};
    Step step = next_step(snapshot, moves, limits, 0);
    REQUIRE(step.changes.reassign.empty());
    REQUIRE(step.changes.throttle.value().topics.at("t").leaders == "0:0,0:1,1:0,1:1");
    REQUIRE(step.changes.throttle.value().topics.at("t").followers == "0:2,1:2");
    REQUIRE(next_step(snapshot, moves, limits, 50).changes.reassign.size() == 1);

    Partition& first = snapshot.partitions[at(0)];
    first.replicas = {2, 0, 1};
    first.is_reassigning = true;
    first.log_bytes[2] = kGB / 2;
    step = next_step(snapshot, moves, limits, 50);
    REQUIRE(step.changes.reassign.empty());
    REQUIRE(progress_text(step, 2) == "0/2 moves done, 1.5 GB left");
    REQUIRE_FALSE(stop(snapshot, moves, true).reassign.at(at(0)));
    REQUIRE(stop(snapshot, moves, true).throttle.value().rate == 0);

    first = on({2, 0}, kGB);
    first.leader = 0;
    step = next_step(snapshot, moves, limits, 50);
    REQUIRE(step.changes.elect == std::vector{at(0)});
    REQUIRE(step.changes.reassign.contains(at(1)));

    first.leader = 2;
    snapshot.partitions[at(1)] = on({0, 2}, kGB);
    step = next_step(snapshot, moves, limits, 50);
    REQUIRE(step.done == 2);
    REQUIRE(step.changes.throttle.value().rate == 0);
}

TEST_CASE("what others changed is left alone, and a move waits for its broker") {
    Snapshot snapshot = cluster("   ", {{0, 2}, {0}});
    snapshot.partitions[at(0)].is_reassigning = true;
    const std::vector<Move> moves{
        {at(0), {0}, {1}}, {at(1), {0}, {7}}, {at(0, "deleted"), {0}, {1}}};
    const Step step = next_step(snapshot, moves, {}, 0);
    REQUIRE(step.changes.reassign.empty());
    REQUIRE(progress_text(step, 3) ==
            "2/3 moves done, 1.0 GB left; waiting for broker 7, which t-1 needs");
    REQUIRE(stop(snapshot, moves, false).reassign.empty());
}

TEST_CASE("a move does not lower a replication factor that was raised after the plan") {
    const Step step = next_step(cluster("   ", {{0, 1, 2}}), {{at(0), {0, 1}, {0, 2}}}, {}, 0);
    REQUIRE(step.changes.reassign.empty());
    REQUIRE(step.done == 1);

    // Metadata that lags behind the end of the move looks the same, and the election is still due.
    Snapshot lagging = cluster("   ", {{2, 0, 1}});
    lagging.partitions[at(0)].leader = 0;
    REQUIRE(next_step(lagging, {{at(0), {0, 1}, {2, 0}}}, {}, 0).changes.elect.size() == 1);
}

TEST_CASE("a prefix of excluded topics may be written as a regular expression") {
    const Restrictions restrictions{.excluded_topics = {"logs-*", "test-.*", "a.b"}};
    for (const char* topic : {"logs-1", "test-1", "a.b"}) {
        REQUIRE(restrictions.excludes(topic));
    }
    for (const char* topic : {"logs", "test", "a.bc"}) {
        REQUIRE_FALSE(restrictions.excludes(topic));
    }
}

}  // namespace millrace::rebalance::plan_test
