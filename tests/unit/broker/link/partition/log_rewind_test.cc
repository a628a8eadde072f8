// How far the log of a mirror is cut, and what its followers can do meanwhile.
#include "broker/link/partition/log_rewind.h"

#include <catch2/catch.hpp>

#include "broker/link/partition/mirror_partition.h"
#include "broker/log/partition/log_parts.h"
#include "lib/kafka/record.h"
#include "tests/support/lone_broker.h"

namespace log_rewind_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::kLoneBrokerId;

namespace {

// It leads the compacted mirror t-0, which has ten records and is about to be cut.
struct ClosedMirror : broker::testing::LoneBroker {
    ClosedMirror() {
        lead("t", 1, {kLoneBrokerId, 2});
        for (int i = 0; i < 10; ++i) {
            kafka::RecordBatchBuilder builder(kafka::BatchOptions{});
            builder.add({.timestamp = 1000, .key = as_bytes("k"), .value = {}, .headers = {}});
            const Bytes batch = builder.build();
            REQUIRE(own().append_as_leader({batch, 1, log::AppendOrigin::client}).ok());
        }
        disk.run_until_idle();
        log::LogConfig config = own().config();
        config.cleanup_compact = true;
        config.mirror = log::MirrorRole::closed;
        own().set_config(config);
    }
    log::PartitionLog& own() { return replicas->find("t", 0)->log(); }
};

}  // namespace

TEST_CASE("A mirror is copied again if a compaction has begun to rely on its tail") {
    ClosedMirror world;
    const std::int64_t reach = GENERATE(0, 6, 7);
    world.own().parts().segments().set_compaction_reach(reach);
    mirror::LogRewind rewind(world.loop, *world.replicas, world.own().partition(), {6, 1});
    rewind.advance();
    world.disk.run_until_idle();
    REQUIRE(rewind.is_done());
    REQUIRE(world.own().log_end_offset() == (reach > 6 ? 0 : 6));
}

TEST_CASE("Only a follower is told the offsets of a mirror that waits for its cut") {
    ClosedMirror world;
    kafka::ListOffsetsRequest request;
    request.replica_id = GENERATE(-1, 2);
    request.topics.emplace_back().name = "t";
    request.topics[0].partitions.emplace_back().timestamp = -1;
    const auto told = world.ask(request, 7)->topics.at(0).partitions.at(0);
    REQUIRE(told.offset == (request.replica_id == 2 ? 10 : -1));
}

TEST_CASE("A cut-over waits until each follower in sync has cut its tail") {
    broker::testing::LoneBroker world;
    world.lead("t", 1, {kLoneBrokerId, 2});
    replica::Partition& partition = *world.replicas->find("t", 0);
    const auto record = std::make_shared<const mirror::MirrorRecord>(
        mirror::MirrorRecord{.link = "l", .phase = mirror::Phase::sealing});
    mirror::MirrorPartition copy(world.loop, *world.replicas, partition, record, [] {});
    const auto is_done = [&] {
        (void)copy.report();
        world.disk.run_until_idle();
        return copy.report().is_done;
    };
    REQUIRE_FALSE(is_done());
    partition.fetched(2, 0);
    REQUIRE(is_done());
}

}  // namespace log_rewind_test
