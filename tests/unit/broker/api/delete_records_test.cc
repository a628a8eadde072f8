// When DeleteRecords is answered, and what ListOffsets version 0 finds.
#include <catch2/catch.hpp>

#include "lib/kafka/record.h"
#include "tests/support/log_reader.h"
#include "tests/support/lone_broker.h"

namespace delete_records_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::KeptExchange;
using broker::testing::kLoneBrokerId;
using broker::testing::LoneBroker;
using kafka::ErrorCode;

namespace {

constexpr std::int32_t kFollower = 2;
using Outcome = std::pair<ErrorCode, std::int64_t>;

// Partition t-0 with ten committed records. Its segments begin at 0, 4 and 8, a minute apart.
struct World : LoneBroker {
    World() {
        lead("t", 1, {kLoneBrokerId, kFollower});
        set_live({kLoneBrokerId, kFollower});
        for (int i = 0; i < 10; ++i) {
            if (i % 4 == 0) {
                loop.advance(60s);
                REQUIRE(broker::log::testing::roll(partition().log()));
            }
            append();
            partition().fetched(kFollower, i + 1);
        }
        REQUIRE(partition().high_watermark() == 10);
    }

    replica::Partition& partition() { return *replicas->find("t", 0); }

    void append() {
        kafka::RecordBatchBuilder builder(kafka::BatchOptions{});
        builder.add({.timestamp = 1000, .key = {}, .value = as_bytes("v"), .headers = {}});
        const Bytes records = builder.build();
        kafka::ProduceRequest request;
        request.acks = 1;
        request.topics.emplace_back().name = "t";
        request.topics[0].partitions.emplace_back().records.bytes = records;
        REQUIRE(ask(request, 8)->topics[0].partitions[0].error_code == 0);
    }

    void set_live(const std::vector<std::int32_t>& ids) {
        kafka::UpdateMetadataRequest known;
        known.controller_epoch = 1;
        for (const std::int32_t id : ids) {
            known.live_brokers.emplace_back().id = id;
        }
        metadata.apply(known);
    }

    std::shared_ptr<KeptExchange> delete_before(std::int64_t offset) {
        kafka::DeleteRecordsRequest request;
        request.timeout_ms = 5000;
        request.topics.emplace_back().name = "t";
        request.topics[0].partitions.emplace_back().offset = offset;
        return begin(request, 1);
    }

    // The error and the low watermark after some time, if the request is answered by then.
    std::optional<Outcome> outcome_after(Duration time, const KeptExchange& exchange) {
        loop.advance(time);
        const auto answer = answer_of<kafka::DeleteRecordsRequest>(exchange);
        if (!answer) {
            return std::nullopt;
        }
        const auto& result = answer->topics.at(0).partitions.at(0);
        return Outcome{kafka::error_from_wire(result.error_code), result.low_watermark};
    }

    std::vector<std::int64_t> offsets_before(std::int64_t timestamp, std::int32_t count,
                                             std::int32_t replica_id = -1) {
        kafka::ListOffsetsRequest request;
        request.replica_id = replica_id;
        request.topics.emplace_back().name = "t";
        auto& asked = request.topics[0].partitions.emplace_back();
        asked.timestamp = timestamp;
        asked.max_num_offsets = count;
        return ask(request, 0)->topics.at(0).partitions.at(0).old_style_offsets;
    }
};

}  // namespace

TEST_CASE("DeleteRecords waits for the followers (KIP-107)") {
    World world;
    const auto request = world.delete_before(6);
    REQUIRE(world.partition().log().log_start_offset() == 6);
    world.partition().fetched(kFollower, 10, 3);
    REQUIRE(!world.outcome_after(1s, *request));

    SECTION("until they have moved their log start offset") {
        world.partition().fetched(kFollower, 10, 6);
        REQUIRE(world.outcome_after(100ms, *request) == Outcome{ErrorCode::none, 6});
    }
    SECTION("or their broker is gone") {
        world.set_live({kLoneBrokerId});
        REQUIRE(world.outcome_after(100ms, *request) == Outcome{ErrorCode::none, 6});
    }
    SECTION("or the request times out") {
        REQUIRE(world.outcome_after(4s, *request) == Outcome{ErrorCode::request_timed_out, 3});
    }
    SECTION("or this broker no longer leads") {
        world.partition().stop();
        REQUIRE(world.outcome_after(100ms, *request) ==
                Outcome{ErrorCode::not_leader_or_follower, -1});
    }
    SECTION("or the client is gone") {
        request->gone();
        REQUIRE(request.use_count() == 1);
    }
}

TEST_CASE("DeleteRecords moves no start while a backup holds the positions") {
    World world;
    world.set_live({kLoneBrokerId});
    world.replicas->hold().begin();
    const auto request = world.delete_before(6);
    REQUIRE(!world.outcome_after(100ms, *request));
    REQUIRE(world.partition().log().log_start_offset() == 0);
    world.replicas->hold().release();
    REQUIRE(world.outcome_after(100ms, *request) == Outcome{ErrorCode::none, 6});
}

TEST_CASE("DeleteRecords at offset -1 waits for the high watermark of its arrival") {
    World world;
    const auto request = world.delete_before(-1);
    world.append();
    world.partition().fetched(kFollower, 11, 10);
    REQUIRE(world.outcome_after(100ms, *request) == Outcome{ErrorCode::none, 10});
}

TEST_CASE("ListOffsets version 0 lists the log end and the starts of segments") {
    using Offsets = std::vector<std::int64_t>;
    World world;
    const std::int64_t now = world.loop.wall_now().millis;
    REQUIRE(world.offsets_before(-1, 100) == Offsets{10, 8, 4, 0});
    REQUIRE(world.offsets_before(-1, 2) == Offsets{10, 8});
    REQUIRE(world.offsets_before(-1, -1).empty());
    REQUIRE(world.offsets_before(-2, 100) == Offsets{0});
    REQUIRE(world.offsets_before(now + 1000, 2) == Offsets{10, 8});
    REQUIRE(world.offsets_before(now - 1000, 100) == Offsets{4, 0});
    REQUIRE(world.offsets_before(1, 100).empty());

    world.append();
    REQUIRE(world.offsets_before(-1, 2) == Offsets{10, 8});
    REQUIRE(world.offsets_before(-1, 2, kFollower) == Offsets{11, 8});
    world.delete_before(2);
    REQUIRE(world.offsets_before(-2, 1) == Offsets{2});
}

}  // namespace delete_records_test
