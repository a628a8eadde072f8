// Consumers without a fetch session, whose idle partitions are answered from memory.
#include "broker/api/records/full_fetch.h"

#include <catch2/catch.hpp>

#include "lib/base/random.h"
#include "lib/kafka/record.h"
#include "tests/support/lone_broker.h"
#include "tests/support/no_acl_store.h"

namespace full_fetch_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::kLoneBrokerId;
using broker::testing::LoneBroker;
using kafka::ErrorCode;
using kafka::FetchRequest;

namespace {

constexpr std::int32_t kPartitions = api::FullFetch::kPartitionsMin;
constexpr std::int16_t kVersion = 11;

struct World : LoneBroker {
    World() {
        idle_partitions = std::make_shared<api::IdlePartitions>();
        request.min_bytes = 1;
        for (const char* name : {"a", "b"}) {
            lead(name, kPartitions);
            auto& topic = request.topics.emplace_back(name);
            for (std::int32_t i = 0; i < kPartitions; ++i) {
                topic.partitions.push_back({.partition = i, .partition_max_bytes = 1 << 20});
            }
        }
    }

    void append(const std::string& topic, std::int32_t partition, bool is_transactional = false) {
        kafka::BatchOptions options;
        if (is_transactional) {
            options = {.producer_id = kafka::ProducerId(7),
                       .producer_epoch = kafka::ProducerEpoch(0),
                       .base_sequence = 0,
                       .transactional = true};
        }
        kafka::RecordBatchBuilder builder(options);
        builder.add({.timestamp = 1000, .key = {}, .value = as_bytes("value"), .headers = {}});
        const Bytes batch = builder.build();
        REQUIRE(replicas->find(topic, partition)
                    ->append({.records = batch}, replica::Acks::leader, [](auto) {})
                    .ok());
        disk.run_until_idle();
    }

    // The answer for partition 3 of the topic "a".
    kafka::FetchResponse::Topic::Partition third() {
        x_answered = begin(request, kVersion);
        return answer_of<FetchRequest>(*x_answered).value().topics.at(0).partitions.at(3);
    }

    FetchRequest request;

 private:
    std::shared_ptr<broker::testing::KeptExchange> x_answered;
};

}  // namespace

TEST_CASE("an idle partition of a full fetch is read again only after a second") {
    World world;
    world.append("a", 3);
    world.request.topics[0].partitions[3].fetch_offset = 1;
    REQUIRE(world.third().log_start_offset == 0);
    // Nobody is told of this change.
    REQUIRE(world.replicas->find("a", 3)->log().advance_log_start_offset(1));
    world.loop.advance(1s);
    REQUIRE(world.third().log_start_offset == 0);
    world.loop.advance(1ms);
    REQUIRE(world.third().log_start_offset == 1);
}

TEST_CASE("a full fetch that waits is woken by each idle partition") {
    World world;
    REQUIRE(world.third().high_watermark == 0);
    world.request.max_wait_ms = 500;
    const auto waits = world.begin(world.request, kVersion);
    REQUIRE_FALSE(waits->answer);
    SECTION("with records") {
        world.append("b", 7);
        const auto answer = World::answer_of<FetchRequest>(*waits).value();
        REQUIRE(answer.topics.at(1).partitions.size() == kPartitions);
        REQUIRE_FALSE(answer.topics[1].partitions[7].records.bytes.empty());
    }
    SECTION("that is gone") {
        REQUIRE(world.replicas->stop({"b", kafka::PartitionId(7)}, true));
        world.disk.run_until_idle();
        const auto answer = World::answer_of<FetchRequest>(*waits).value();
        REQUIRE(answer.topics.at(1).partitions.at(7).error_code != 0);
    }
    SECTION("beside a second fetch of the connection") {
        const auto second = world.begin(world.request, kVersion);
        world.append("b", 7);
        REQUIRE(waits->answer);
        REQUIRE(second->answer == waits->answer);
    }
}

TEST_CASE("a full fetch is refused for idle partitions as soon as the right to read is gone") {
    World world;
    REQUIRE(world.third().error_code == 0);
    const acl::Authorizer denies_all({});
    broker::testing::NoAclStore store;
    api::Authorization authorization{denies_all, store};
    world.services->authorization = &authorization;
    REQUIRE(world.third().error_code == kafka::to_wire(ErrorCode::topic_authorization_failed));
}

TEST_CASE("all connections together keep only so many idle partitions") {
    World world;
    std::vector<std::shared_ptr<api::IdlePartitions>> connections;
    while (connections.size() * 2 * kPartitions <= api::IdlePartitions::kTotalMax) {
        world.idle_partitions = connections.emplace_back(std::make_shared<api::IdlePartitions>());
        REQUIRE(world.begin(world.request, kVersion)->answer);
    }
    REQUIRE(api::IdlePartitions::total() == api::IdlePartitions::kTotalMax);
    connections.erase(connections.begin() + 1, connections.end());
    world.idle_partitions = connections.front();
    REQUIRE(api::IdlePartitions::total() == std::size_t{2} * kPartitions);
    world.request.topics.pop_back();
    REQUIRE(world.third().error_code == 0);
    REQUIRE(api::IdlePartitions::total() == kPartitions);
}

TEST_CASE("what was idle for read_committed is read again for another isolation level") {
    World world;
    world.append("a", 3, true);
    world.request.isolation_level = 1;
    REQUIRE(world.third().records.bytes.empty());
    world.request.isolation_level = 0;
    REQUIRE_FALSE(world.third().records.bytes.empty());
}

TEST_CASE(
    "a full fetch gets the same response and counts the same with and without idle partitions") {
    World world;
    Random random(GENERATE(1U, 2U, 3U));
    const auto idle = world.idle_partitions;
    const auto counted = [&] {
        return world.replicas->statistics()
            .total[std::to_underlying(replica::TopicCounter::fetch_requests)];
    };
    for (std::int32_t step = 1; step <= 300; ++step) {
        auto& topic = world.request.topics[random.below(2)];
        auto& asked = topic.partitions[random.below(kPartitions)];
        replica::Partition& partition = *world.replicas->find(topic.topic, asked.partition);
        FetchRequest request = world.request;
        switch (random.below(8)) {
            case 0:
                world.append(topic.topic, asked.partition);
                break;
            case 1:
                asked.fetch_offset = random.between(0, partition.high_watermark() + 1);
                break;
            case 2:
                asked.fetch_offset = partition.high_watermark();
                asked.current_leader_epoch = partition.leadership().leader_epoch;
                break;
            case 3:
                REQUIRE(partition.delete_records_before(partition.high_watermark()));
                break;
            case 4:
                REQUIRE(partition.apply({.leader = kLoneBrokerId,
                                         .leader_epoch = step,
                                         .partition_epoch = step,
                                         .isr = {kLoneBrokerId},
                                         .replicas = {kLoneBrokerId}}));
                break;
            case 5:  // librdkafka begins each fetch with another partition
                std::ranges::rotate(topic.partitions, topic.partitions.begin() + 1);
                break;
            case 6:
                request.topics.push_back(
                    {.topic = topic.topic, .partitions = {asked, {.partition = 99}}});
                break;
            default:
                request.topics.erase(request.topics.begin());
        }
        const std::uint64_t before = counted();
        world.idle_partitions = nullptr;
        const auto expected = world.begin(request, kVersion)->answer;
        const std::uint64_t between = counted();
        world.idle_partitions = idle;
        REQUIRE(expected);
        REQUIRE(world.begin(request, kVersion)->answer == expected);
        REQUIRE(counted() - between == between - before);
    }
}

}  // namespace full_fetch_test
