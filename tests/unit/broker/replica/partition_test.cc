// What a partition appends to its log, and when it acknowledges that.
#include "broker/replica/partition.h"
#include "tests/unit/broker/log/fixture.h"

namespace partition_test {

using namespace millrace;
using namespace millrace::broker;

TEST_CASE("below min.insync.replicas a leader appends nothing with acks=all") {
    log::testing::World world;
    log::LogConfig config;
    config.in_sync_min = 2;
    const auto log = world.open(config);
    const replica::Surroundings around{.loop = world.loop, .broker_id = 1};
    replica::Partition partition(*log, around);
    REQUIRE(partition.apply({.leader = 1,
                             .leader_epoch = 0,
                             .partition_epoch = 0,
                             .controller_epoch = 1,
                             .isr = {1},
                             .replicas = {1, 2}}));
    const Bytes records = log::testing::make_batch();
    const auto append = [&](replica::Acks acks) {
        return partition.append({.records = records}, acks, [](kafka::ErrorCode) {}).error;
    };

    REQUIRE(append(replica::Acks::all) == kafka::ErrorCode::not_enough_replicas);
    REQUIRE(log->log_end_offset() == 0);
    REQUIRE(append(replica::Acks::leader) == kafka::ErrorCode::none);
    REQUIRE(log->log_end_offset() == 1);
}

TEST_CASE("a follower takes itself for a member of the ISR while it has no lag") {
    log::testing::World world;
    const auto log = world.open();
    const replica::Surroundings around{.loop = world.loop, .broker_id = 1};
    replica::Partition partition(*log, around);
    replica::Leadership leadership{.leader = 2,
                                   .leader_epoch = 0,
                                   .partition_epoch = 0,
                                   .controller_epoch = 1,
                                   .isr = {2},
                                   .replicas = {1, 2}};
    REQUIRE(partition.apply(leadership));
    for (const std::int64_t high_watermark : {0, 5, 0}) {
        REQUIRE(partition.append_fetched({}, high_watermark).ok());
        REQUIRE(partition.may_be_in_sync() == (high_watermark == 0));
    }
    ++leadership.leader_epoch;
    REQUIRE(partition.apply(leadership));
    REQUIRE_FALSE(partition.may_be_in_sync());
}

TEST_CASE("a written record is acknowledged before its sync only with page cache durability") {
    const auto durability = GENERATE(replica::Durability::synced, replica::Durability::page_cache);
    const auto acks = GENERATE(replica::Acks::leader, replica::Acks::all);
    log::testing::World world;
    const runtime::ThreadGroup syncs = world.disk.new_group("syncs", 1);
    world.syncs = std::make_shared<log::SyncQueue>(world.loop, world.files, world.disk, nullptr,
                                                   nullptr, syncs);
    const auto log = world.open();
    const replica::Surroundings around{
        .loop = world.loop, .broker_id = 1, .durability = durability};
    std::vector<kafka::ErrorCode> answers;
    replica::Partition partition(*log, around);
    REQUIRE(partition.apply({.leader = 1,
                             .leader_epoch = 0,
                             .partition_epoch = 0,
                             .controller_epoch = 1,
                             .isr = {1},
                             .replicas = {1}}));
    const Bytes records = log::testing::make_batch();
    const auto append = [&] {
        const auto note = [&](kafka::ErrorCode error) { answers.push_back(error); };
        REQUIRE(partition.append({.records = records}, acks, note).ok());
        world.settle();
    };
    // The first record waits for the file of the leader epochs too.
    append();
    REQUIRE(answers.size() == 1);

    // A write and its sync are one job, unless an earlier sync is still under way.
    world.disk.hold(syncs);
    append();
    append();
    log->durability().write_soon();
    world.settle();
    REQUIRE(log->durability().written_end() == 3);
    REQUIRE(log->durability().durable_end() <= 1);
    const bool waits = durability == replica::Durability::synced;
    REQUIRE(answers.size() == (waits ? 1 : 3));
    REQUIRE(partition.high_watermark() == (waits ? 1 : 3));

    world.disk.release(syncs);
    world.settle();
    REQUIRE(answers == std::vector(3, kafka::ErrorCode::none));
    REQUIRE(partition.high_watermark() == 3);
}

}  // namespace partition_test
