// Appending to a partition and reading from it.
#include "broker/log/format/batch_header.h"
#include "lib/kafka/message_set.h"
#include "tests/support/hex.h"
#include "tests/unit/broker/log/fixture.h"

namespace partition_log_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;
using kafka::ErrorCode;

namespace {

LogConfig small_segments() {
    LogConfig config;
    config.segment_bytes = 1000;
    config.index_interval_bytes = 200;
    return config;
}

// Replays a file of a Java broker batch by batch.
void replay(PartitionLog& log, const Bytes& records) {
    for (std::size_t at = 0; at < records.size();) {
        const auto header = parse_batch_header(BytesView(records).subspan(at));
        REQUIRE(header);
        REQUIRE(log.append_as_follower(BytesView(records).subspan(at, header->size), 100).ok());
        log.invariants();
        at += header->size;
    }
}

}  // namespace

TEST_CASE("The same batches give the same files as a Java broker wrote") {
    World world;
    auto log = world.open(small_segments());
    for (const char* base : {"00", "10", "20"}) {
        replay(*log, golden("idx.000000000000000000" + std::string(base) + ".log"));
    }
    world.settle();
    REQUIRE(log->parts().close());
    const auto entries = world.files.list("/logs/t-0");
    REQUIRE(entries);
    std::size_t compared = 0;
    for (const auto& entry : *entries) {
        if (entry.name == "millrace-segments") {
            continue;
        }
        INFO(entry.name);
        REQUIRE(to_hex(world.files.contents("/logs/t-0/" + entry.name)) ==
                to_hex(golden("idx." + entry.name)));
        ++compared;
    }
    REQUIRE(compared == 13);
}

TEST_CASE("Transactions give the same indexes and snapshot as a Java broker wrote") {
    World world;
    auto log = world.open();
    replay(*log, golden("tx.00000000000000000000.log"));
    log->set_high_watermark(7);
    world.settle();
    REQUIRE(log->parts().close());
    for (const char* suffix : {".log", ".index", ".timeindex", ".txnindex"}) {
        const std::string name = "00000000000000000000" + std::string(suffix);
        INFO(name);
        REQUIRE(to_hex(world.files.contents("/logs/t-0/" + name)) == to_hex(golden("tx." + name)));
    }
    REQUIRE(to_hex(world.files.contents("/logs/t-0/00000000000000000007.snapshot")) ==
            to_hex(golden("tx.00000000000000000007.snapshot")));
}

TEST_CASE("A leader assigns offsets and its epoch and leaves the rest alone") {
    World world;
    auto log = world.open();
    const Bytes batch = make_batch({.records = 3}, {}, 77);
    REQUIRE(append(*log, batch, 4, AppendOrigin::coordinator).first_offset == 0);
    const AppendResult second = append(*log, batch, 4, AppendOrigin::coordinator);
    REQUIRE(second.first_offset == 3);
    REQUIRE(second.last_offset == 5);
    const Bytes all = read_all(world, *log, 0);
    REQUIRE(all.size() == 2 * batch.size());
    const auto header = parse_batch_header(BytesView(all).subspan(batch.size()));
    REQUIRE(header->base_offset == 3);
    REQUIRE(header->leader_epoch == 4);
    REQUIRE(batch_checksum_ok(BytesView(all).subspan(batch.size())));
    REQUIRE(log->epochs().latest() == 4);
}

TEST_CASE("Log append time replaces the time of the records") {
    World world;
    LogConfig config;
    config.timestamp_type = TimestampType::log_append_time;
    auto log = world.open(config);
    const AppendResult result = append(*log, make_batch({.records = 2, .value_bytes = 5000}));
    REQUIRE(result.log_append_time == world.loop.wall_now().millis);
    const Bytes all = read_all(world, *log, 0);
    REQUIRE(batch_checksum_ok(all));
    const auto header = parse_batch_header(all);
    REQUIRE(header->max_timestamp == result.log_append_time);
    REQUIRE((header->attributes & kLogAppendTimeBit) != 0);
}

TEST_CASE("A producer's batch that claims the append's time") {
    World world;
    LogConfig config;
    kafka::BatchOptions options;
    options.log_append_time = 5000;
    kafka::RecordBatchBuilder builder(options);
    kafka::Record record;
    record.timestamp = 1000;
    builder.add(record);
    const Bytes batch = builder.build();
    SECTION("counts as any other where the topic keeps the producer's") {
        auto log = world.open(config);
        REQUIRE(append(*log, batch).ok());
        const Bytes stored = read_all(world, *log, 0);
        REQUIRE(batch_checksum_ok(stored));
        REQUIRE((parse_batch_header(stored)->attributes & kLogAppendTimeBit) == 0);
    }
    SECTION("is refused where the broker sets it") {
        config.timestamp_type = TimestampType::log_append_time;
        auto log = world.open(config);
        REQUIRE(append(*log, batch).error == ErrorCode::invalid_timestamp);
        REQUIRE(log->log_end_offset() == 0);
    }
}

TEST_CASE("What a client must not write is refused with the code of the protocol") {
    World world;
    LogConfig config;
    config.max_message_bytes = 500;
    auto log = world.open(config);
    Bytes damaged = make_batch();
    damaged.back() ^= std::byte{1};
    REQUIRE(append(*log, damaged).error == ErrorCode::corrupt_message);
    Bytes cut = make_batch();
    cut.pop_back();
    REQUIRE(append(*log, cut).error == ErrorCode::corrupt_message);
    REQUIRE(append(*log, make_batch({.value_bytes = 600})).error == ErrorCode::message_too_large);
    REQUIRE(append(*log, make_marker(1, 0, true)).error == ErrorCode::invalid_record);
    kafka::RecordBatchBuilder expired({.delete_horizon = 1});  // tombstones would go at once
    expired.add({.timestamp = 1000, .key = as_bytes("k"), .value = {}, .headers = {}});
    REQUIRE(append(*log, expired.build()).error == ErrorCode::invalid_record);
    REQUIRE(append(*log, make_batch({}, {}, 5)).error == ErrorCode::invalid_record);
    REQUIRE(log->log_end_offset() == 0);
}

TEST_CASE("An append above segment.bytes is refused") {
    World world;
    auto log = world.open(small_segments());
    REQUIRE(append(*log, make_batch({.value_bytes = 1200})).error ==
            ErrorCode::record_list_too_large);
}

TEST_CASE("Records too far from the broker's time are refused") {
    World world;
    LogConfig config;
    config.timestamp_before_max_ms = 1000;
    config.timestamp_after_max_ms = 1000;
    auto log = world.open(config);
    const std::int64_t now = world.loop.wall_now().millis;
    REQUIRE(append(*log, make_batch({.timestamp = now - 2000})).error ==
            ErrorCode::invalid_timestamp);
    REQUIRE(append(*log, make_batch({.timestamp = now + 2000})).error ==
            ErrorCode::invalid_timestamp);
    REQUIRE(append(*log, make_batch({.timestamp = now})).ok());
}

TEST_CASE("A compacted log takes no records without a key") {
    World world;
    LogConfig config;
    config.cleanup_compact = true;
    auto log = world.open(config);
    REQUIRE(append(*log, make_batch({.keyed = false})).error == ErrorCode::invalid_record);
    REQUIRE(append(*log, make_batch({.codec = kafka::Codec::zstd})).ok());
}

TEST_CASE("One sync covers all that waited while the sync before it ran") {
    World world;
    auto log = world.open();
    append(*log, make_batch());  // begins epoch 0, which has a file of its own
    world.settle();
    // What the owner sees each time it is told: written and synced.
    std::vector<std::pair<std::int64_t, std::int64_t>> seen;
    log->set_on_progress([&] {
        seen.emplace_back(log->durability().written_end(), log->durability().synced_end());
    });
    const auto store = [&] {
        append(*log, make_batch());
        log->durability().sync_soon();
    };
    store();
    world.loop.run_until_idle();
    store();
    store();
    world.loop.run_until_idle();
    REQUIRE(seen == std::vector<std::pair<std::int64_t, std::int64_t>>{{1, 0}, {1, 0}});
    REQUIRE(world.disk.run_one());
    world.loop.run_until_idle();
    REQUIRE(seen.back() == std::pair<std::int64_t, std::int64_t>{4, 2});
    REQUIRE(world.disk.run_one());
    world.loop.run_until_idle();
    REQUIRE(seen.back() == std::pair<std::int64_t, std::int64_t>{4, 4});
    REQUIRE(seen.size() == 4);
    REQUIRE(world.disk.waiting() == 0);
}

TEST_CASE("After a failed sync the owner is told and no append is taken") {
    World world;
    auto log = world.open();
    world.settle();
    world.files.set_fault([](std::string_view operation,
                             const std::string&) -> std::optional<Error> {
        return operation == "sync" ? std::optional(Error{Errc::io_error, "broken"}) : std::nullopt;
    });
    append(*log, make_batch());
    int failed = 0;
    log->set_on_progress([&] { failed += log->failed() ? 1 : 0; });
    log->durability().sync_soon();
    world.settle();
    REQUIRE(failed == 1);
    REQUIRE(log->durability().synced_end() == 0);
    REQUIRE(world.failures.size() == 1);
    REQUIRE(append(*log, make_batch()).error == ErrorCode::kafka_storage_error);
}

TEST_CASE("A segment is rolled by size, by time and by the number of index entries") {
    World world;
    LogConfig config = small_segments();
    config.segment_ms = 100;
    config.segment_index_bytes = 24;
    auto log = world.open(config);
    SECTION("size") {
        append(*log, make_batch({.value_bytes = 500}));
        append(*log, make_batch({.value_bytes = 500}));
        REQUIRE(log->segment_starts().size() == 2);
        REQUIRE(log->ends().active_segment == 1);
    }
    SECTION("time of the records") {
        append(*log, make_batch({.timestamp = 1000}));
        append(*log, make_batch({.timestamp = 1100}));
        REQUIRE(log->segment_starts().size() == 1);
        append(*log, make_batch({.timestamp = 1101}));
        REQUIRE(log->segment_starts().size() == 2);
    }
    SECTION("index") {
        for (std::int64_t i = 0; i < 6; ++i) {
            append(*log, make_batch({.timestamp = 1000 + i, .value_bytes = 80}));
        }
        REQUIRE(log->segment_starts().size() == 2);
    }
}

TEST_CASE("A jitter above the age of segments does not give each batch a segment") {
    World world;
    LogConfig config;
    config.segment_ms = 10;
    config.segment_jitter_ms = 1'000'000'000'000;
    auto log = world.open(config);
    for (int i = 0; i < 20; ++i) {
        append(*log, make_batch({.timestamp = 1000}));
    }
    REQUIRE(log->segment_starts().size() == 1);
}

TEST_CASE("A read yields whole batches up to its limits") {
    World world;
    auto log = world.open(small_segments());
    const auto size = static_cast<std::uint32_t>(make_batch().size());
    for (int i = 0; i < 30; ++i) {
        append(*log, make_batch());
    }
    const auto two = Reader(*log).read({4, 30, size * 2 + 5, false});
    REQUIRE(two);
    REQUIRE(two->size == size * 2);
    REQUIRE(two->base_offset == 4);
    REQUIRE(two->end_offset == 6);
    const auto bounded = Reader(*log).read({4, 5, 1 << 20, false});
    REQUIRE(bounded->size == size);
    REQUIRE(Reader(*log).read({4, 30, size - 1, false})->size == 0);
    REQUIRE(Reader(*log).read({4, 30, size - 1, true})->size == size);
    REQUIRE(Reader(*log).read({30, 30, 100, true})->size == 0);
    REQUIRE(Reader(*log).read({31, 40, 100, true}).error().code == Errc::not_found);
}

TEST_CASE("Every offset of a log of many segments can be read from") {
    World world;
    auto log = world.open(small_segments());
    for (int i = 0; i < 50; ++i) {
        append(*log, make_batch({.records = 1 + i % 3}));
    }
    REQUIRE(log->segment_starts().size() > 3);
    for (std::int64_t offset = 0; offset < log->log_end_offset(); ++offset) {
        const auto read = Reader(*log).read({offset, log->log_end_offset(), 1, true});
        REQUIRE(read);
        Bytes bytes(read->size);
        REQUIRE(*read->file->read_at(read->position, bytes) == bytes.size());
        const auto header = parse_batch_header(bytes);
        REQUIRE(header);
        REQUIRE(header->base_offset <= offset);
        REQUIRE(header->last_offset() >= offset);
        REQUIRE(header->size == read->size);
    }
}

TEST_CASE("A file that was read stays readable after its segment was deleted") {
    World world;
    LogConfig config = small_segments();
    config.retention_ms = -1;
    config.retention_bytes = 0;
    auto log = world.open(config);
    for (int i = 0; i < 30; ++i) {
        append(*log, make_batch());
    }
    const auto read = Reader(*log).read({0, 30, 100, true});
    log->set_high_watermark(30);
    REQUIRE(*world.retain(*log));
    log->invariants();
    world.loop.advance(61s);
    world.settle();
    REQUIRE(log->log_start_offset() > 0);
    Bytes bytes(read->size);
    REQUIRE(*read->file->read_at(read->position, bytes) == bytes.size());
    REQUIRE(batch_checksum_ok(bytes));
    REQUIRE_FALSE(world.files.exists("/logs/t-0/00000000000000000000.log.deleted"));
}

TEST_CASE("A timestamp finds the first record at or above it, inside of compressed batches too") {
    World world;
    auto log = world.open(small_segments());
    for (std::int64_t i = 0; i < 40; ++i) {
        append(*log,
               make_batch({.records = 5, .timestamp = 1000 + 10 * i, .codec = kafka::Codec::lz4}));
    }
    for (std::int64_t i = 0; i < 40; ++i) {
        const auto found = Reader(*log).offset_for_timestamp(1000 + 10 * i + 3, kNoLimit);
        REQUIRE(found);
        REQUIRE(*found);
        REQUIRE((*found)->offset == 5 * i + 3);
        REQUIRE((*found)->timestamp == 1003 + 10 * i);
    }
    REQUIRE((*Reader(*log).offset_for_timestamp(1007, kNoLimit))->offset == 5);
    REQUIRE_FALSE(Reader(*log).offset_for_timestamp(9999, kNoLimit)->has_value());
    REQUIRE_FALSE(Reader(*log).offset_for_timestamp(1390, 195)->has_value());
    REQUIRE((*Reader(*log).offset_of_max_timestamp())->offset == 199);
}

TEST_CASE("The record with the largest timestamp is found where it lies, not at the end") {
    World world;
    auto log = world.open();
    append(*log, make_batch({.timestamp = 1000}));
    append(*log, make_batch({.records = 2, .timestamp = 5000}));
    append(*log, make_batch({.timestamp = 2000}));
    const auto found = Reader(*log).offset_of_max_timestamp();
    REQUIRE((*found)->offset == 2);
    REQUIRE((*found)->timestamp == 5001);
}

TEST_CASE("The stable offset stands at an open transaction, and an abort is listed") {
    World world;
    auto log = world.open();
    append(*log, make_batch({.records = 2}, {9, 0, 0, true}));
    append(*log, make_batch());
    log->set_high_watermark(3);
    REQUIRE(log->last_stable_offset() == 0);
    append(*log, make_marker(9, 0, false), 0, AppendOrigin::coordinator);
    log->set_high_watermark(4);
    REQUIRE(log->last_stable_offset() == 4);
    const auto aborted = Reader(*log).aborted_transactions(0, 4);
    REQUIRE(aborted->size() == 1);
    REQUIRE(aborted->front().producer_id == 9);
    REQUIRE(aborted->front().first_offset == 0);
    REQUIRE(Reader(*log).aborted_transactions(4, 5)->empty());
}

TEST_CASE("Of many aborts those are listed that reach into the range") {
    constexpr std::int32_t kShort = 300;  // more than are read at once
    World world;
    auto log = world.open();
    // Producer 8 spans all. Transaction n of producer 9 has its record at 2n + 1 and its marker at 2n + 2.
    append(*log, make_batch({}, {8, 0, 0, true}));
    for (std::int32_t n = 0; n < kShort; ++n) {
        append(*log, make_batch({}, {9, 0, n, true}));
        append(*log, make_marker(9, 0, false), 0, AppendOrigin::coordinator);
    }
    append(*log, make_marker(8, 0, false), 0, AppendOrigin::coordinator);
    const auto first_offsets = [&](std::int64_t from, std::int64_t end) {
        std::vector<std::int64_t> offsets;
        const auto listed = Reader(*log).aborted_transactions(from, end);
        for (const auto& aborted : listed.value()) {
            offsets.push_back(aborted.first_offset);
        }
        return offsets;
    };
    for (std::int64_t record = 1; record < 2 * kShort; record += 2) {
        REQUIRE(first_offsets(record, record + 1) == std::vector<std::int64_t>{record, 0});
        REQUIRE(first_offsets(record + 1, record + 2) == std::vector<std::int64_t>{record, 0});
    }
    REQUIRE(std::ssize(first_offsets(0, log->log_end_offset())) == kShort + 1);
}

TEST_CASE("Truncation cuts at a batch and forgets what was above") {
    World world;
    auto log = world.open(small_segments());
    for (int i = 0; i < 30; ++i) {
        append(*log, make_batch({}, {5, 0, i}), i / 10);
    }
    world.settle();
    append(*log, make_batch({}, {5, 0, 30}), 2);
    log->durability().sync_soon();
    world.loop.run_until_idle();
    REQUIRE(world.truncate(*log, 15));
    log->invariants();
    REQUIRE(append(*log, make_batch({}, {5, 0, 15}), 3).first_offset == 15);
    // The sync that ran covers nothing of what came after the cut.
    world.settle();
    REQUIRE(log->durability().synced_end() == 15);
    REQUIRE(world.truncate(*log, 15));
    REQUIRE(log->log_end_offset() == 15);
    REQUIRE(log->epochs().latest() == 1);
    REQUIRE(read_all(world, *log, 0).size() == 15 * make_batch().size());
    REQUIRE(append(*log, make_batch({}, {5, 0, 16}), 3).error ==
            ErrorCode::out_of_order_sequence_number);
    REQUIRE(append(*log, make_batch({}, {5, 0, 15}), 3).first_offset == 15);
}

TEST_CASE("A log that starts anew at an offset is empty there") {
    World world;
    auto log = world.open(small_segments());
    for (int i = 0; i < 30; ++i) {
        append(*log, make_batch());
    }
    REQUIRE(log->truncate_fully_and_start_at(1000));
    log->invariants();
    REQUIRE(log->log_start_offset() == 1000);
    REQUIRE(append(*log, make_batch()).first_offset == 1000);
    world.settle();
}

TEST_CASE("A follower takes gaps, skips what it has and refuses overlaps") {
    World world;
    auto log = world.open();
    const Bytes five = make_batch({.records = 3}, {}, 5);
    REQUIRE(log->append_as_follower(five, 0).ok());
    log->invariants();
    REQUIRE(log->log_end_offset() == 8);
    REQUIRE(log->append_as_follower(five, 0).duplicate);
    REQUIRE(log->append_as_follower(make_batch({.records = 3}, {}, 6), 0).error ==
            ErrorCode::offset_out_of_range);
    REQUIRE(log->append_as_follower(make_batch({}, {}, 20), 0).ok());
    REQUIRE(Reader(*log).read({8, 21, 100, true})->base_offset <= 20);
    REQUIRE(Reader(*log).read({8, 21, 100, true})->size > 0);
}

TEST_CASE("A follower takes messages of old formats as they are") {
    const auto magic = static_cast<std::int8_t>(GENERATE(0, 1));
    const auto codec = GENERATE(kafka::Codec::none, kafka::Codec::gzip);
    const Bytes batch =
        make_batch({.records = 3, .value_bytes = 1, .codec = codec, .keyed = false});
    const Bytes set = *kafka::message_set_of_batches(
        batch, {.magic = magic, .first_offset = 0, .inflated_bytes_max = 1 << 20});
    World world;
    auto log = world.open();
    REQUIRE(log->append_as_follower(set, 7).ok());
    log->invariants();
    REQUIRE(log->log_end_offset() == 3);
    REQUIRE(read_all(world, *log, 0) == set);
    REQUIRE(log->append_as_follower(make_batch({}, {}, 3), 7).ok());
    world.settle();
}

TEST_CASE("A follower begins a segment where offsets are too far away for the one before") {
    World world;
    constexpr std::int64_t kFar = 3'000'000'000;
    const bool is_empty = GENERATE(false, true);
    auto log = world.open();
    if (!is_empty) {
        REQUIRE(log->append_as_follower(make_batch(), 0).ok());
    }
    for (const std::int64_t offset : {kFar, kFar + 5}) {
        REQUIRE(log->append_as_follower(make_batch({}, {}, offset), 0).ok());
        log->invariants();
    }
    REQUIRE(log->ends().active_segment == kFar);
    REQUIRE(log->segment_starts().size() == 2);
    REQUIRE(Reader(*log).read({1, kFar + 6, 1000, true})->base_offset <= kFar);
    REQUIRE(read_all(world, *log, 1).size() == 2 * make_batch().size());
    // Two batches that no segment can hold come from no leader.
    Bytes apart = make_batch({}, {}, 2 * kFar);
    const Bytes second = make_batch({}, {}, 3 * kFar);
    apart.insert(apart.end(), second.begin(), second.end());
    REQUIRE(log->append_as_follower(apart, 0).error == ErrorCode::offset_out_of_range);
    world.settle();
}

TEST_CASE("A follower leaves out a batch that was cut short, and those of a later epoch") {
    World world;
    auto log = world.open();
    Bytes sent = make_batch({.records = 2});
    const Bytes next = make_batch({.records = 2}, {}, 2);
    sent.insert(sent.end(), next.begin(), next.end() - 1);
    REQUIRE(log->append_as_follower(sent, 3).last_offset == 1);
    REQUIRE(log->append_as_follower(BytesView(next).first(5), 3).duplicate);
    Bytes later = next;
    // The leader epoch, which no checksum covers.
    std::ranges::copy(from_hex("00000004"), later.begin() + 12);
    REQUIRE(log->append_as_follower(later, 3).duplicate);
    REQUIRE(log->log_end_offset() == 2);
    REQUIRE(log->append_as_follower(later, 4).last_offset == 3);
    REQUIRE(log->epochs().latest() == 4);
    world.settle();
}

TEST_CASE("An epoch that began at the end of a log and wrote nothing is cut away") {
    World world;
    auto log = world.open();
    append(*log, make_batch(), 1);
    log->begin_leader_epoch(2);
    REQUIRE(log->epochs().latest() == 2);
    REQUIRE(world.truncate(*log, 1));
    REQUIRE(log->epochs().latest() == 1);
    world.settle();
}

TEST_CASE("Deleted records move the log start and their segments go") {
    World world;
    LogConfig config = small_segments();
    config.retention_ms = -1;
    auto log = world.open(config);
    for (int i = 0; i < 30; ++i) {
        append(*log, make_batch());
    }
    REQUIRE(log->advance_log_start_offset(5).error().code == Errc::invalid_argument);
    log->set_high_watermark(30);
    REQUIRE(log->advance_log_start_offset(25));
    log->invariants();
    REQUIRE(Reader(*log).read({24, 30, 100, true}).error().code == Errc::not_found);
    REQUIRE(*world.retain(*log));
    log->invariants();
    REQUIRE(log->log_start_offset() == 25);
    REQUIRE(log->ends().first_segment > 0);
    world.settle();
}

TEST_CASE("flush.messages syncs without being asked") {
    World world;
    LogConfig config;
    config.flush_messages = 3;
    auto log = world.open(config);
    append(*log, make_batch());
    append(*log, make_batch());
    world.settle();
    REQUIRE(log->durability().synced_end() == 0);
    append(*log, make_batch());
    world.settle();
    REQUIRE(log->durability().synced_end() == 3);
}

TEST_CASE("flush.ms syncs what waited so long") {
    World world;
    LogConfig config;
    config.flush_ms = 1000;
    auto log = world.open(config);
    append(*log, make_batch());
    world.loop.advance(500ms);
    log->durability().flush_when_due();
    world.settle();
    REQUIRE(log->durability().synced_end() == 0);
    world.loop.advance(600ms);
    log->durability().flush_when_due();
    world.settle();
    REQUIRE(log->durability().synced_end() == 1);
}

}  // namespace partition_log_test
