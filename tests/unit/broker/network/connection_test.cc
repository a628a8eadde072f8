// A client of the broker at a real socket.
#include <sys/socket.h>

#include <catch2/catch.hpp>

#include "broker/network/connection.h"
#include "lib/kafka/record.h"
#include "lib/runtime/epoll/epoll_network.h"
#include "lib/runtime/epoll/socket.h"
#include "lib/runtime/threaded_network.h"
#include "tests/support/kafka_bytes.h"
#include "tests/support/lone_broker.h"
#include "tests/support/wire_network.h"
#include "tests/unit/lib/runtime/turns.h"

namespace millrace::broker::server::connection_test {
namespace {

Bytes compressed_batch() {
    kafka::BatchOptions options;
    options.codec = kafka::Codec::gzip;
    kafka::RecordBatchBuilder builder(options);
    builder.add({.timestamp = 1000, .key = {}, .value = as_bytes("v"), .headers = {}});
    return builder.build();
}

Bytes produce_without_acks(std::int32_t correlation_id) {
    constexpr std::int16_t kVersion = 8;
    const Bytes batch = compressed_batch();
    kafka::ProduceRequest request;
    request.acks = 0;
    auto& topic = request.topics.emplace_back();
    topic.name = "t";
    topic.partitions.emplace_back().records.bytes = batch;
    wire::Writer frame =
        kafka::begin_request({kafka::ApiKey::produce, kVersion, correlation_id, "c"});
    request.encode(frame, kVersion);
    kafka::finish_frame(frame);
    return frame.take();
}

}  // namespace

struct WiredClient {
    WiredClient() { broker.lead("t"); }

    testing::LoneBroker broker;
    TrafficCounters counters;
    bool has_ended = false;
    std::shared_ptr<millrace::testing::Wire> wire = std::make_shared<millrace::testing::Wire>();
    Connection connection{
        *broker.services,
        std::make_unique<millrace::testing::WireStream>(wire, broker.loop, "127.0.0.1"),
        {},
        counters,
        [this] { has_ended = true; }};

    void pass(Duration time) {
        broker.disk.run_until_idle();
        broker.loop.advance(time);
        broker.disk.run_until_idle();
    }
};

TEST_CASE_METHOD(WiredClient, "requests and responses that wait in a connection are measured") {
    kafka::FetchRequest fetch{.replica_id = -1, .max_wait_ms = 500, .min_bytes = 1};
    fetch.topics.push_back({.topic = "t", .partitions = {{.partition_max_bytes = 1000}}});
    const auto receive = [&](const auto& request, kafka::ApiKey key) {
        wire::Writer frame = kafka::begin_request({key, 2, 0, "c"});
        request.encode(frame, 2);
        kafka::finish_frame(frame);
        wire->receive(frame.take());
    };
    receive(fetch, kafka::ApiKey::fetch);
    const std::size_t under_way = ConnectionOptions{}.requests_max;
    for (std::size_t i = 0; i < under_way; ++i) {
        receive(kafka::ApiVersionsRequest{}, kafka::ApiKey::api_versions);
    }
    pass(0ms);
    REQUIRE(connection.queued_responses() == under_way - 1);
    REQUIRE(connection.has_queued_request());
    pass(500ms);
    REQUIRE(connection.queued_responses() == 0);
    REQUIRE_FALSE(connection.has_queued_request());
    const api::ApiStatistics& versions =
        broker.services->requests.by_key.at(kafka::ApiVersionsRequest::kApiKey);
    REQUIRE(versions.request_queue_time.sum_millis() == 500);
    REQUIRE(versions.response_queue_time.sum_millis() ==
            500.0 * static_cast<double>(under_way - 1));
}

TEST_CASE_METHOD(WiredClient, "KIP-1242: a connection that was meant for another cluster ends") {
    const bool is_meant = GENERATE(false, true);
    kafka::ApiVersionsRequest request;
    request.cluster_id = is_meant ? "lone" : "former";
    request.node_id = broker.services->broker_id;
    wire->receive(kafka::request_frame({kafka::ApiKey::api_versions, 5, 1, "c"}, request));
    pass(0ms);
    REQUIRE(counters.bytes_out > 0);
    pass(2s);
    REQUIRE(has_ended != is_meant);
}

TEST_CASE_METHOD(WiredClient, "KIP-219: a producer without acks is muted for its throttle time") {
    broker.services->quotas.set({.client = "c"}, {{"producer_byte_rate", "1"}});
    const Bytes frame = produce_without_acks(0);
    wire->receive(frame);
    wire->receive(frame);
    pass(std::chrono::seconds(frame.size() - kafka::kFrameLengthSize - 10) - 1ms);
    REQUIRE(broker.replicas->find("t", 0)->log().log_end_offset() == 1);
    pass(1ms);
    REQUIRE(broker.replicas->find("t", 0)->log().log_end_offset() == 2);
}

TEST_CASE_METHOD(WiredClient, "a client that does not read its responses counts as idle") {
    kafka::FetchRequest request{.max_wait_ms = 500, .min_bytes = 1};
    request.topics.push_back({.topic = "t", .partitions = {{.partition_max_bytes = 1000}}});
    wire->receive(kafka::request_frame({kafka::ApiKey::fetch, 4, 1, "c"}, request));
    wire->is_full = true;
    pass(0ms);
    REQUIRE_FALSE(connection.awaits_client());
    pass(500ms);
    REQUIRE(connection.queued_responses() == 1);
    REQUIRE(connection.awaits_client());
    wire->is_full = false;
    connection.on_writable();
    REQUIRE(connection.last_active() == broker.loop.now());
}

TEST_CASE_METHOD(WiredClient, "an order that waits is dropped when the controller closes") {
    broker.cluster.is_slow = true;
    kafka::LeaderAndIsrRequest order{.controller_epoch = 1};
    order.topic_states.push_back(
        {.topic_name = "u", .partition_states = {{.leader = 1, .isr = {1}, .replicas = {1}}}});
    wire->receive(kafka::request_frame({kafka::ApiKey::leader_and_isr, 4, 1, "c"}, order));
    const bool closes = GENERATE(false, true);
    if (closes) {
        connection.on_end_of_input();
    }
    broker.cluster.late.at(0)();
    REQUIRE((broker.replicas->find("u", 0) == nullptr) == closes);
}

TEST_CASE_METHOD(WiredClient, "a waiting fetch does not keep a half-closed connection for ever") {
    kafka::FetchRequest request;
    request.max_wait_ms = INT32_MAX;
    request.min_bytes = 1;
    request.topics.emplace_back().topic = "t";
    request.topics.back().partitions.emplace_back();
    wire->receive(kafka::request_frame({kafka::ApiKey::fetch, 4, 1, "c"}, request));
    connection.on_end_of_input();
    pass(29s);
    REQUIRE_FALSE(has_ended);
    pass(1s);
    REQUIRE(has_ended);
}

TEST_CASE_METHOD(WiredClient, "a follower's reports are read while its fetch waits") {
    broker.lead("replicated", 1, {testing::kLoneBrokerId, 2});
    const bool waits_for_disk = GENERATE(false, true);
    if (waits_for_disk) {
        const Bytes batch = compressed_batch();
        log::PartitionLog& log = broker.replicas->find("replicated", 0)->log();
        REQUIRE(log.append_as_leader({.records = batch}).ok());
        for (int second = 0; second < 120; ++second) {  // until the record is no longer fresh
            log.durability().flush_when_due();
            pass(1s);
        }
    }
    kafka::FetchRequest request{.replica_id = 2, .max_wait_ms = 500, .min_bytes = 1};
    request.topics.emplace_back().topic = "replicated";
    request.topics.back().partitions.emplace_back();
    for (std::int32_t i = 0; i < 100; ++i) {
        request.is_report = i > 0;
        wire->receive(kafka::request_frame({kafka::ApiKey::fetch, 12, i, "c"}, request));
    }
    REQUIRE(counters.requests == 100);
    REQUIRE(wire->sent.empty());
}

TEST_CASE("everything is taken that a producer without acks sent before it closed") {
    testing::LoneBroker broker;
    broker.lead("t");
    runtime::EpollLoop loop;
    runtime::EpollNetwork sockets(loop);
    const unsigned threads = GENERATE(0U, 2U);
    const auto network =
        runtime::make_threaded_network(loop, sockets, [threads] { return threads; }, 0);
    TrafficCounters counters;
    std::unique_ptr<Connection> connection;
    bool has_ended = false;
    const auto listener =
        *network->listen({"127.0.0.1", 0}, {}, [&](std::unique_ptr<runtime::Stream> stream) {
            connection = std::make_unique<Connection>(*broker.services, std::move(stream),
                                                      ConnectionOptions{}, counters,
                                                      [&] { has_ended = true; });
        });

    constexpr int kRequests = 5;
    Bytes sent;
    for (int i = 0; i < kRequests; ++i) {
        const Bytes frame = produce_without_acks(i);
        sent.insert(sent.end(), frame.begin(), frame.end());
    }
    const runtime::SocketAddress address = *runtime::numeric_address(listener->local());
    runtime::OwnedDescriptor client(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    REQUIRE(::connect(client.get(), address.get(), address.length) == 0);
    REQUIRE(::send(client.get(), sent.data(), sent.size(), 0) == static_cast<ssize_t>(sent.size()));
    client.reset();

    runtime::run_until(loop, [&] {
        broker.disk.run_until_idle();
        return has_ended;
    });
    REQUIRE(broker.replicas->find("t", 0)->log().log_end_offset() == kRequests);
}

}  // namespace millrace::broker::server::connection_test
