// Which replica a consumer reads, and what followers serve (KIP-392).
#include <catch2/catch.hpp>

#include "lib/kafka/record.h"
#include "tests/support/lone_broker.h"

namespace read_replica_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::kLoneBrokerId;
using broker::testing::LoneBroker;
using kafka::ErrorCode;

namespace {

constexpr std::int16_t kByName = 12;
constexpr std::int32_t kOther = 2;
constexpr std::int32_t kThird = 3;
using Answer = kafka::FetchResponse::Topic::Partition;

Bytes one_record(std::int32_t epoch) {
    kafka::RecordBatchBuilder builder({.partition_leader_epoch = kafka::LeaderEpoch(epoch)});
    builder.add({.timestamp = 1000, .key = {}, .value = as_bytes("v"), .headers = {}});
    return builder.build();
}

kafka::FetchRequest request_at(std::int64_t offset, const std::string& rack = "") {
    kafka::FetchRequest request;
    request.replica_id = -1;
    request.max_bytes = 1 << 20;
    request.rack_id = rack;
    auto& topic = request.topics.emplace_back();
    topic.topic = "t";
    auto& partition = topic.partitions.emplace_back();
    partition.current_leader_epoch = -1;
    partition.last_fetched_epoch = -1;
    partition.fetch_offset = offset;
    partition.partition_max_bytes = 1 << 20;
    return request;
}

// Follows another broker: two records, of which one is committed.
struct Following : LoneBroker {
    Following() {
        CHECK(partition.apply({.leader = kOther,
                               .leader_epoch = 3,
                               .partition_epoch = 4,
                               .controller_epoch = 1,
                               .isr = {kOther, kLoneBrokerId},
                               .replicas = {kOther, kLoneBrokerId}}));
        for (std::int64_t offset : {0, 1}) {
            Bytes batch = one_record(3);
            batch[7] = static_cast<std::byte>(offset);
            CHECK(partition.append_fetched(batch, 1).ok());
        }
        disk.run_until_idle();
    }
    Answer fetch(const kafka::FetchRequest& request, std::int16_t version = kByName) {
        const auto answer = ask(request, version);
        REQUIRE(answer);
        return answer->topics.at(0).partitions.at(0);
    }

    replica::Partition& partition = **replicas->obtain({"t", kafka::PartitionId(0)}, {}, true);
};

// Leads for followers in other racks: broker 1 is in rack a, 2 in b, 3 in c.
struct Leading : LoneBroker {
    explicit Leading(std::vector<Property> settings) : LoneBroker(std::move(settings)) {
        lead("t", 1, {kLoneBrokerId, kOther, kThird});
        kafka::UpdateMetadataRequest brokers;
        for (std::int32_t id = kLoneBrokerId; id <= kThird; ++id) {
            auto& broker = brokers.live_brokers.emplace_back();
            broker.id = id;
            broker.rack = std::string(1, static_cast<char>('a' + id - kLoneBrokerId));
            broker.endpoints.push_back({.port = 9092, .host = "h", .listener = "PLAINTEXT"});
        }
        metadata.apply(brokers);
        CHECK(partition()
                  .append({.records = one_record(0)}, replica::Acks::leader, [](auto) {})
                  .ok());
        disk.run_until_idle();
        partition().fetched(kOther, 1);
        partition().fetched(kThird, 1);
    }
    replica::Partition& partition() { return *replicas->find("t", 0); }
    // Where a consumer in this rack is sent.
    std::int32_t sent_to(const std::string& rack, std::int64_t offset = 0) {
        const auto answer = ask(request_at(offset, rack), kByName);
        REQUIRE(answer);
        const Answer& partition = answer->topics.at(0).partitions.at(0);
        REQUIRE(partition.error_code == 0);
        REQUIRE(partition.high_watermark == 1);
        const bool has_records = partition.records.bytes.size() > 0;
        REQUIRE(has_records == (partition.preferred_read_replica < 0 && offset == 0));
        return partition.preferred_read_replica;
    }
};

std::vector<Property> by_rack() {
    return {
        {"replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector", 0}};
}

}  // namespace

TEST_CASE("a follower serves consumers what is committed, as far as it knows") {
    Following world;
    const std::int32_t consumer = GENERATE(-1, -2);  // -2: kafka-replica-verification.sh
    kafka::FetchRequest request = request_at(0);
    request.replica_id = consumer;
    const Answer answer = world.fetch(request);
    REQUIRE(answer.error_code == 0);
    REQUIRE(answer.high_watermark == 1);
    REQUIRE(answer.records.bytes.size() == one_record(3).size());
    // Records that are not committed here yet are waited for; those that are not here at all are the leader's matter.
    request.topics[0].partitions[0].fetch_offset = 2;
    REQUIRE(world.fetch(request).error_code == 0);
    REQUIRE(world.fetch(request).records.bytes.empty());
    request.topics[0].partitions[0].fetch_offset = 3;
    REQUIRE(world.fetch(request).error_code == kafka::to_wire(ErrorCode::offset_out_of_range));
    // One that is catching up sends the consumer to the leader.
    replica::Leadership behind = world.partition.leadership();
    behind.isr = {kOther};
    REQUIRE(world.partition.apply(behind));
    REQUIRE(world.fetch(request).error_code == kafka::to_wire(ErrorCode::not_leader_or_follower));
}

TEST_CASE("a follower serves neither old consumers, nor other brokers, nor other leader epochs") {
    Following world;
    const auto error_of = [&](const kafka::FetchRequest& request, std::int16_t version) {
        return kafka::error_from_wire(world.fetch(request, version).error_code);
    };
    REQUIRE(error_of(request_at(0), 10) == ErrorCode::not_leader_or_follower);
    kafka::FetchRequest broker = request_at(0);
    broker.replica_id = kThird;
    REQUIRE(error_of(broker, kByName) == ErrorCode::not_leader_or_follower);
    kafka::FetchRequest other = request_at(0);
    other.topics[0].partitions[0].current_leader_epoch = 2;
    REQUIRE(error_of(other, kByName) == ErrorCode::fenced_leader_epoch);
    other.topics[0].partitions[0].current_leader_epoch = 4;
    REQUIRE(error_of(other, kByName) == ErrorCode::unknown_leader_epoch);
    world.partition.stop();
    REQUIRE(error_of(request_at(0), kByName) == ErrorCode::not_leader_or_follower);
}

TEST_CASE("a consumer that waits at a follower hears when more is committed") {
    Following world;
    kafka::FetchRequest request = request_at(1);
    request.max_wait_ms = 10'000;
    request.min_bytes = 1;
    const auto fetch = world.begin(request, kByName);
    REQUIRE_FALSE(fetch->answer);
    REQUIRE(world.partition.append_fetched({}, 2).ok());
    world.loop.advance(0ms);
    const auto answer = LoneBroker::answer_of<kafka::FetchRequest>(*fetch);
    REQUIRE(answer);
    REQUIRE(answer->topics.at(0).partitions.at(0).high_watermark == 2);
    REQUIRE_FALSE(answer->topics[0].partitions[0].records.bytes.empty());
}

TEST_CASE("a debugging consumer is told where the log of a follower ends") {
    Following world;
    kafka::ListOffsetsRequest request;
    request.replica_id = -2;
    auto& topic = request.topics.emplace_back();
    topic.name = "t";
    auto& partition = topic.partitions.emplace_back();
    partition.current_leader_epoch = -1;
    partition.timestamp = -1;
    const auto told = world.ask(request, 7);
    REQUIRE(told->topics.at(0).partitions.at(0).error_code == 0);
    REQUIRE(told->topics[0].partitions[0].offset == 2);
    request.replica_id = -1;
    REQUIRE(world.ask(request, 7)->topics.at(0).partitions.at(0).error_code ==
            kafka::to_wire(ErrorCode::not_leader_or_follower));
}

TEST_CASE("with the selector by rack a consumer is sent to a replica in its rack") {
    Leading world(by_rack());
    REQUIRE(world.sent_to("b") == kOther);
    REQUIRE(world.sent_to("c") == kThird);
    for (const std::string rack : {"a", "d", ""}) {
        INFO(rack);
        REQUIRE(world.sent_to(rack) == -1);
    }
    // A follower that has deleted the record cannot serve it.
    world.partition().fetched(kOther, 1, 1);
    REQUIRE(world.sent_to("b") == -1);
    REQUIRE(world.sent_to("b", 1) == kOther);
}

TEST_CASE("without the selector consumers stay with the leader") {
    Leading world({});
    REQUIRE(world.sent_to("b") == -1);
}

}  // namespace read_replica_test
