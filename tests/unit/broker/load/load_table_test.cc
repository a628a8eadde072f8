// The windows of a broker's load, and what disturbs them.
#include "broker/load/load_table.h"

#include <memory>

#include "lib/kafka/log_dirs.h"

namespace millrace::broker::load::load_table_test {
namespace {

const kafka::TopicPartition kId{"t", kafka::PartitionId(0)};

// A broker whose steps take a second, and whose loop works for a quarter of the time.
struct World {
    Instant now{};
    Duration busy{};
    LoadTable table{60s, now, busy};
    std::unique_ptr<ReplicaLoad> replica = std::make_unique<ReplicaLoad>(table);

    kafka::BrokerLoad run(int steps, std::uint64_t bytes = 0, Duration length = 1s) {
        for (int i = 0; i < steps; ++i) {
            if (bytes > 0) {
                replica->count_append(kId, bytes);
            }
            now = now + length;
            busy += length / 4;
            table.end_step(now, busy);
        }
        return table.report(now, busy);
    }
};

TEST_CASE("A young broker tells the rate so far, and how long it has measured") {
    World world;
    REQUIRE(world.run(0).busy == -1);
    const auto load = world.run(5, 100);
    REQUIRE(load.covered_ms == 5000);
    REQUIRE(load.busy == 0.25);
    REQUIRE(load.replicas.at(0).whole == kafka::LoadRates{.bytes_in = 100, .requests = 1});
}

TEST_CASE("A rate is exact one window after a change, wherever that falls") {
    for (int before = 60; before < 125; ++before) {
        World world;
        world.run(before, 9000);
        const auto soon = world.run(4, 100).replicas.at(0);
        REQUIRE(soon.recent.bytes_in == 100);
        REQUIRE(soon.whole.bytes_in > 8000);
        REQUIRE(world.run(56, 100).replicas.at(0).whole.bytes_in == 100);
    }
}

TEST_CASE("Late steps do not raise a rate") {
    REQUIRE(World().run(100, 100, 2s).replicas.at(0).whole.bytes_in == 50);
}

TEST_CASE("Idle and deleted replicas have no entry") {
    World world;
    world.replica->count_read(kId, 0, true);
    REQUIRE(world.run(0).replicas.empty());
    world.run(1, 100);
    REQUIRE(world.run(60).replicas.empty());
    REQUIRE(world.run(1, 100).replicas.size() == 1);
    world.replica.reset();
    REQUIRE(world.run(0).replicas.empty());
}

TEST_CASE("Reads from a follower are counted apart") {
    World world;
    world.replica->count_read(kId, 10, true);
    world.replica->count_read(kId, 20, false);
    REQUIRE(world.run(1).replicas.at(0).whole == kafka::LoadRates{0, 10, 20, 2});
}

TEST_CASE("The busy share begins anew after an election, but not for a new or idle topic") {
    World world;
    world.run(60);
    world.replica->note_role(kId, true, false);
    world.replica->note_role(kId, false, false);
    REQUIRE(world.run(1, 100).steady_ms == 60'000);
    world.replica->note_role(kId, true, false);
    REQUIRE(world.run(3).steady_ms == 2000);
}

TEST_CASE("The work of a move is no load, and a replica leaves its counts behind") {
    World world;
    world.replica->note_role(kId, true, true);
    REQUIRE(world.run(100, 100).busy == -1);
    world.busy += 500ms;
    world.replica.reset();
    const auto load = world.run(3);
    REQUIRE(load.busy == 0.25);
    REQUIRE(load.replicas.at(0).covered_ms == 2000);
    REQUIRE(load.replicas.at(0).whole.bytes_in > 90);
    REQUIRE(world.run(60).replicas.empty());
}

}  // namespace
}  // namespace millrace::broker::load::load_table_test
