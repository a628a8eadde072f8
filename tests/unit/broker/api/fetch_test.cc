// Fetches that wait for records.
#include <catch2/catch.hpp>

#include "lib/kafka/record.h"
#include "tests/support/log_reader.h"
#include "tests/support/lone_broker.h"

namespace fetch_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::kLoneBrokerId;
using broker::testing::LoneBroker;

namespace {

constexpr std::int32_t kPartitions = 30;

struct World : LoneBroker {
    explicit World(const std::vector<std::int32_t>& members = {kLoneBrokerId}) {
        lead("t", kPartitions, members);
    }

    void append(std::int32_t partition, std::size_t value_bytes, int records = 1) {
        kafka::RecordBatchBuilder builder(kafka::BatchOptions{});
        const std::string value(value_bytes, 'v');
        for (int i = 0; i < records; ++i) {
            builder.add({.timestamp = 1000, .key = {}, .value = as_bytes(value), .headers = {}});
        }
        const Bytes batch = builder.build();
        REQUIRE(replicas->find("t", partition)
                    ->append({.records = batch}, replica::Acks::leader, [](auto) {})
                    .ok());
        disk.run_until_idle();
    }

    // From the first record of so many partitions.
    static kafka::FetchRequest request_for(std::int32_t partitions, std::int32_t min_bytes) {
        kafka::FetchRequest request;
        request.max_wait_ms = 1'000;
        request.min_bytes = min_bytes;
        request.max_bytes = 1 << 20;
        request.replica_id = -1;
        auto& topic = request.topics.emplace_back();
        topic.topic = "t";
        for (std::int32_t i = 0; i < partitions; ++i) {
            auto& partition = topic.partitions.emplace_back();
            partition.partition = i;
            partition.partition_max_bytes = 1 << 20;
        }
        return request;
    }

    // At the end of the empty partition, for as long as the protocol can say.
    std::shared_ptr<broker::testing::KeptExchange> wait_for_records(std::int32_t millis) {
        kafka::FetchRequest request = request_for(1, 1);
        request.max_wait_ms = millis;
        return begin(request, 4);
    }
};

}  // namespace

TEST_CASE("a fetch of nothing is answered when its time is over") {
    World world;
    const auto fetch = world.wait_for_records(1'000);
    REQUIRE_FALSE(fetch->answer);
    world.loop.advance(999ms);
    REQUIRE_FALSE(fetch->answer);
    world.loop.advance(1ms);
    REQUIRE(fetch->answer);
}

TEST_CASE("a follower that runs ahead acknowledges only what it has stored") {
    World world({kLoneBrokerId, 2});
    for (int i = 0; i < 3; ++i) {
        world.append(0, 100);
    }
    kafka::FetchRequest request = World::request_for(1, 0);
    request.replica_id = 2;
    auto& asked = request.topics[0].partitions[0];
    asked.partition_max_bytes = 1;
    REQUIRE(world.ask(request, 12)->takes_reports);
    REQUIRE_FALSE(world.ask(request, 11)->takes_reports);
    asked.fetch_offset = 2;
    asked.stored_offset = 1;
    const auto response = world.ask(request, 12);
    REQUIRE(response->topics.at(0).partitions.at(0).high_watermark == 1);

    request.is_report = true;
    asked.stored_offset = 2;
    asked.fetch_offset = 3;
    asked.current_leader_epoch = GENERATE(0, 1);
    REQUIRE_FALSE(world.ask(request, 12));
    REQUIRE(world.replicas->find("t", 0)->high_watermark() ==
            (asked.current_leader_epoch == 0 ? 2 : 1));
}

TEST_CASE("a fetch whose client has gone waits no longer") {
    World world;
    const auto fetch = world.wait_for_records(std::numeric_limits<std::int32_t>::max());
    REQUIRE(fetch->gone);
    // The exchange is held by the test and by the fetch alone.
    REQUIRE(fetch.use_count() == 2);
    std::exchange(fetch->gone, nullptr)();
    REQUIRE(fetch.use_count() == 1);
    world.loop.advance(std::chrono::hours(24 * 30));
    REQUIRE_FALSE(fetch->answer);
}

TEST_CASE("a fetch waits until so many bytes are there, over all its partitions") {
    World world;
    const auto fetch = world.begin(World::request_for(3, 1'000), 11);
    world.append(2, 300);
    world.append(0, 300);
    world.append(2, 100);
    REQUIRE_FALSE(fetch->answer);
    world.append(2, 300);
    REQUIRE(fetch->answer);
}

TEST_CASE("a fetch that begins in an old segment is not held until fetch.min.bytes are there") {
    World world;
    world.append(0, 10);
    REQUIRE(broker::log::testing::roll(world.replicas->find("t", 0)->log()));
    world.append(0, 10);
    REQUIRE(world.begin(World::request_for(1, 1'000'000), 11)->answer);
}

TEST_CASE("a full response does not wait for fetch.min.bytes") {
    World world;
    world.append(0, 1000);
    kafka::FetchRequest request = World::request_for(1, 1'000'000);
    request.max_bytes = 500;
    REQUIRE(world.begin(request, 11)->answer);
}

TEST_CASE("a partition that is named many times is answered once") {
    World world;
    auto request = World::request_for(2, 0);
    request.topics.push_back(request.topics[0]);
    request.topics[0].partitions.resize(1000, request.topics[0].partitions[0]);
    const auto answer = world.ask(request, 11);
    REQUIRE(answer->topics.at(0).partitions.size() == 2);
    REQUIRE(answer->topics.at(1).partitions.empty());
}

TEST_CASE("every version keeps to the limit of the whole answer") {
    World world;
    for (std::int32_t i = 0; i < kPartitions; ++i) {
        world.append(i, 400'000);
    }
    auto request = World::request_for(kPartitions, 1);
    request.max_bytes = 1'000'000;
    // Before version 3 a client cannot name one: there is that of the broker for records it converts.
    const std::map<std::int16_t, std::size_t> most{
        {0, 8 << 20}, {2, 8 << 20}, {3, 1'000'000}, {11, 1'000'000}};
    for (const auto& [version, limit] : most) {
        INFO(version);
        const auto fetch = world.begin(request, version);
        REQUIRE(fetch->answer);
        REQUIRE(fetch->answer->size() > 400'000);
        REQUIRE(fetch->answer->size() < limit + 410'000);
    }
}

TEST_CASE("what small records grow to for old clients is bounded") {
    constexpr std::int32_t kAsked = 8;
    constexpr int kRecords = 100'000;  // some 10 bytes each, and 26 to 34 in a message of their own
    constexpr std::size_t kMost = 8 << 20;
    World world;
    auto request = World::request_for(kAsked, 1);
    request.max_bytes = 1 << 30;
    for (auto& partition : request.topics[0].partitions) {
        partition.partition_max_bytes = 1 << 30;
        world.append(partition.partition, 0, kRecords);
    }
    for (const std::int16_t version : std::vector<std::int16_t>{0, 2, 3}) {
        INFO(version);
        const auto fetch = world.begin(request, version);
        REQUIRE(fetch->answer);
        REQUIRE(fetch->answer->size() > kMost);
        REQUIRE(fetch->answer->size() < kMost + 35 * kRecords);
    }
}

// Compaction leaves such batches at the end of a segment.
TEST_CASE("old clients get past batches that hold nothing from their offset on") {
    const auto codec = GENERATE(kafka::Codec::none, kafka::Codec::gzip);
    const bool is_empty = GENERATE(false, true);
    kafka::BatchOptions options;
    options.codec = is_empty ? kafka::Codec::none : codec;
    options.last_offset = kafka::Offset(9);
    kafka::RecordBatchBuilder builder(options);
    if (!is_empty) {
        builder.add({.timestamp = 1000, .key = {}, .value = as_bytes("v"), .headers = {}});
    }
    World world;
    log::PartitionLog& log = world.replicas->find("t", 0)->log();
    REQUIRE(log.append_as_follower(builder.build(), 0).ok());
    REQUIRE(broker::log::testing::roll(log));
    world.append(0, 10);
    auto request = World::request_for(1, 1);
    request.topics[0].partitions[0].fetch_offset = 5;
    for (const std::int16_t version : std::vector<std::int16_t>{0, 2, 3}) {
        INFO(version);
        const auto fetch = world.begin(request, version);
        const auto answer = World::answer_of<kafka::FetchRequest>(*fetch);
        REQUIRE(answer);
        const auto first = kafka::peek_batch(answer->topics.at(0).partitions.at(0).records.bytes);
        REQUIRE(first);
        REQUIRE(first->base_offset == 10);
    }
}

TEST_CASE("consumers get the records behind segments that compaction has emptied") {
    World world;
    log::PartitionLog& log = world.replicas->find("t", 0)->log();
    for (const std::int64_t base : {0, 10, 20}) {
        kafka::BatchOptions options;
        options.base_offset = kafka::Offset(base);
        options.last_offset = kafka::Offset(base + 9);
        REQUIRE(log.append_as_follower(kafka::RecordBatchBuilder(options).build(), 0).ok());
        REQUIRE(broker::log::testing::roll(log));
    }
    world.append(0, 10);
    const auto fetch = world.begin(World::request_for(1, 1), 11);
    const auto answer = World::answer_of<kafka::FetchRequest>(*fetch);
    REQUIRE(answer);
    const auto first = kafka::peek_batch(answer->topics.at(0).partitions.at(0).records.bytes);
    REQUIRE(first);
    REQUIRE(first->base_offset == 30);
}

TEST_CASE("in a session a fetch names what is new, and waits for all of its partitions") {
    World world;
    kafka::FetchRequest request = World::request_for(3, 1);
    request.session_epoch = 0;
    request.max_wait_ms = 0;
    const auto first = world.ask(request, 11);
    REQUIRE(first->topics.at(0).partitions.size() == 3);
    REQUIRE(first->session_id > 0);
    kafka::FetchRequest next = World::request_for(0, 1);
    next.topics.clear();
    next.session_id = first->session_id;
    next.session_epoch = 1;
    const auto waits = world.begin(next, 11);
    REQUIRE_FALSE(waits->answer);
    world.append(1, 10);
    const auto answer = World::answer_of<kafka::FetchRequest>(*waits);
    REQUIRE(answer->topics.size() == 1);
    REQUIRE(answer->topics[0].topic == "t");
    REQUIRE(answer->topics[0].partitions.size() == 1);
    REQUIRE(answer->topics[0].partitions[0].partition_index == 1);
    REQUIRE_FALSE(answer->topics[0].partitions[0].records.bytes.empty());
    // The same request once more does not continue the session.
    REQUIRE(world.ask(next, 11)->error_code ==
            kafka::to_wire(kafka::ErrorCode::invalid_fetch_session_epoch));
}

TEST_CASE("a fetch in a session reads no idle partition, and is woken by each") {
    const std::int32_t follower = GENERATE(-1, 2);
    World world(follower < 0 ? std::vector{kLoneBrokerId} : std::vector{kLoneBrokerId, follower});
    kafka::FetchRequest request = World::request_for(kPartitions, 1'000);
    request.replica_id = follower;
    request.session_epoch = 0;
    request.max_wait_ms = 0;
    request.session_id = world.ask(request, 11)->session_id;
    request.topics.clear();
    request.session_epoch = 1;
    REQUIRE(world.ask(request, 11)->topics.empty());
    const auto reads = [&] {
        return world.replicas->statistics()
            .total[std::to_underlying(replica::TopicCounter::fetch_requests)];
    };
    const std::uint64_t before = reads();
    request.session_epoch = 2;
    request.max_wait_ms = 1'000;
    const auto waits = world.begin(request, 11);
    world.append(7, 400);
    world.append(3, 400);
    REQUIRE_FALSE(waits->answer);
    SECTION("with records") {
        world.append(7, 400);
        const auto answer = World::answer_of<kafka::FetchRequest>(*waits);
        REQUIRE(answer->topics.at(0).partitions.size() == 2);
        REQUIRE(answer->topics[0].partitions[0].partition_index == 7);
        REQUIRE(reads() - before == 2);
    }
    SECTION("that is gone") {
        REQUIRE(world.replicas->stop({"t", kafka::PartitionId(9)}, true));
        world.disk.run_until_idle();
        const auto answer = World::answer_of<kafka::FetchRequest>(*waits);
        REQUIRE(answer->topics.at(0).partitions.back().partition_index == 9);
        REQUIRE(answer->topics[0].partitions.back().error_code != 0);
    }
}

TEST_CASE("a segment that cannot be read is damage, and an offline log is a storage error") {
    World world;
    world.append(0, 10);
    world.append(0, 10);
    world.files.crash();  // open files fail from now on
    const auto version = GENERATE(as<std::int16_t>(), 2, 5, 6, 11);
    const auto damaged = world.ask(World::request_for(1, 1), version);
    REQUIRE(kafka::error_from_wire(damaged->topics.at(0).partitions.at(0).error_code) ==
            kafka::ErrorCode::corrupt_message);
    auto& log = world.replicas->find("t", 0)->log();
    REQUIRE_FALSE(log.failed());
    log.take_offline({Errc::io_error, "a write has failed"});
    for (int i = 0; i < 2; ++i) {
        const auto answer = world.ask(World::request_for(1, 1), version);
        REQUIRE(kafka::error_from_wire(answer->topics.at(0).partitions.at(0).error_code) ==
                (version < 6 ? kafka::ErrorCode::not_leader_or_follower
                             : kafka::ErrorCode::kafka_storage_error));
    }
    REQUIRE_FALSE(world.directory->online());
}

}  // namespace fetch_test
