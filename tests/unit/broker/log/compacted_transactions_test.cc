// What a log keeps of its transactions when records are compacted or deleted.
#include "tests/unit/broker/log/fixture.h"

namespace compacted_transactions_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

void compact_all(World& world, PartitionLog& log, LogConfig config = {}) {
    REQUIRE(roll(log));
    log.durability().sync_soon();
    world.settle();
    log.set_high_watermark(log.log_end_offset());
    config.cleanup_delete = false;
    config.cleanup_compact = true;
    log.set_config(config);
    broker::log::compact(log.parts(), compaction_plan_of(log.parts()),
                         {.lane = runtime::DiskLane{7},
                          .key_memory_bytes = 1 << 20,
                          .load_factor = 0.9,
                          .piece_bytes = 700,
                          .pause = [](std::uint64_t) { return Duration{}; },
                          .then = [](const auto& report) { REQUIRE(report); }});
    world.settle();
    REQUIRE(log.cleaned_to() == log.log_end_offset());
}

// Of the records that are not markers.
std::vector<std::int64_t> record_offsets(World& world, PartitionLog& log) {
    std::vector<std::int64_t> offsets;
    const Bytes bytes = read_all(world, log, 0);
    kafka::BatchReader batches(bytes);
    while (batches.next()) {
        auto records = *kafka::RecordReader::open(batches.batch(), 1 << 20);
        while (records.next()) {
            if (to_text(*records.record().key).starts_with("key")) {
                offsets.push_back(records.record().offset);
            }
        }
        REQUIRE(records.status());
    }
    REQUIRE(batches.status());
    return offsets;
}

}  // namespace

TEST_CASE("A compacted segment lists the aborted transactions whose markers it keeps") {
    World world;
    const auto log = world.open();
    REQUIRE(append(*log, make_batch({}, {9, 0, 0, true})).ok());
    REQUIRE(append(*log, make_marker(9, 0, false), 0, AppendOrigin::coordinator).ok());
    const std::uint64_t bytes_before = log->size_bytes();

    compact_all(world, *log);

    REQUIRE(log->size_bytes() < bytes_before);
    const auto aborted = Reader(*log).aborted_transactions(0, log->log_end_offset());
    REQUIRE(aborted);
    REQUIRE(aborted->size() == 1);
    REQUIRE(aborted->front().producer_id == 9);
}

TEST_CASE("A later record of a key supersedes a committed one only if it is committed too") {
    const bool commits = GENERATE(false, true);
    CAPTURE(commits);
    World world;
    const auto log = world.open();
    // Both records have the same key; their offsets are 0 and 2.
    REQUIRE(append(*log, make_batch({}, {8, 0, 0, true})).ok());
    REQUIRE(append(*log, make_marker(8, 0, true), 0, AppendOrigin::coordinator).ok());
    REQUIRE(append(*log, make_batch({}, {9, 0, 0, true})).ok());
    REQUIRE(append(*log, make_marker(9, 0, commits), 0, AppendOrigin::coordinator).ok());

    compact_all(world, *log);

    REQUIRE(record_offsets(world, *log) == std::vector<std::int64_t>{commits ? 2 : 0});
}

TEST_CASE("Recovery does not reopen a transaction whose marker has been compacted away") {
    World world;
    auto log = world.open();
    REQUIRE(append(*log, make_batch({}, {9, 0, 0, true})).ok());
    REQUIRE(append(*log, make_batch({.records = 50, .value_bytes = 100})).ok());
    REQUIRE(roll(*log));
    REQUIRE(append(*log, make_marker(9, 0, false), 0, AppendOrigin::coordinator).ok());
    const LogConfig keeps_first_apart{.segment_bytes = 2000};
    // The first run removes the records, the second dates the marker, and the third removes it.
    for (int run = 0; run < 3; ++run) {
        world.loop.advance(std::chrono::hours(48));
        log->parts().producers().expire(1);
        REQUIRE(append(*log, make_batch()).ok());
        compact_all(world, *log, keeps_first_apart);
    }
    const std::int64_t end = log->log_end_offset();
    log.reset();
    world.settle();
    world.crash();

    log = world.open(
        {},
        {.recovery_point = end, .log_start_offset = 0, .high_watermark = end, .cleaned_to = end});

    REQUIRE(log->last_stable_offset() == end);
}

TEST_CASE("A truncation keeps a transaction open whose batch contains the log start") {
    World world;
    const auto log = world.open();
    REQUIRE(append(*log, make_batch({.records = 10}, {9, 0, 0, true})).ok());
    REQUIRE(append(*log, make_batch({.records = 2})).ok());
    log->durability().sync_soon();
    world.settle();
    log->set_high_watermark(10);
    REQUIRE(log->advance_log_start_offset(5));

    REQUIRE(world.truncate(*log, 10));

    world.settle();
    REQUIRE(log->last_stable_offset() == 5);
    REQUIRE(append(*log, make_marker(9, 0, false), 0, AppendOrigin::coordinator).ok());
    world.settle();
    REQUIRE(Reader(*log).aborted_transactions(5, 11).value().size() == 1);
}

}  // namespace compacted_transactions_test
