// What a broker's metrics say after requests whose effect is known.
#include <catch2/catch.hpp>

#include "broker/admin/group_lag.h"
#include "broker/admin/service_metrics.h"
#include "lib/kafka/record.h"
#include "tests/support/fake_brokers.h"
#include "tests/support/lone_broker.h"

namespace metrics_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::kLoneBrokerId;

namespace {

constexpr double kAbsent = -1;

// Of the first series whose name and labels end so.
double value_in(const std::string& page, const std::string& series) {
    std::istringstream lines(page);
    for (std::string line; std::getline(lines, line);) {
        const std::size_t blank = line.rfind(' ');
        if (!line.starts_with('#') && line.substr(0, blank).ends_with(series)) {
            return std::stod(line.substr(blank));
        }
    }
    return kAbsent;
}

struct Measured : broker::testing::LoneBroker {
    using LoneBroker::LoneBroker;

    double value(const std::string& series) {
        runtime::MetricText out;
        server::write_service_metrics(*services, out)(out);
        return value_in(out.text(), series);
    }
    // Two records with acks=all; returns their bytes.
    double produce(const std::string& topic, std::int32_t partition = 0) {
        kafka::RecordBatchBuilder builder(kafka::BatchOptions{});
        builder.add({.timestamp = 1, .value = as_bytes("a")});
        builder.add({.timestamp = 1, .value = as_bytes("b")});
        const Bytes batch = builder.build();
        kafka::ProduceRequest request{.acks = -1, .timeout_ms = 60'000};
        request.topics.push_back({.name = topic, .partitions = {{.index = partition}}});
        request.topics[0].partitions[0].records.bytes = batch;
        begin(request, 8);
        return static_cast<double>(batch.size());
    }
    void fetch(std::int32_t replica, std::int64_t offset) {
        kafka::FetchRequest request{.replica_id = replica, .max_wait_ms = 500, .min_bytes = 1};
        request.topics.push_back(
            {.topic = "t", .partitions = {{.fetch_offset = offset, .partition_max_bytes = 1000}}});
        begin(request, 11);
    }
};

// Groups that have committed offset 3 of t-0, whose leader has the high watermark 10.
struct Lagging : Measured {
    explicit Lagging(const std::vector<std::string>& ids) {
        lead("t");
        group::Coordinator& core = groups->core();
        core.set_offsets_topic_partitions(1);
        core.begin_load(0, 0);
        for (const std::string& id : ids) {
            const Bytes key = group::encode_offset_key({id, {"t", kafka::PartitionId(0)}});
            const Bytes offset = group::encode_offset_value({.offset = 3});
            REQUIRE(core.replay(0, {.key = key, .value = offset}));
        }
        core.finish_load(0, groups->moment());
        answer.emplace().topics.push_back({.name = "t", .partitions = {{.offset = 10}}});
        leader.on<kafka::ListOffsetsRequest>([this](const auto&, const auto&) { return answer; });
    }
    std::string scrape() {
        runtime::MetricText out;
        lag.collect(*services, [&] { lag.write(out); });
        for (int i = 0; i < 50; ++i) {
            loop.advance(100ms);
        }
        return out.text();
    }

    std::optional<kafka::ListOffsetsResponse> answer;
    millrace::testing::FakeBrokers leader{loop};
    kafka::ClientOptions client;
    server::GroupLag lag{loop, leader, [](std::int32_t) { return runtime::Endpoint{"leader", 1}; },
                         client};
};

}  // namespace

TEST_CASE("a topic's counters go with its last partition, and the totals stay") {
    Measured broker;
    broker.lead("t", 2);
    const double bytes = broker.produce("t", 0) + broker.produce("t", 1);
    REQUIRE(broker.replicas->stop({"t", kafka::PartitionId(0)}, true));
    REQUIRE(broker.value(R"(_bytesin_total{topic="t"})") == bytes);
    REQUIRE(broker.value(R"(_messagesin_total{topic="t"})") == 4);
    REQUIRE(broker.replicas->stop({"t", kafka::PartitionId(1)}, true));
    REQUIRE(broker.value(R"(_bytesin_total{topic="t"})") == kAbsent);
    REQUIRE(broker.value("_bytesin_total") == bytes);
}

TEST_CASE("refused records are errors, and an unknown topic makes no series") {
    Measured broker({{"message.max.bytes", "20", 0}});
    broker.lead("t");
    const double bytes = broker.produce("t");
    broker.produce("other");
    REQUIRE(broker.value(R"(_bytesrejected_total{topic="t"})") == bytes);
    REQUIRE(broker.value("_bytesin_total") == 0);
    REQUIRE(broker.value(R"({topic="other"})") == kAbsent);
    REQUIRE(broker.value(R"({request="Produce",version="8"})") == 2);
    REQUIRE(broker.value(R"({request="Produce",error="MESSAGE_TOO_LARGE"})") == 1);
    REQUIRE(broker.value(R"({request="Produce",error="UNKNOWN_TOPIC_OR_PARTITION"})") == 1);
}

TEST_CASE(
    "fetches that waited count once, followers apart; Produce is timed until it is answered") {
    Measured broker;
    broker.lead("t", 1, {kLoneBrokerId, 2});
    broker.fetch(-1, 0);
    broker.fetch(2, 0);
    const double bytes = broker.produce("t");
    REQUIRE(broker.value("_replicationbytesout_total") == bytes);
    REQUIRE(broker.value("_bytesout_total") == 0);
    broker.loop.advance(40ms);
    broker.fetch(2, 2);
    REQUIRE(broker.value(R"(_bytesout_total{topic="t"})") == bytes);
    REQUIRE(broker.value(R"(_totaltimems_sum{request="Produce"})") == 40);
    REQUIRE(broker.value(R"(_remotetimems_sum{request="Produce"})") == 40);
    // Of the two fetches in one turn only the first was timed.
    REQUIRE(broker.value(R"(_localtimems_count{request="Fetch"})") == 2);
    REQUIRE(broker.value(R"(_totaltimems_count{request="FetchConsumer"})") == 1);
    REQUIRE(broker.value(R"(_throttletimems_count{request="FetchConsumer"})") == 1);
    const auto waiting = [&] {
        return broker.value(R"(_purgatorysize{delayedOperation="Fetch"})");
    };
    const auto before = waiting();
    broker.loop.advance(1s);
    REQUIRE(broker.value(R"(_totaltimems_count{request="FetchFollower"})") == 2);
    REQUIRE(waiting() == before - 1);
}

TEST_CASE("quantiles are within an eighth, and of the last two minutes") {
    for (Duration took = 1us; took < 3600s; took = took / 1us * 11 / 10 * 1us + 1us) {
        runtime::RecentLatency one;
        one.add(took, {});
        REQUIRE(one.quantile(0.5, {}) <= took);
        REQUIRE(one.quantile(0.5, {}) >= took * 7 / 8);
    }
    runtime::RecentLatency latency;
    latency.add(Duration::max(), {59s});
    for (int i = 0; i < 99; ++i) {
        latency.add(10us, {61s});
    }
    REQUIRE(latency.quantile(0.98, {61s}) == 10us);
    REQUIRE(latency.quantile(0.999, {61s}) > 3600s);
    latency.add(10us, {120s});
    REQUIRE(latency.quantile(0.999, {120s}) == 10us);
    REQUIRE(latency.quantile(0.999, {240s}) == 0us);
    REQUIRE(latency.count() == 101);
}

TEST_CASE("lag is absent, not stale, while a leader does not tell its high watermark") {
    Lagging world({"g"});
    const std::string labels = R"({consumergroup="g",topic="t",partition="0"})";
    const auto good = world.answer;
    REQUIRE(value_in(world.scrape(), "_lag" + labels) == 7);
    SECTION("silence") {
        world.answer.reset();
    }
    SECTION("an error") {
        world.answer->topics[0].partitions[0].error_code =
            to_wire(kafka::ErrorCode::offset_not_available);
    }
    const std::string page = world.scrape();
    REQUIRE(value_in(page, "_current_offset" + labels) == 3);
    REQUIRE(value_in(page, "_lag" + labels) == kAbsent);
    world.answer = good;
    REQUIRE(value_in(world.scrape(), "_lag" + labels) == 7);
}

TEST_CASE("groups are counted by type, under the names of Kafka 3.9 and of Kafka 4") {
    Lagging world({"g", "h"});
    REQUIRE(value_in(world.scrape(), R"(_group_info{consumergroup="g",type="classic"})") == 1);
    REQUIRE(world.value("_numgroups") == 2);
    REQUIRE(world.value("_numgroupsempty") == 2);
    REQUIRE(world.value(R"(_group_count{protocol="classic"})") == 2);
    REQUIRE(world.value(R"(_consumer_group_count{state="Empty"})") == 0);
}

TEST_CASE("no group id spoils the page") {
    const std::string page =
        Lagging({"ü\"\\\n", "\xff", "cut\xc3", std::string(256, 'g')}).scrape();
    REQUIRE(value_in(page, R"(_members{consumergroup="ü\"\\\n"})") == 0);
    REQUIRE(value_in(page, "_omitted_groups") == 3);
}

TEST_CASE("the text of groups is bounded") {
    std::vector<std::string> ids(11'000, std::string(250, '"'));
    for (std::size_t i = 0; i < ids.size(); ++i) {
        ids[i] += std::to_string(i);
    }
    const std::string page = Lagging(ids).scrape();
    REQUIRE(page.size() <= 16 << 20);
    REQUIRE(value_in(page, "_omitted_groups") > 0);
}

}  // namespace metrics_test
