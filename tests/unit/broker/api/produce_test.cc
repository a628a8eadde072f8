// What producers of many ages send, and what Apache Kafka 3.9.2 answered to the same bytes.
#include <catch2/catch.hpp>

#include "broker/api/records/produce_queue.h"
#include "lib/kafka/compression.h"
#include "lib/kafka/record.h"
#include "lib/wire/crc32c.h"
#include "tests/support/log_reader.h"
#include "tests/support/lone_broker.h"

namespace produce_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::LoneBroker;
using kafka::Codec;
using kafka::ErrorCode;

namespace {

constexpr std::int64_t kNow = 1'700'000'000'000;

struct OneRecord {
    std::int32_t offset_delta = 0;
    bool keyed = true;
    std::int64_t time_delta = 0;
    std::string headers = std::string(1, '\0');  // encoded, with their number in front
};

Bytes encode(const std::vector<OneRecord>& records) {
    wire::Writer all;
    for (const OneRecord& record : records) {
        wire::Writer body;
        body.int8(0);
        body.varlong(record.time_delta);
        body.varint(record.offset_delta);
        body.varint(record.keyed ? 1 : -1);
        body.text(record.keyed ? "k" : "");
        body.varint(1);
        body.text("v");
        body.text(record.headers);
        all.varint(static_cast<std::int32_t>(body.size()));
        all.bytes(body.view());
    }
    return all.take();
}

struct Header {
    Codec codec = Codec::none;
    std::int32_t count = 3;
    std::int64_t max_timestamp = kNow;
    std::int64_t base_timestamp = kNow;
    std::int32_t sequence = -1;  // of producer 0, unless it is negative
};

Bytes batch_of(BytesView records, const Header& header) {
    const Bytes packed = kafka::compress(header.codec, records);
    wire::Writer covered;
    covered.int16(static_cast<std::int16_t>(header.codec));
    covered.int32(header.count - 1);
    covered.int64(header.base_timestamp);
    covered.int64(header.max_timestamp);
    covered.int64(header.sequence < 0 ? -1 : 0);
    covered.int16(header.sequence < 0 ? -1 : 0);
    covered.int32(header.sequence);
    covered.int32(header.count);
    covered.bytes(packed);
    wire::Writer out;
    out.int64(0);
    out.int32(static_cast<std::int32_t>(covered.size() + 9));
    out.int32(-1);
    out.int8(2);
    out.uint32(wire::crc32c(covered.view()));
    out.bytes(covered.view());
    return out.take();
}

struct World : LoneBroker {
    World() { lead("t"); }

    replica::Partition& partition() { return *replicas->find("t", 0); }

    kafka::ProduceResponse::Topic::Partition produce(const Bytes& records,
                                                     std::int16_t version = 8) {
        kafka::ProduceRequest request;
        request.acks = -1;
        request.timeout_ms = 1000;
        auto& topic = request.topics.emplace_back();
        topic.name = "t";
        topic.partitions.emplace_back().records.bytes = records;
        const auto answer = ask(request, version);
        REQUIRE(answer);
        return answer->topics.at(0).partitions.at(0);
    }

    // Sends the records on one connection. The disk does nothing meanwhile.
    std::shared_ptr<broker::testing::KeptExchange> send(const Bytes& records, const char* topic) {
        kafka::ProduceRequest request{.acks = 1};
        request.topics.push_back({.name = topic, .partitions = {{.records = {.bytes = records}}}});
        wire::Writer body;
        request.encode(body, 8);
        auto exchange = std::make_shared<broker::testing::KeptExchange>();
        exchange->header = {.key = kafka::ApiKey::produce, .version = 8};
        exchange->produce_queue = connection;
        api::dispatch(*services, exchange, wire::Reader(body.view()));
        return exchange;
    }

    ErrorCode send_sequence(std::int32_t sequence, const char* topic) {
        const auto exchange =
            send(batch_of(encode({{}}), {.count = 1, .sequence = sequence}), topic);
        disk.run_until_idle();
        const auto answer = answer_of<kafka::ProduceRequest>(*exchange);
        REQUIRE(answer);
        return static_cast<ErrorCode>(answer->topics.at(0).partitions.at(0).error_code);
    }

    // The offsets and times of all records, as a consumer reads them.
    std::vector<std::pair<std::int64_t, std::int64_t>> stored() {
        log::PartitionLog& log = partition().log();
        const auto read =
            broker::log::testing::Reader(log).read({0, log.log_end_offset(), 1 << 20, true});
        REQUIRE(read);
        Bytes bytes(read->size);
        if (read->size > 0) {
            REQUIRE(*read->file->read_at(read->position, bytes) == bytes.size());
        }
        std::vector<std::pair<std::int64_t, std::int64_t>> found;
        kafka::BatchReader batches(bytes);
        while (batches.next()) {
            REQUIRE(batches.batch().checksum_holds());
            newest = batches.batch().max_timestamp();
            auto records = kafka::RecordReader::open(batches.batch(), 1 << 20);
            REQUIRE(records);
            while (records->next()) {
                found.emplace_back(records->record().offset, records->record().timestamp);
            }
            REQUIRE(records->status());
        }
        return found;
    }

    std::int64_t newest = -1;  // what the last batch says in its header
    std::shared_ptr<api::ProduceQueue> connection =
        std::make_shared<api::ProduceQueue>(*services, [] {});
};

constexpr std::int16_t code(ErrorCode error) {
    return static_cast<std::int16_t>(error);
}

const std::vector<OneRecord> kThree{{.offset_delta = 0}, {.offset_delta = 1}, {.offset_delta = 2}};

}  // namespace

TEST_CASE("records whose producer did not number them are numbered") {
    const Codec codec = GENERATE(Codec::none, Codec::gzip, Codec::snappy, Codec::lz4, Codec::zstd);
    World world;
    REQUIRE(world.produce(batch_of(encode({{}, {}, {}}), {.codec = codec})).error_code == 0);
    REQUIRE(world.stored() ==
            std::vector<std::pair<std::int64_t, std::int64_t>>{{0, kNow}, {1, kNow}, {2, kNow}});
}

TEST_CASE("the greatest time of a batch is that of its records, whatever its header says") {
    const Codec codec = GENERATE(Codec::none, Codec::gzip);
    const std::int64_t claimed = GENERATE(std::int64_t{0}, std::int64_t{-1}, kNow + 1'000'000);
    World world;
    std::vector<OneRecord> records = kThree;
    records[1].time_delta = 5;
    REQUIRE(world.produce(batch_of(encode(records), {.codec = codec, .max_timestamp = claimed}))
                .error_code == 0);
    REQUIRE(world.stored().size() == 3);
    REQUIRE(world.newest == kNow + 5);
}

TEST_CASE("a batch that no consumer could read is refused") {
    const Codec codec = GENERATE(Codec::none, Codec::gzip);
    World world;
    Bytes records = encode(kThree);
    Header header{.codec = codec};
    SECTION("a header without a name") {
        records = encode({{.headers = std::string("\x02\x01\x00", 3)}});
        header.count = 1;
    }
    SECTION("a negative number of headers") {
        records = encode({{.headers = "\x01"}});
        header.count = 1;
    }
    SECTION("more records in the header than there are") {
        header.count = GENERATE(4, std::numeric_limits<std::int32_t>::max());
    }
    SECTION("fewer records in the header than there are") {
        header.count = 2;
    }
    SECTION("no records") {
        records.clear();
        header.count = 0;
    }
    SECTION("a record that is cut short") {
        records.pop_back();
    }
    const auto answer = world.produce(batch_of(records, header));
    REQUIRE(answer.error_code == code(ErrorCode::invalid_record));
    REQUIRE(world.partition().log().log_end_offset() == 0);
}

TEST_CASE("headers without a value are fine") {
    World world;
    const Bytes records = encode({{.headers = std::string("\x02\x02h\x01", 4)}});
    REQUIRE(world.produce(batch_of(records, {.count = 1})).error_code == 0);
}

TEST_CASE("the answer names the records that are the reason of a refusal") {
    const Codec codec = GENERATE(Codec::none, Codec::lz4);
    World world;
    log::LogConfig config;
    std::vector<OneRecord> records = kThree;
    SECTION("a compacted topic takes none without a key") {
        config.cleanup_compact = true;
        world.partition().log().set_config(config);
        records[1].keyed = false;
        const auto answer = world.produce(batch_of(encode(records), {.codec = codec}));
        REQUIRE(answer.error_code == code(ErrorCode::invalid_record));
        REQUIRE(answer.record_errors.size() == 1);
        REQUIRE(answer.record_errors[0].batch_index == 1);
        REQUIRE(answer.record_errors[0].batch_index_error_message ==
                "Compacted topic cannot accept message without key in topic partition t-0");
    }
    SECTION("a time too far from the broker's") {
        config.timestamp_before_max_ms = 1000;
        world.partition().log().set_config(config);
        const std::int64_t now = world.loop.wall_now().millis;
        records[2].time_delta = -5000;
        const auto answer =
            world.produce(batch_of(encode(records), {.codec = codec, .base_timestamp = now}));
        REQUIRE(answer.error_code == code(ErrorCode::invalid_timestamp));
        REQUIRE(answer.record_errors.size() == 1);
        REQUIRE(answer.record_errors[0].batch_index == 2);
    }
    REQUIRE(world.partition().log().log_end_offset() == 0);
}

TEST_CASE("a batch does not overtake one of its connection that waits for a worker thread") {
    World world;
    // Records that are compressed and not numbered have to be rewritten.
    for (const Bytes& batch : {batch_of(encode({{}, {}}), {.codec = Codec::gzip, .count = 2}),
                               batch_of(encode({{.time_delta = 7}}), {.count = 1})}) {
        world.send(batch, "t");
    }
    world.disk.run_until_idle();
    REQUIRE(world.stored() == std::vector<std::pair<std::int64_t, std::int64_t>>{
                                  {0, kNow}, {1, kNow}, {2, kNow + 7}});
}

TEST_CASE("the second batch of a new producer does not overtake a first one that came too early") {
    World world;
    REQUIRE(world.send_sequence(0, "new") == ErrorCode::unknown_topic_or_partition);
    world.lead("new");
    REQUIRE(world.send_sequence(1, "new") == ErrorCode::unknown_topic_or_partition);
    REQUIRE(world.send_sequence(0, "new") == ErrorCode::none);
    REQUIRE(world.send_sequence(1, "new") == ErrorCode::none);
}

TEST_CASE("the batches in flight behind a refused one get its error") {
    World world;
    REQUIRE(world.send_sequence(0, "t") == ErrorCode::none);
    log::LogConfig promoting;
    promoting.mirror = log::MirrorRole::promoting;
    world.partition().log().set_config(promoting);
    REQUIRE(world.send_sequence(1, "t") == ErrorCode::not_enough_replicas);
    world.partition().log().set_config({});
    SECTION("until five have been refused") {
        for (const std::int32_t sequence : {2, 3, 4, 5}) {
            REQUIRE(world.send_sequence(sequence, "t") == ErrorCode::not_enough_replicas);
        }
        REQUIRE(world.send_sequence(6, "t") == ErrorCode::out_of_order_sequence_number);
    }
    SECTION("unless the log has received that batch in another way") {
        REQUIRE(world.produce(batch_of(encode({{}}), {.count = 1, .sequence = 1})).error_code == 0);
        REQUIRE(world.send_sequence(2, "t") == ErrorCode::none);
    }
    SECTION("but another gap is out of order") {
        REQUIRE(world.send_sequence(3, "t") == ErrorCode::out_of_order_sequence_number);
    }
}

TEST_CASE("compression.type is what the log gets") {
    World world;
    log::LogConfig config;
    config.compression = Codec::none;
    world.partition().log().set_config(config);
    REQUIRE(world.produce(batch_of(encode({{}, {}, {}}), {.codec = Codec::gzip})).error_code == 0);
    REQUIRE(world.stored().size() == 3);
    config.compression = Codec::zstd;
    world.partition().log().set_config(config);
    REQUIRE(world.produce(batch_of(encode(kThree), {})).base_offset == 3);
    REQUIRE(world.stored().size() == 6);
}

}  // namespace produce_test
