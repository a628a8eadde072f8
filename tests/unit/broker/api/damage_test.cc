// What clients and coordinators get from a damaged log, and how its leader hands over.
#include <catch2/catch.hpp>

#include "broker/controller/log_comparison.h"
#include "broker/drivers/coordinator_logs.h"
#include "broker/replica/hand_over.h"
#include "lib/kafka/message_set.h"
#include "lib/kafka/record.h"
#include "tests/support/kafka_bytes.h"
#include "tests/support/log_reader.h"
#include "tests/support/lone_broker.h"

namespace damage_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::kLoneBrokerId;
using broker::testing::LoneBroker;
using kafka::ErrorCode;

namespace {

Bytes one_batch() {
    kafka::RecordBatchBuilder builder(kafka::BatchOptions{});
    builder.add({.timestamp = 1000, .key = as_bytes("key"), .value = as_bytes("value")});
    return builder.build();
}

// A partition with ten batches.
struct World : LoneBroker {
    explicit World(const std::vector<std::int32_t>& members = {kLoneBrokerId}) {
        lead("t", 1, members);
        for (int i = 0; i < 10; ++i) {
            REQUIRE(append() == ErrorCode::none);
        }
        loop.advance(2s);
    }

    replica::Partition& partition() { return *replicas->find("t", 0); }
    ErrorCode append() {
        const auto result =
            partition().append({.records = batch}, replica::Acks::leader, [](auto) {});
        disk.run_until_idle();
        return result.error;
    }
    // The last byte of a batch is 0, the number of its record's headers.
    void set_last_byte(std::size_t offset, std::byte value) {
        REQUIRE((*files.open("/logs/t-0/00000000000000000000.log", runtime::OpenMode::read_write))
                    ->write_at((offset + 1) * batch.size() - 1, Bytes{value}));
    }
    // Returns the error and the bytes of records.
    std::pair<ErrorCode, std::size_t> fetch(std::int64_t offset, std::int16_t version,
                                            std::int8_t isolation_level = 0) {
        kafka::FetchRequest request;
        request.replica_id = -1;
        request.isolation_level = isolation_level;
        request.max_bytes = 1 << 20;
        auto& topic = request.topics.emplace_back();
        topic.topic = "t";
        auto& asked = topic.partitions.emplace_back();
        asked.fetch_offset = offset;
        asked.partition_max_bytes = 1 << 20;
        const auto exchange = begin(request, version);
        const auto answer = answer_of<kafka::FetchRequest>(*exchange)->topics[0].partitions[0];
        return {kafka::error_from_wire(answer.error_code), answer.records.bytes.size()};
    }
    void replay(api::CoordinatorLogs& logs) {
        logs.replay(partition(), {.is_wanted = [] { return true; },
                                  .on_record =
                                      [this](const auto&, const kafka::Record& record) {
                                          replayed.push_back(record.offset);
                                          return Status();
                                      },
                                  .on_end = [this] { is_loaded = true; }});
        disk.run_until_idle();
    }

    const Bytes batch = one_batch();
    std::vector<std::int64_t> replayed;
    bool is_loaded = false;
};

}  // namespace

TEST_CASE("A fetch gets the batches before damage and then CORRUPT_MESSAGE", "[damage]") {
    World world;
    const auto version = static_cast<std::int16_t>(GENERATE(2, 4, 12));
    const std::size_t all = world.fetch(0, version).second;
    REQUIRE(all > 0);
    world.set_last_byte(4, std::byte{9});
    REQUIRE(world.fetch(0, version) == std::pair(ErrorCode::none, all / 10 * 4));
    REQUIRE(world.fetch(4, version) == std::pair(ErrorCode::corrupt_message, std::size_t{0}));
    REQUIRE(world.fetch(5, version) == std::pair(ErrorCode::none, all / 2));
    REQUIRE(world.append() == ErrorCode::none);
}

TEST_CASE("A replica in doubt serves read_committed only if there is no other one", "[damage]") {
    const bool is_alone = GENERATE(false, true);
    World world(is_alone ? std::vector{kLoneBrokerId} : std::vector{kLoneBrokerId, 2});
    const Bytes marker = kafka::end_transaction_batch(
        {kafka::ProducerId(9), kafka::ProducerEpoch(0), kafka::CoordinatorEpoch(0), true, 1000});
    log::PartitionLog& log = world.partition().log();
    for (int i = 0; i < 3; ++i) {
        REQUIRE(
            log.append_as_leader({marker, log.epochs().latest(), log::AppendOrigin::coordinator})
                .ok());
    }
    REQUIRE(log.parts().queue()->drain());
    REQUIRE((*world.files.open("/logs/t-0/00000000000000000000.log", runtime::OpenMode::read_write))
                ->write_at(10 * world.batch.size() + marker.size() - 1, as_bytes("!")));
    log.truncate_to(12, [](const Status& status) { REQUIRE(status); });
    world.disk.run_until_idle();
    log.set_high_watermark(12);
    if (!is_alone && GENERATE(false, true)) {
        replica::Leadership shrunk = world.partition().leadership();
        ++shrunk.partition_epoch;
        shrunk.isr = {kLoneBrokerId};
        REQUIRE(world.partition().apply(shrunk));
    }

    REQUIRE(log.is_in_doubt());
    REQUIRE(world.fetch(0, 12).first == ErrorCode::none);
    REQUIRE(world.fetch(0, 12, 1).first ==
            (is_alone ? ErrorCode::none : ErrorCode::not_leader_or_follower));
}

TEST_CASE("The loading of a coordinator's log waits at damage", "[damage]") {
    World world;
    world.set_last_byte(4, std::byte{9});
    api::CoordinatorLogs logs(world.loop, *world.replicas);
    world.replay(logs);
    world.loop.advance(5s);
    REQUIRE(world.replayed == std::vector<std::int64_t>{0, 1, 2, 3});
    REQUIRE_FALSE(world.is_loaded);
    REQUIRE(world.directory->online());

    world.set_last_byte(4, std::byte{0});
    world.loop.advance(2s);
    world.disk.run_until_idle();
    REQUIRE(world.replayed == std::vector<std::int64_t>{0, 1, 2, 3, 4, 5, 6, 7, 8, 9});
    REQUIRE(world.is_loaded);
}

TEST_CASE("The loading of a coordinator's log reads messages of the old formats", "[damage]") {
    World world;
    Bytes batch = one_batch();
    kafka::set_base_offset(batch, kafka::Offset(10));
    const Bytes old = *kafka::message_set_of_batches(batch, {.inflated_bytes_max = 1 << 20});
    REQUIRE(world.partition().log().append_as_follower(old, 0).ok());
    REQUIRE(world.append() == ErrorCode::none);
    api::CoordinatorLogs logs(world.loop, *world.replicas);
    world.replay(logs);
    REQUIRE(world.replayed.size() == 12);
    REQUIRE(world.is_loaded);
}

TEST_CASE("A leader hands over only when a follower has all its records", "[damage]") {
    World world({kLoneBrokerId, 2});
    int reports = 0;
    replica::HandOver hand_over(world.loop, *world.replicas, [&] { ++reports; });
    world.partition().fetched(2, 9);
    hand_over.begin(world.partition());
    world.loop.advance(1s);
    REQUIRE(world.append() == ErrorCode::not_leader_or_follower);
    REQUIRE_FALSE(world.partition().can_hand_over());
    REQUIRE(reports == 0);

    world.partition().fetched(2, 10);
    world.loop.advance(1s);
    REQUIRE(world.partition().can_hand_over());
    REQUIRE(reports == 1);

    // No other replica is elected, so the leader goes on and has itself brought back online.
    for (int i = 0; i < 20; ++i) {
        world.loop.advance(200ms);
    }
    REQUIRE_FALSE(world.partition().can_hand_over());
    REQUIRE(reports == 2);
    REQUIRE(world.append() == ErrorCode::none);
}

TEST_CASE("Before an election a replica with a damaged tail offers only its committed records",
          "[damage]") {
    World world({kLoneBrokerId, 2});
    world.partition().fetched(2, 6);
    const bool is_damaged = GENERATE(false, true);
    world.set_last_byte(4, std::byte(is_damaged ? 9 : 0));
    REQUIRE(world.fetch(4, 12).first ==
            (is_damaged ? ErrorCode::corrupt_message : ErrorCode::none));
    REQUIRE(world.partition().apply({.leader = -1,
                                     .leader_epoch = 5,
                                     .partition_epoch = 5,
                                     .isr = {kLoneBrokerId, 2},
                                     .replicas = {kLoneBrokerId, 2}}));
    kafka::OffsetForLeaderEpochRequest query;
    query.topics.push_back({"t", {{0, 5, controller::kUsableEndEpoch}}});
    REQUIRE(world.ask(query, 3)->topics.at(0).partitions.at(0).end_offset == (is_damaged ? 6 : 10));
}

}  // namespace damage_test
