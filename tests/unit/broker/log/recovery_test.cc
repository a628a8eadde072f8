// What a log makes of its folder after an orderly end, a crash, and damage.
#include "broker/log/format/batch_header.h"
#include "broker/log/format/file_names.h"
#include "lib/kafka/message_set.h"
#include "lib/kafka/record_batch.h"
#include "tests/unit/broker/log/fixture.h"

namespace recovery_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

const std::string kFolder = "/logs/t-0/";

LogConfig small_segments() {
    LogConfig config;
    config.segment_bytes = 1000;
    config.index_interval_bytes = 200;
    return config;
}

void fill(PartitionLog& log, int batches) {
    for (int i = 0; i < batches; ++i) {
        REQUIRE(append(log, make_batch({.timestamp = 1000 + i})).ok());
    }
}

// Files that Java wrote, as they lie after an orderly end.
void put_golden(World& world) {
    for (const char* name :
         {"00000000000000000000.log", "00000000000000000000.index",
          "00000000000000000000.timeindex", "00000000000000000010.log",
          "00000000000000000010.index", "00000000000000000010.timeindex",
          "00000000000000000010.snapshot", "00000000000000000020.log", "00000000000000000020.index",
          "00000000000000000020.timeindex", "00000000000000000020.snapshot",
          "00000000000000000030.snapshot", "leader-epoch-checkpoint", "partition.metadata"}) {
        world.files.put(kFolder + name, golden(std::string("idx.") + name));
    }
}

void append_bytes(World& world, const std::string& name, BytesView more) {
    Bytes bytes = world.files.contents(kFolder + name);
    bytes.insert(bytes.end(), more.begin(), more.end());
    world.files.put(kFolder + name, bytes);
}

const std::string kFirstLog = kFolder + "00000000000000000000.log";

// As a loss of power may: the last batch of the first segment is gone. Returns where the second one begins.
std::int64_t lose_end_of_first_segment(World& world) {
    world.writer->open_files()->close_all();
    Bytes bytes = world.files.contents(kFirstLog);
    const std::size_t batch = make_batch().size();
    const std::size_t batches = bytes.size() / batch;
    REQUIRE((batches > 1 && bytes.size() == batches * batch));
    REQUIRE(world.files.exists(kFolder +
                               segment_file_name(static_cast<std::int64_t>(batches), kLogSuffix)));
    bytes.resize(bytes.size() - batch);
    world.files.put(kFirstLog, bytes);
    return static_cast<std::int64_t>(batches);
}

}  // namespace

TEST_CASE("A folder that a Java broker closed is opened as it is") {
    World world;
    put_golden(world);
    auto log =
        world.open(small_segments(), {.clean = true, .recovery_point = 30, .high_watermark = 30});
    REQUIRE(log->log_end_offset() == 30);
    REQUIRE(log->high_watermark() == 30);
    REQUIRE(log->segment_starts().size() == 3);
    REQUIRE(log->epochs().latest() == 0);
    REQUIRE(log->topic_id());
    REQUIRE(log->producers().producers().size() == 1);
    REQUIRE(log->producers().producers().begin()->second.last_sequence() == 29);
    REQUIRE(read_all(world, *log, 0).size() == 3 * 980);
}

TEST_CASE("An untouched folder ends at its snapshot only where the checkpoint says so too") {
    World world;
    put_golden(world);
    const std::int64_t checkpoint = GENERATE(0, 20, 30);
    auto log = world.open(
        small_segments(),
        {.clean = true, .recovery_point = checkpoint, .high_watermark = 30, .is_untouched = true});
    REQUIRE(world.writer->open_files()->open_count() == (checkpoint == 30 ? 0 : 3));
    REQUIRE(log->producers().producers().begin()->second.last_sequence() == 29);
    REQUIRE(append(*log, make_batch()).first_offset == 30);
    REQUIRE(Reader(*log).offset_of_max_timestamp().value().value().offset ==
            25);  // later ones share its time
}

TEST_CASE("A folder that a Java broker left at a crash is recovered from the recovery point") {
    World world;
    put_golden(world);
    // The indexes of the active segment are as large as they were made, with zeros behind the entries.
    append_bytes(world, "00000000000000000020.index", Bytes(1 << 20));
    append_bytes(world, "00000000000000000020.timeindex", Bytes(12 << 10));
    append_bytes(world, "00000000000000000020.log", Bytes(50, std::byte{7}));
    auto log = world.open(small_segments(), {.recovery_point = 20, .high_watermark = 25});
    REQUIRE(log->log_end_offset() == 30);
    REQUIRE(log->high_watermark() == 25);
    REQUIRE(log->durability().synced_end() == 30);
    world.settle();
    REQUIRE(log->parts().close());
    for (const char* name : {"00000000000000000020.log", "00000000000000000020.index",
                             "00000000000000000020.timeindex", "00000000000000000030.snapshot"}) {
        INFO(name);
        REQUIRE(to_hex(world.files.contents(kFolder + name)) ==
                to_hex(golden(std::string("idx.") + name)));
    }
}

TEST_CASE("Zeros behind the entries of an index are noticed though the marker says clean") {
    World world;
    put_golden(world);
    append_bytes(world, "00000000000000000000.index", Bytes(800));
    auto log = world.open(small_segments(), {.clean = true, .recovery_point = 30});
    REQUIRE(Reader(*log).read({7, 30, 10, true})->base_offset <= 7);
    log->set_high_watermark(30);
    world.settle();
    REQUIRE(to_hex(world.files.contents(kFolder + "00000000000000000000.index")) ==
            to_hex(golden("idx.00000000000000000000.index")));
}

TEST_CASE("A damaged batch in the middle cuts the log there and drops later segments") {
    World world;
    put_golden(world);
    Bytes bytes = golden("idx.00000000000000000010.log");
    bytes[500] ^= std::byte{1};
    world.files.put(kFolder + "00000000000000000010.log", bytes);
    auto log = world.open(small_segments(), {.recovery_point = 0});
    REQUIRE(log->log_end_offset() > 10);
    REQUIRE(log->log_end_offset() < 20);
    REQUIRE(log->segment_starts().size() == 2);
    REQUIRE_FALSE(world.files.exists(kFolder + "00000000000000000020.log"));
    REQUIRE(log->producers().producers().begin()->second.last_sequence() ==
            log->log_end_offset() - 1);
    REQUIRE(append(*log, make_batch()).first_offset == log->log_end_offset() - 1);
}

TEST_CASE("Damage below the recovery point is not looked for") {
    World world;
    put_golden(world);
    Bytes bytes = golden("idx.00000000000000000000.log");
    bytes[500] ^= std::byte{1};
    world.files.put(kFolder + "00000000000000000000.log", bytes);
    auto log = world.open(small_segments(), {.recovery_point = 25});
    REQUIRE(log->log_end_offset() == 30);
}

TEST_CASE("A wrong checksum ends the log only at or above the recovery point") {
    const auto [damaged, end] = GENERATE(std::pair(23, 30), std::pair(24, 30), std::pair(25, 25));
    World world;
    put_golden(world);
    Bytes bytes = golden("idx.00000000000000000020.log");
    bytes.at(static_cast<std::size_t>(damaged - 20) * 98 + 90) ^= std::byte{1};
    world.files.put(kFolder + "00000000000000000020.log", bytes);
    auto log = world.open(small_segments(), {.recovery_point = 25});
    REQUIRE(log->log_end_offset() == end);
    REQUIRE(log->producers().producers().begin()->second.last_sequence() == end - 1);
}

TEST_CASE("Damage that only batches with wrong offsets follow is set aside with them") {
    World world;
    Bytes bytes(100, std::byte{0x5a});
    for (const int offset : {9, 3}) {
        Bytes batch = make_batch();
        batch[7] = static_cast<std::byte>(offset);
        bytes.insert(bytes.end(), batch.begin(), batch.end());
    }
    bytes.back() ^= std::byte{1};
    world.files.put(kFirstLog, bytes);
    const auto log = world.open(small_segments(), {.recovery_point = 7});
    REQUIRE(log->log_end_offset() == 0);
    REQUIRE(log->size_bytes() == 0);
    REQUIRE(log->damage().empty());
    fill(*log, 1);
    REQUIRE(read_all(world, *log, 0).size() == make_batch().size());
}

TEST_CASE("A cut into the first batch of a segment takes the damage before it too") {
    World world;
    world.files.put(kFirstLog, Bytes(100, std::byte{0x5a}));
    append_bytes(world, "00000000000000000000.log", make_batch({.records = 2}));
    const auto log = world.open(small_segments(), {.recovery_point = 2});
    REQUIRE(log->log_end_offset() == 2);
    REQUIRE(world.truncate(*log, 1));
    REQUIRE(log->log_end_offset() == 0);
    REQUIRE(log->size_bytes() == 0);
}

TEST_CASE("A last segment with records does not end at the snapshot of its base offset") {
    World world;
    put_golden(world);
    REQUIRE(world.files.remove(kFolder + "00000000000000000030.snapshot"));
    const auto log =
        world.open(small_segments(), {.clean = true, .recovery_point = 20, .is_untouched = true});
    REQUIRE(log->log_end_offset() == 30);
}

TEST_CASE("Missing indexes are built again") {
    World world;
    put_golden(world);
    REQUIRE(world.files.remove(kFolder + "00000000000000000010.index"));
    REQUIRE(world.files.remove(kFolder + "00000000000000000010.timeindex"));
    auto log = world.open(small_segments(), {.clean = true, .recovery_point = 30});
    REQUIRE(Reader(*log).read({17, 30, 10, true})->size > 0);
    REQUIRE(to_hex(world.files.contents(kFolder + "00000000000000000010.index")) ==
            to_hex(golden("idx.00000000000000000010.index")));
    REQUIRE(to_hex(world.files.contents(kFolder + "00000000000000000010.timeindex")) ==
            to_hex(golden("idx.00000000000000000010.timeindex")));
}

TEST_CASE("Leftovers of deletions and unfinished cleanings go, orphaned indexes too") {
    World world;
    put_golden(world);
    world.files.put(kFolder + "00000000000000000003.log.deleted", Bytes(5));
    world.files.put(kFolder + "00000000000000000010.log.cleaned", Bytes(5));
    world.files.put(kFolder + "00000000000000000044.index", Bytes(8));
    world.files.put(kFolder + "millrace.repair.tmp", Bytes(5));
    auto log = world.open(small_segments(), {.clean = true, .recovery_point = 30});
    REQUIRE_FALSE(world.files.exists(kFolder + "00000000000000000003.log.deleted"));
    REQUIRE_FALSE(world.files.exists(kFolder + "00000000000000000010.log.cleaned"));
    REQUIRE_FALSE(world.files.exists(kFolder + "00000000000000000044.index"));
    REQUIRE_FALSE(world.files.exists(kFolder + "millrace.repair.tmp"));
    REQUIRE(log->log_end_offset() == 30);
}

TEST_CASE("A finished cleaning is put in the place of the segments it covers") {
    World world;
    put_golden(world);
    // One cleaned segment that holds the first batch of 0 and the whole of 10.
    Bytes merged = golden("idx.00000000000000000000.log");
    merged.resize(parse_batch_header(merged)->size);
    const Bytes second = golden("idx.00000000000000000010.log");
    merged.insert(merged.end(), second.begin(), second.end());
    world.files.put(kFolder + "00000000000000000000.log.swap", merged);
    world.files.put(kFolder + "00000000000000000000.index.swap", Bytes{});
    auto log = world.open(small_segments(), {.clean = true, .recovery_point = 30});
    REQUIRE(log->segment_starts().size() == 2);
    REQUIRE(log->log_end_offset() == 30);
    REQUIRE(read_all(world, *log, 0).size() == merged.size() + 980);
}

TEST_CASE("A log that ends below its checkpointed start begins anew at the start") {
    World world;
    put_golden(world);
    world.files.put(kFolder + "leader-epoch-checkpoint", as_bytes("0\n1\n0 40\n"));
    auto log = world.open(small_segments(), {.recovery_point = 0, .log_start_offset = 40});
    REQUIRE(log->log_start_offset() == 40);
    REQUIRE(log->log_end_offset() == 40);
    world.settle();
}

TEST_CASE("A last segment whose batches belong before it is emptied") {
    World world;
    world.files.put(kFolder + "00000000000000000000.log", make_batch({.records = 3}));
    world.files.put(kFolder + "00000000000000000010.log", make_batch({.records = 3}));
    auto log = world.open({}, {.clean = true, .recovery_point = 13});
    log->invariants();
    REQUIRE(log->log_end_offset() == 10);
    world.settle();
}

TEST_CASE("A snapshot of producers without a segment is removed") {
    World world;
    world.files.put(kFolder + "00000000000000000010.snapshot", Bytes(56));
    auto log = world.open();
    log->invariants();
    REQUIRE(log->log_end_offset() == 0);
    REQUIRE_FALSE(world.files.exists(kFolder + "00000000000000000010.snapshot"));
    world.settle();
}

TEST_CASE("A broken producer snapshot is given up for the one before") {
    World world;
    put_golden(world);
    world.files.put(kFolder + "00000000000000000030.snapshot", Bytes(56));
    auto log = world.open(small_segments(), {.clean = true, .recovery_point = 30});
    REQUIRE(log->producers().producers().begin()->second.last_sequence() == 29);
}

TEST_CASE("A snapshot that knows of later batches is given up for the one before") {
    World world;
    put_golden(world);
    world.files.put(kFolder + "00000000000000000020.snapshot",
                    world.files.contents(kFolder + "00000000000000000030.snapshot"));
    REQUIRE(world.files.remove(kFolder + "00000000000000000030.snapshot"));
    auto log = world.open(small_segments(), {.clean = true, .recovery_point = 30});
    log->invariants();
    REQUIRE(log->producers().producers().begin()->second.last_sequence() == 29);
    REQUIRE_FALSE(world.files.exists(kFolder + "00000000000000000020.snapshot"));
}

TEST_CASE("What was closed is the same when opened again") {
    World world;
    {
        auto log = world.open(small_segments());
        fill(*log, 40);
        log->set_high_watermark(33);
        world.settle();
        REQUIRE(log->parts().close());
    }
    auto log =
        world.open(small_segments(), {.clean = true, .recovery_point = 40, .high_watermark = 33});
    REQUIRE(log->log_end_offset() == 40);
    REQUIRE(log->high_watermark() == 33);
    REQUIRE((*Reader(*log).offset_for_timestamp(1025, kNoLimit))->offset == 25);
    fill(*log, 1);
    REQUIRE(log->log_end_offset() == 41);
}

TEST_CASE("What a process that died has written is on the disk before it is shown") {
    World world;
    {
        auto log = world.open(small_segments());
        fill(*log, 30);
        REQUIRE(log->parts().queue()->drain());
        REQUIRE(log->durability().synced_end() == 0);
    }
    world.writer->open_files()->close_all();
    REQUIRE(world.open(small_segments())->log_end_offset() == 30);
    world.crash();
    REQUIRE(world.open(small_segments())->log_end_offset() == 30);
}

TEST_CASE("A segment that lost its end to a power failure is the last one") {
    World world;
    LogConfig config = small_segments();
    {
        auto log = world.open(config);
        fill(*log, 30);
        world.settle();
    }
    const std::int64_t second = lose_end_of_first_segment(world);

    config.cleanup_compact = GENERATE(false, true);
    const std::int64_t recovery_point = GENERATE(0, 30);
    // Java's compaction leaves such holes, whatever the settings are now. It notes how far it came a little later.
    const std::int64_t cleaned_to = GENERATE(0, 30);
    const bool was_compacted = GENERATE(false, true);
    if (was_compacted) {
        world.files.put(kFirstLog + ".deleted", Bytes(1));
    }
    auto log = world.open(config, {.recovery_point = recovery_point, .cleaned_to = cleaned_to});
    const bool cut = recovery_point == 0 && cleaned_to == 0 && !was_compacted;
    REQUIRE(log->log_end_offset() == (cut ? second - 1 : 30));
    REQUIRE(append(*log, make_batch()).first_offset == log->log_end_offset() - 1);
}

TEST_CASE("A segment that was made anew after a cut does not count as compacted") {
    World world;
    {
        auto log = world.open(small_segments());
        fill(*log, 30);
        REQUIRE(log->truncate_fully_and_start_at(0));
        fill(*log, 30);
        world.settle();
    }
    const std::int64_t second = lose_end_of_first_segment(world);
    REQUIRE(world.open(small_segments())->log_end_offset() == second - 1);
}

TEST_CASE("A crash at any step of a cut through several segments leaves no gap") {
    const std::int64_t end_offset = GENERATE(5, 0);
    const bool loses_power = GENERATE(false, true);
    for (int steps = 0, taken = 0; taken >= steps; ++steps) {
        World world;
        auto log = world.open(small_segments());
        fill(*log, 50);
        log->durability().sync_soon();
        world.settle();
        const Bytes whole = read_all(world, *log, 0);
        taken = 0;
        world.files.set_fault([&](std::string_view, const std::string&) {
            return taken++ < steps ? std::nullopt : std::optional(Error{Errc::io_error, "killed"});
        });
        (void)world.truncate(*log, end_offset);
        log.reset();
        world.settle();
        world.files.set_fault(nullptr);
        world.writer->open_files()->close_all();
        if (loses_power) {
            world.crash();
        }
        log = world.open(small_segments(), {.recovery_point = 50});
        const std::size_t bytes =
            whole.size() / 50 * static_cast<std::size_t>(log->log_end_offset());
        REQUIRE(log->log_start_offset() == 0);
        REQUIRE(log->log_end_offset() >= end_offset);
        REQUIRE(std::ranges::equal(read_all(world, *log, 0), BytesView(whole).first(bytes)));
    }
}

// Its followers begin segments at the first offset that they append.
TEST_CASE("Holes between the segments of a Java broker that died are kept") {
    const bool is_preallocated = GENERATE(false, true);
    World world;
    world.files.put(kFirstLog, make_batch({.records = 10}));
    world.files.put(kFolder + "00000000000000000020.log", make_batch({.records = 10}, {}, 20));
    world.files.put(kFolder + "00000000000000000020.index", Bytes(is_preallocated ? 10 << 20 : 80));
    REQUIRE(world.open()->log_end_offset() == (is_preallocated ? 30 : 10));
}

TEST_CASE("A follower of a compacted log is whole after a crash") {
    // No segment reaches from 0 to the greater one.
    const std::int64_t second = GENERATE(std::int64_t{20}, std::int64_t{1} << 32);
    World world;
    LogConfig config = small_segments();
    config.cleanup_compact = true;
    {
        auto log = world.open(config);
        for (const std::int64_t offset : {std::int64_t{0}, second}) {
            const Bytes batch = make_batch({.records = 10, .value_bytes = 80}, {}, offset);
            REQUIRE(log->append_as_follower(batch, 0).ok());
            log->invariants();
        }
        REQUIRE(log->segment_starts().size() == 2);
        world.settle();
    }
    world.writer->open_files()->close_all();
    REQUIRE(world.open(config)->log_end_offset() == second + 10);
}

TEST_CASE("An aborted transaction is listed again after a crash") {
    World world;
    std::int64_t recovery_point = 0;
    {
        auto log = world.open();
        append(*log, make_batch({.records = 2}, {9, 0, 0, true}));
        append(*log, make_marker(9, 0, false), 0, AppendOrigin::coordinator);
        log->durability().sync_soon();
        world.settle();
        recovery_point = log->durability().synced_end();
    }
    world.crash();
    auto log = world.open({}, {.recovery_point = recovery_point, .high_watermark = 3});
    REQUIRE(log->log_end_offset() == 3);
    REQUIRE(Reader(*log).aborted_transactions(0, 3)->size() == 1);
    REQUIRE(log->last_stable_offset() == 3);
}

TEST_CASE("After a clean start a producer may repeat its last five batches once they are read") {
    World world;
    std::vector<Bytes> sent;
    {
        auto log = world.open(small_segments());
        for (int i = 0; i < 12; ++i) {
            sent.push_back(make_batch({.value_bytes = 300}, {5, 0, i}));
            REQUIRE(append(*log, sent.back()).ok());
        }
        world.settle();
        REQUIRE(log->parts().close());
    }
    auto log =
        world.open(small_segments(), {.clean = true, .recovery_point = 12, .high_watermark = 12});
    const auto out_of_order = kafka::ErrorCode::out_of_order_sequence_number;
    REQUIRE(append(*log, make_batch({}, {5, 0, 13})).error == out_of_order);
    REQUIRE(append(*log, sent[7]).error == kafka::ErrorCode::request_timed_out);
    world.settle();
    REQUIRE(append(*log, sent[7]).duplicate);
    REQUIRE(append(*log, sent[6]).error == out_of_order);
}

TEST_CASE("After a crash a producer may repeat each of its last five batches") {
    World world;
    const LogConfig config = small_segments();
    std::vector<Bytes> sent;
    {
        auto log = world.open(config);
        for (int i = 0; i < 12; ++i) {
            sent.push_back(make_batch({.value_bytes = 300}, {5, 0, i}));
            REQUIRE(append(*log, sent.back()).first_offset == i);
        }
        log->durability().sync_soon();
        world.settle();
        REQUIRE(log->segment_starts().size() > 4);
    }
    world.crash();
    auto log = world.open(config, {.recovery_point = 12, .high_watermark = 12});
    const bool is_cut = GENERATE(false, true);
    if (is_cut) {
        REQUIRE(world.truncate(*log, 10));
    }
    const int end = is_cut ? 10 : 12;
    for (int i = end - 5; i < end; ++i) {
        const AppendResult again = append(*log, sent[static_cast<std::size_t>(i)]);
        REQUIRE(again.duplicate);
        REQUIRE(again.first_offset == i);
    }
    world.settle();
}

// Random appends, flushes, truncations and crashes: what a flush covered is there afterwards, byte for byte.
TEST_CASE("Whatever was flushed survives any crash") {
    for (std::uint64_t seed = 1; seed <= 60; ++seed) {
        INFO("seed " << seed);
        Random random(seed);
        World world;
        LogConfig config = small_segments();
        Bytes flushed;  // all bytes known to be durable
        std::int64_t flushed_end = 0;
        std::int64_t checkpoint = 0;  // a recovery point that was written some time ago
        auto log = world.open(config);
        for (int life = 0; life < 4; ++life) {
            for (int step = 0; step < 40; ++step) {
                const auto what = random.below(10);
                if (what < 7) {
                    Content content{.records = static_cast<int>(1 + random.below(4)),
                                    .timestamp = 1000 + step,
                                    .value_bytes = random.below(120)};
                    REQUIRE(append(*log, make_batch(content)).ok());
                } else if (what < 9) {
                    log->durability().sync_soon();
                    if (random.chance(0.7)) {
                        world.settle();
                        flushed = read_all(world, *log, 0);
                        flushed_end = log->log_end_offset();
                        REQUIRE(log->durability().synced_end() == flushed_end);
                    }
                } else {
                    checkpoint = log->durability().synced_end();
                }
                log->invariants();
            }
            log.reset();
            world.crash();
            const std::string active = kFolder + "00000000000000000000.log";
            if (random.chance(0.5) && world.files.exists(active)) {
                Bytes torn(random.below(200), std::byte{0x5a});
                const auto entries = world.files.list("/logs/t-0");
                std::string last;
                for (const auto& entry : *entries) {
                    last = entry.name.ends_with(".log") ? entry.name : last;
                }
                append_bytes(world, last, torn);
            }
            log = world.open(config, {.recovery_point = checkpoint});
            REQUIRE(log->log_end_offset() >= flushed_end);
            const Bytes all = read_all(world, *log, 0);
            REQUIRE(all.size() >= flushed.size());
            REQUIRE(std::equal(flushed.begin(), flushed.end(), all.begin()));
            checkpoint = std::min(checkpoint, log->log_end_offset());
            for (std::int64_t offset = 0; offset < log->log_end_offset(); offset += 3) {
                const auto read = Reader(*log).read({offset, log->log_end_offset(), 1, true});
                REQUIRE(read);
                REQUIRE(read->base_offset <= offset);
                REQUIRE(read->end_offset > offset);
            }
        }
    }
}

TEST_CASE("After an orderly end a log remembers its newest time, whatever comes then") {
    World world;
    {
        auto log = world.open();
        REQUIRE(append(*log, make_batch({.timestamp = 9000})).ok());
        world.settle();
        REQUIRE(log->parts().close());
    }
    world.writer->open_files()->close_all();
    auto log = world.open({}, {.clean = true, .recovery_point = 1, .high_watermark = 1});
    REQUIRE(append(*log, make_batch({.timestamp = 5000})).ok());
    const auto found = Reader(*log).offset_for_timestamp(8000, 2);
    REQUIRE(found);
    REQUIRE(*found);
    REQUIRE((*found)->offset == 0);
    REQUIRE((*found)->timestamp == 9000);
}

TEST_CASE("a search by time looks into compressed messages of old formats") {
    kafka::RecordBatchBuilder builder({.codec = kafka::Codec::gzip});
    for (const std::int64_t time : {1000, 2000, 3000}) {
        builder.add({.timestamp = time, .key = {}, .value = as_bytes("v"), .headers = {}});
    }
    const Bytes batch = builder.build();
    World world;
    world.files.put(kFolder + "00000000000000000000.log",
                    *kafka::message_set_of_batches(
                        batch, {.magic = 1, .first_offset = 0, .inflated_bytes_max = 1 << 20}));
    const auto log = world.open(small_segments(), {});
    REQUIRE(log->log_end_offset() == 3);
    REQUIRE((*Reader(*log).offset_for_timestamp(0, kNoLimit))->offset == 0);
    REQUIRE((*Reader(*log).offset_for_timestamp(1500, kNoLimit))->offset == 1);
    REQUIRE((*Reader(*log).offset_of_max_timestamp())->offset == 2);
}

}  // namespace recovery_test
