#include "lib/kafka/client/partition_fetcher.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "lib/kafka/message_set.h"
#include "tests/support/fake_brokers.h"

namespace partition_fetcher_test {

using namespace millrace;
using namespace millrace::kafka;
using millrace::testing::FakeBrokers;
using millrace::testing::ManualLoop;

namespace {

const runtime::Endpoint kBroker{"one", 9092};
const kafka::TopicPartition kPartition{"t", kafka::PartitionId(0)};

// Two records from the offset on, with their offsets as values.
Bytes batch_at(std::int64_t offset, kafka::Codec codec) {
    kafka::BatchOptions options;
    options.codec = codec;
    options.base_offset = kafka::Offset(offset);
    kafka::RecordBatchBuilder builder(options);
    for (const std::string& value : {std::to_string(offset), std::to_string(offset + 1)}) {
        kafka::Record record;
        record.timestamp = 1000;
        record.value = as_bytes(value);
        builder.add(record);
    }
    return builder.build();
}

Bytes messages_at(std::int64_t offset, std::int8_t magic, kafka::Codec codec) {
    const kafka::OldFormat format{.magic = magic, .inflated_bytes_max = 1 << 20};
    return kafka::message_set_of_batches(batch_at(offset, codec), format).value();
}

// A broker that leads the partition and gives all of its log to the first fetch, nothing to others.
struct World {
    ManualLoop loop;
    FakeBrokers brokers{loop};
    kafka::ClusterClient cluster{loop, brokers, {kBroker}, {}};
    Bytes log;
    std::vector<std::string> records;
    std::size_t records_max = SIZE_MAX;
    std::string failure;
    PartitionFetcher fetcher{
        loop,
        cluster,
        {},
        {.on_record =
             [this](const auto&, auto, const kafka::Record& record) {
                 if (records.size() == records_max) {
                     return false;
                 }
                 records.push_back(fmt::format("{}={}", record.offset, as_text(*record.value)));
                 return true;
             },
         .on_failure = [this](const Error& e) { failure = e.to_string(); }}};

    World() {
        brokers.on<kafka::MetadataRequest>([](const auto&, const auto&) {
            kafka::MetadataResponse response;
            response.brokers.push_back({1, kBroker.host, kBroker.port, std::nullopt});
            auto& topic = response.topics.emplace_back();
            topic.name = kPartition.topic;
            topic.partitions.emplace_back().leader_id = 1;
            return response;
        });
        brokers.on<kafka::FetchRequest>([this](const kafka::FetchRequest& request,
                                               const auto&) -> std::optional<kafka::FetchResponse> {
            if (request.topics.front().partitions.front().fetch_offset != 0) {
                return std::nullopt;
            }
            kafka::FetchResponse response;
            auto& topic = response.topics.emplace_back();
            topic.topic = kPartition.topic;
            topic.partitions.emplace_back().records.bytes = log;
            return response;
        });
    }

    void read(std::initializer_list<Bytes> parts) {
        for (const Bytes& part : parts) {
            log.insert(log.end(), part.begin(), part.end());
        }
        fetcher.add({{kPartition, 0}});
        loop.advance(1s);
    }
};

}  // namespace

TEST_CASE("a log is read whose message format was changed, and changed back") {
    World world;
    world.read({messages_at(0, 0, kafka::Codec::none), messages_at(2, 1, kafka::Codec::gzip),
                batch_at(4, kafka::Codec::none), messages_at(6, 1, kafka::Codec::none)});
    REQUIRE(world.failure.empty());
    REQUIRE(world.records ==
            std::vector<std::string>{"0=0", "1=1", "2=2", "3=3", "4=4", "5=5", "6=6", "7=7"});
    REQUIRE(world.fetcher.positions().at(kPartition) == 8);
}

TEST_CASE("what is cut short at the end of a fetch is left for the next one") {
    World world;
    Bytes cut = batch_at(2, kafka::Codec::none);
    cut.resize(cut.size() / 2);
    world.read({messages_at(0, 1, kafka::Codec::none), cut});
    REQUIRE(world.failure.empty());
    REQUIRE(world.fetcher.positions().at(kPartition) == 2);
}

TEST_CASE("records that were refused are shown again without another fetch") {
    World world;
    world.records_max = 1;
    world.read({batch_at(0, kafka::Codec::gzip), batch_at(2, kafka::Codec::none)});
    for (; world.records_max < 4; ++world.records_max) {
        world.fetcher.resume();
        world.loop.advance(1s);
        REQUIRE(world.fetcher.positions().at(kPartition) == std::ssize(world.records));
        REQUIRE(world.brokers.count(kafka::ApiKey::fetch) == 1);
    }
    world.fetcher.resume();
    world.loop.advance(1s);
    REQUIRE(world.records == std::vector<std::string>{"0=0", "1=1", "2=2", "3=3"});
    REQUIRE(world.brokers.count(kafka::ApiKey::fetch) == 2);
}

TEST_CASE("a fetcher stops at an end inside a batch") {
    World world;
    world.fetcher.stop_at({{kPartition, 3}}, 5s);
    world.read({batch_at(0, kafka::Codec::none), batch_at(2, kafka::Codec::none)});
    world.loop.advance(10s);
    REQUIRE(world.failure.empty());
    REQUIRE(world.records.size() == 3);
    REQUIRE(world.fetcher.positions().at(kPartition) == 3);
    REQUIRE(world.brokers.count(kafka::ApiKey::fetch) == 1);
}

TEST_CASE("an end that is not reached is a failure, unless the reader holds the records back") {
    World world;
    world.records_max = 1;
    world.fetcher.stop_at({{kPartition, 3}}, 5s);
    world.read({batch_at(0, kafka::Codec::none)});
    world.loop.advance(10s);
    REQUIRE(world.failure.empty());
    world.records_max = SIZE_MAX;
    world.fetcher.resume();
    world.loop.advance(10s);
    REQUIRE(world.failure.contains("t-0 was not read to its end"));
}

}  // namespace partition_fetcher_test
