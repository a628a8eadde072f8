#include "registry/server/log_replay.h"

#include <catch2/catch.hpp>

#include "lib/kafka/record.h"

namespace millrace::registry::log_replay_test {
namespace {

// A log with one record in each batch.
struct Log {
    Bytes bytes;
    std::int64_t end = 0;
    kafka::FetchResponseTopicPartition fetched;

    void add(const Record& record, std::int32_t epoch, std::int64_t producer = -1) {
        kafka::RecordBatchBuilder builder({.base_offset = kafka::Offset(end++),
                                           .partition_leader_epoch = kafka::LeaderEpoch(epoch),
                                           .producer_id = kafka::ProducerId(producer),
                                           .transactional = producer >= 0});
        builder.add({.key = as_bytes(record.key), .value = as_bytes(record.value.value())});
        const Bytes batch = builder.build();
        bytes.insert(bytes.end(), batch.begin(), batch.end());
    }
    void read_into(LogReplay& replay) {
        fetched.records.bytes = bytes;
        REQUIRE(replay.take(fetched, Instant()));
        REQUIRE(replay.position() == end);
    }
};

Record schema_with(std::int32_t id) {
    return schema_record("s", id, {.id = id, .content = {.text = std::to_string(id)}});
}

const Record kOther{R"({"keytype":"NOOP","magic":0})", "{}"};

}  // namespace

TEST_CASE("An aborted schema is not served, and its id is not given out") {
    Log log;
    log.add(schema_with(1), 0);
    log.add(schema_with(2), 0, 5);
    log.fetched.aborted_transactions = {{{.producer_id = 5, .first_offset = 1}}};
    LogReplay replay;
    log.read_into(replay);
    REQUIRE(replay.state().by_id(".", 1) != nullptr);
    REQUIRE(replay.state().by_id(".", 2) == nullptr);
    REQUIRE(replay.state().marks().next(".") == 3);
}

TEST_CASE("A jump of the leader epoch skips ids in every context, and only once") {
    const auto [epoch, skipped] = GENERATE(table<int, int>({{9'999, 0},
                                                            {10'003, 1'000'000},
                                                            {20'003, 2'000'000},
                                                            {1'000'000, 5'000'000},
                                                            {1'010'000, 6'000'000},
                                                            {22'000'000, 110'000'000}}));
    Log log;
    log.add(schema_with(7), 3);
    log.add(kOther, epoch);
    LogReplay replay;
    for (int round = 0; round < 3; ++round) {
        log.read_into(replay);
        REQUIRE(replay.state().marks().next(".") == skipped + 8);
        REQUIRE(replay.state().marks().next(".lost") == skipped + 1);
        for (const Record& mark : replay.state().marks().unstored()) {
            log.add(mark, epoch);
        }
        replay.restart(0, {});
    }
}

TEST_CASE("A cut-over skips a number of ids that depends on the topic, and a restore does not") {
    const auto [from, to, skipped] =
        GENERATE(table<int, int, int>({{0, 1'000'000, 4'032'705},
                                       {0, 1'010'000, 5'032'705},
                                       {0, 2'000'000, 9'032'705},
                                       {0, 10'000, 1'000'000},
                                       {990'000, 1'000'000, 100'000'000}}));
    kafka::Uuid topic_id;
    topic_id.bytes.fill(std::byte{0xff});
    Log log;
    log.add(kOther, from);
    log.add(kOther, to);
    LogReplay replay;
    replay.restart(0, topic_id);
    log.read_into(replay);
    REQUIRE(replay.state().marks().next(".") == skipped + 1);
}

TEST_CASE("A replica whose log was cut remembers the ids that it has seen") {
    Log log;
    log.add(schema_with(7), 0);
    LogReplay replay;
    log.read_into(replay);
    replay.restart(0, {});
    REQUIRE(replay.state().subjects().empty());
    REQUIRE(replay.state().marks().unstored() == std::vector{mark_record(".", 7)});
    REQUIRE(replay.state().marks().next(".") == 8);
}

}  // namespace millrace::registry::log_replay_test
