// The order of one connection's Produce requests while some of them wait.
#include <catch2/catch.hpp>

#include "broker/api/records/produce_scan.h"
#include "broker/network/connection.h"
#include "lib/kafka/record.h"
#include "tests/support/kafka_bytes.h"
#include "tests/support/lone_broker.h"
#include "tests/support/wire_network.h"

namespace millrace::broker::server::produce_order_test {
namespace {

using kafka::Codec;

constexpr std::int16_t kVersion = 8;
constexpr std::size_t kLarge = 100'000;  // more than the loop inflates itself

Bytes batch_of(Codec codec, std::size_t value_bytes, kafka::BatchOptions options = {}) {
    options.codec = codec;
    kafka::RecordBatchBuilder builder(options);
    const std::string value(value_bytes, 'v');
    builder.add({.timestamp = 1000, .key = {}, .value = as_bytes(value), .headers = {}});
    return builder.build();
}

Bytes produce_frame(const Bytes& batch) {
    kafka::ProduceRequest request{.acks = 1, .timeout_ms = 30'000};
    auto& topic = request.topics.emplace_back();
    topic.name = "t";
    topic.partitions.emplace_back().records.bytes = batch;
    return kafka::request_frame({kafka::ApiKey::produce, kVersion, 0, "c"}, request);
}

struct Producer {
    explicit Producer(testing::LoneBroker& broker)
        : connection(
              std::in_place, *broker.services,
              std::make_unique<millrace::testing::WireStream>(wire, broker.loop, "127.0.0.1"),
              ConnectionOptions{}, counters, [] {}) {}

    void send(Codec codec, std::size_t value_bytes) const {
        wire->receive(produce_frame(batch_of(codec, value_bytes)));
    }
    // The offset, or the negated error code, in each response so far.
    std::vector<std::int64_t> results() const {
        std::vector<std::int64_t> found;
        for (wire::Reader frames(wire->sent); !frames.at_end();) {
            const BytesView frame = frames.bytes(static_cast<std::size_t>(frames.int32()));
            auto body = kafka::parse_response_frame(frame, kafka::ApiKey::produce, kVersion)->body;
            const auto result =
                kafka::ProduceResponse::decode(body, kVersion)->topics[0].partitions[0];
            found.push_back(result.error_code == 0 ? result.base_offset : -result.error_code);
        }
        return found;
    }

    TrafficCounters counters;
    std::shared_ptr<millrace::testing::Wire> wire = std::make_shared<millrace::testing::Wire>();
    std::optional<Connection> connection;
};

struct Broker : testing::LoneBroker {
    Broker() { lead("t"); }
    log::PartitionLog& log() { return replicas->find("t", 0)->log(); }
};

using Results = std::vector<std::int64_t>;

TEST_CASE("a small compressed batch is appended without a worker thread") {
    Broker broker;
    Producer producer(broker);
    producer.send(GENERATE(Codec::gzip, Codec::snappy, Codec::lz4, Codec::zstd), 100);
    REQUIRE(broker.log().log_end_offset() == 1);
}

TEST_CASE("requests behind one that is being inflated are read, and keep their order") {
    Broker broker;
    Producer producer(broker);
    producer.send(Codec::lz4, kLarge);
    producer.send(Codec::none, 10);
    producer.send(Codec::zstd, kLarge);
    producer.send(Codec::lz4, 10);
    REQUIRE(producer.wire->unread.empty());
    REQUIRE_FALSE(producer.wire->paused);

    Producer other(broker);
    other.send(Codec::none, 10);
    REQUIRE(broker.log().log_end_offset() == 1);
    broker.disk.run_until_idle();
    REQUIRE(producer.results() == Results{1, 2, 3, 4});
}

TEST_CASE("a batch that waits does not make its connection forget the refusal of a later one") {
    Broker broker;
    Producer producer(broker);
    const auto send = [&](std::int32_t sequence) {
        producer.wire->receive(produce_frame(batch_of(Codec::lz4, kLarge,
                                                      {.producer_id = kafka::ProducerId(7),
                                                       .producer_epoch = kafka::ProducerEpoch(0),
                                                       .base_sequence = sequence})));
    };
    replica::Partition& partition = *broker.replicas->find("t", 0);
    const replica::Leadership leadership = partition.leadership();
    send(0);
    partition.stop();
    send(1);
    REQUIRE(partition.apply(leadership));
    send(2);
    broker.disk.run_until_idle();
    const std::int64_t refused = -kafka::to_wire(kafka::ErrorCode::not_leader_or_follower);
    REQUIRE(producer.results() == Results{0, refused, refused});
}

TEST_CASE("a connection is not read while too many of its bytes wait to be appended") {
    Broker broker;
    Producer producer(broker);
    producer.send(Codec::lz4, kLarge);
    for (int i = 0; i < 4; ++i) {
        producer.send(Codec::none, kLarge);
    }
    REQUIRE(producer.wire->paused);
    REQUIRE_FALSE(producer.wire->unread.empty());
    broker.disk.run_until_idle();
    REQUIRE(producer.results() == Results{0, 1, 2, 3, 4});
}

TEST_CASE("another kind of request waits until earlier records are appended") {
    Broker broker;
    Producer producer(broker);
    producer.send(Codec::lz4, kLarge);
    producer.wire->receive(kafka::request_frame({kafka::ApiKey::api_versions, 0, 1, "c"},
                                                kafka::ApiVersionsRequest{}));
    REQUIRE(producer.counters.requests == 1);
    broker.disk.run_until_idle();
    REQUIRE(producer.counters.requests == 2);
}

TEST_CASE("waiting requests are appended although their connection has gone") {
    Broker broker;
    Producer producer(broker);
    producer.send(Codec::lz4, kLarge);
    producer.send(Codec::none, 10);
    producer.connection.reset();
    broker.disk.run_until_idle();
    REQUIRE(broker.log().log_end_offset() == 2);
}

TEST_CASE("a producer is not read while its log directory has no room") {
    Broker broker;
    broker.disk.hold(broker.log().threads().writes);
    broker.disk.hold(broker.log().threads().syncs);
    Producer filler(broker);
    while (!broker.log().gate().is_backlogged()) {
        filler.send(Codec::none, 1'000'000);
        REQUIRE(filler.wire->unread.empty());
    }
    const std::int64_t end = broker.log().log_end_offset();
    Producer producer(broker);
    producer.send(Codec::none, 10);
    producer.send(Codec::none, 10);
    broker.disk.run_until_idle();
    REQUIRE(producer.wire->paused);
    REQUIRE(broker.log().log_end_offset() == end);

    Results expected{end, end + 1};
    SECTION("until the disk catches up") {
        broker.loop.advance(29s);
    }
    SECTION("and no later batch overtakes one that has waited too long") {
        broker.loop.advance(30s);
        REQUIRE(producer.connection->is_closing());
        expected.clear();
    }
    broker.disk.release(broker.log().threads().writes);
    broker.disk.release(broker.log().threads().syncs);
    broker.disk.run_until_idle();
    REQUIRE(producer.results() == expected);
    REQUIRE(broker.log().log_end_offset() == end + std::ssize(expected));
}

TEST_CASE("a network thread vouches only for flawless batches that inflate in proportion") {
    const auto scanned = [](const Bytes& batch) {
        const Bytes frame = produce_frame(batch);
        const auto note =
            api::scan_produce_frame(BytesView(frame).subspan(kafka::kFrameLengthSize));
        const auto& scan = dynamic_cast<const api::ProduceScan&>(*note);
        REQUIRE(scan.find(batch) == nullptr);  // equal bytes elsewhere do not count
        return scan.find(BytesView(frame).last(batch.size())) != nullptr;
    };
    REQUIRE(scanned(batch_of(Codec::none, kLarge)));
    REQUIRE(scanned(batch_of(Codec::lz4, 100)));
    REQUIRE_FALSE(scanned(batch_of(Codec::zstd, kLarge)));
    Bytes damaged = batch_of(Codec::none, 100);
    damaged[damaged.size() - 10] ^= std::byte{1};
    REQUIRE_FALSE(scanned(damaged));
}

}  // namespace
}  // namespace millrace::broker::server::produce_order_test
