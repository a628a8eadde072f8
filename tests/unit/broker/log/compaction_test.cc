// The compaction of a whole log: against a model of its records, through crashes at every step, beside cuts and readers.
#include <map>
#include <set>

#include "broker/log/directory/cleaner.h"
#include "tests/unit/broker/log/fixture.h"

namespace compaction_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

const std::string kFolder = "/logs/t-0/";
constexpr std::int64_t kRetention = 60'000;

LogConfig compacted() {
    LogConfig config;
    config.cleanup_delete = false;
    config.cleanup_compact = true;
    config.segment_bytes = 2000;
    config.index_interval_bytes = 200;
    config.delete_retention_ms = kRetention;
    return config;
}

struct Known {
    std::string key;
    std::optional<std::string> value;
    std::int64_t timestamp = 0;

    bool operator==(const Known&) const = default;
};

// What was appended, by offset.
struct Model {
    std::map<std::int64_t, Known> records;
    std::uint64_t keys = 12;  // that are written
    std::set<std::string>
        lost;  // keys whose last record was cut off: those before may have been compacted away

    std::map<std::string, std::int64_t> last_offsets() const {
        std::map<std::string, std::int64_t> last;
        for (const auto& [offset, record] : records) {
            last[record.key] = offset;
        }
        return last;
    }
    void cut(std::int64_t end) {
        for (const auto& [key, offset] : last_offsets()) {
            if (offset >= end) {
                lost.insert(key);
            }
        }
        std::erase_if(records, [&](const auto& entry) { return entry.first >= end; });
    }
};

void append_random(PartitionLog& log, Random& random, Model& model) {
    kafka::BatchOptions options;
    options.codec = random.chance(0.3) ? kafka::Codec::snappy : kafka::Codec::none;
    kafka::RecordBatchBuilder builder(options);
    std::vector<Known> batch(1 + random.below(4));
    for (Known& record : batch) {
        record.key = "key" + std::to_string(random.below(model.keys));
        record.timestamp = random.between(1000, 9000);
        if (!random.chance(0.2)) {
            record.value = std::string(random.below(60), 'v') + std::to_string(random.next());
        }
        builder.add({.timestamp = record.timestamp,
                     .key = as_bytes(record.key),
                     .value = record.value ? std::optional(as_bytes(*record.value)) : std::nullopt,
                     .headers = {}});
    }
    const AppendResult result = append(log, builder.build());
    REQUIRE(result.ok());
    for (std::size_t i = 0; i < batch.size(); ++i) {
        model.records[result.first_offset + static_cast<std::int64_t>(i)] = batch[i];
        model.lost.erase(batch[i].key);
    }
}

void fill(World& world, PartitionLog& log, Random& random, Model& model, int batches = 60) {
    for (int i = 0; i < batches; ++i) {
        append_random(log, random, model);
    }
    log.durability().sync_soon();
    world.settle();
    log.set_high_watermark(log.log_end_offset());
}

CompactionJob job(std::optional<Result<CompactionReport>>& outcome,
                  std::uint64_t memory = 1 << 20) {
    return {.lane = runtime::DiskLane{7},
            .key_memory_bytes = memory,
            .load_factor = 0.9,
            .piece_bytes = 700,
            .pause = [](std::uint64_t) { return Duration{}; },
            .then = [&outcome](const auto& report) { outcome = report; }};
}

Result<CompactionReport> compact(World& world, PartitionLog& log, std::uint64_t memory = 1 << 20) {
    std::optional<Result<CompactionReport>> outcome;
    broker::log::compact(log.parts(), compaction_plan_of(log.parts()), job(outcome, memory));
    world.settle();
    log.invariants();
    REQUIRE(outcome);
    return *outcome;
}

std::map<std::int64_t, Known> records_of(World& world, PartitionLog& log) {
    std::map<std::int64_t, Known> found;
    const Bytes bytes = read_all(world, log, log.log_start_offset());
    kafka::BatchReader batches(bytes);
    while (batches.next()) {
        REQUIRE(batches.batch().checksum_holds());
        auto records = *kafka::RecordReader::open(batches.batch(), 1 << 20);
        while (records.next()) {
            const kafka::Record& record = records.record();
            REQUIRE((found.empty() || record.offset > found.rbegin()->first));
            found[record.offset] = {
                to_text(*record.key),
                record.value ? std::optional(to_text(*record.value)) : std::nullopt,
                record.timestamp};
        }
        REQUIRE(records.status());
    }
    REQUIRE(batches.status());
    REQUIRE(batches.rest().empty());
    return found;
}

// Every record is as it was, and of each key the last one is there; with has_tombstones those without a value, too.
void check(World& world, PartitionLog& log, const Model& model, bool has_tombstones = true) {
    const auto found = records_of(world, log);
    for (const auto& [offset, record] : found) {
        REQUIRE(model.records.at(offset) == record);
    }
    for (const auto& [key, offset] : model.last_offsets()) {
        if ((model.records.at(offset).value || has_tombstones) && !model.lost.contains(key)) {
            INFO(key);
            REQUIRE(found.contains(offset));
        }
    }
}

// Batches of one record each, all with keys of their own, and a segment behind them.
void fill_with_values(World& world, PartitionLog& log, int batches, BytesView value,
                      kafka::Codec codec) {
    for (int i = 0; i < batches; ++i) {
        const std::string key = "key" + std::to_string(i);
        kafka::RecordBatchBuilder builder({.codec = codec});
        builder.add({.timestamp = 1000, .key = as_bytes(key), .value = value, .headers = {}});
        REQUIRE(append(log, builder.build()).ok());
    }
    REQUIRE(roll(log));
    log.durability().sync_soon();
    world.settle();
    log.set_high_watermark(log.log_end_offset());
}

}  // namespace

TEST_CASE("A compacted log holds the last record of each key, and every offset can be read from") {
    Random random(static_cast<std::uint64_t>(GENERATE(range(1, 9))));
    // There may be more keys than have room at a time.
    const bool is_wide = random.chance(0.5);
    const std::uint64_t memory = is_wide ? 1 : 1 << 20;
    World world;
    Model model;
    model.keys = is_wide ? 200 : 12;
    auto log = world.open(compacted());
    for (int round = 0; round < 4; ++round) {
        fill(world, *log, random, model);
        const std::int64_t end = log->log_end_offset();
        const std::int64_t before = log->cleaned_to().value_or(0);
        const std::uint64_t size = log->size_bytes();
        REQUIRE(compact(world, *log, memory));
        REQUIRE(log->cleaned_to().value() > before);
        REQUIRE(log->log_end_offset() == end);
        REQUIRE((is_wide || log->size_bytes() < size));
        check(world, *log, model);
        for (std::int64_t offset = 0; offset < end; ++offset) {
            const auto read = Reader(*log).read({offset, end, 100, true});
            REQUIRE(read);
            REQUIRE(read->size > 0);
            REQUIRE(read->end_offset > offset);
        }
    }
    // Below the active segment each key is there once.
    const std::int64_t active = log->ends().active_segment;
    std::map<std::string, int> times;
    while (log->cleaned_to().value() < active) {
        REQUIRE(compact(world, *log, memory));
    }
    for (const auto& [offset, record] : records_of(world, *log)) {
        times[record.key] += offset < active ? 1 : 0;
    }
    for (const auto& [key, count] : times) {
        REQUIRE(count <= 1);
    }
    REQUIRE(log->parts().close());
    world.writer->open_files()->close_all();
    auto again = world.open(compacted(), {.clean = true, .high_watermark = log->log_end_offset()});
    check(world, *again, model);
}

TEST_CASE("Tombstones go when delete.retention.ms has passed since they were compacted") {
    Random random(5);
    World world;
    Model model;
    auto log = world.open(compacted());
    fill(world, *log, random, model);
    REQUIRE(compact(world, *log));
    const std::int64_t first_end = log->cleaned_to().value();
    const auto count = [&] {
        int tombstones = 0;
        for (const auto& [offset, record] : records_of(world, *log)) {
            tombstones += offset < first_end && !record.value ? 1 : 0;
        }
        return tombstones;
    };
    REQUIRE(count() > 0);
    world.loop.advance(std::chrono::milliseconds(kRetention));
    fill(world, *log, random, model);
    REQUIRE(compact(world, *log));
    REQUIRE(count() == 0);
    check(world, *log, model, false);
}

// A process that dies leaves what it has done; with the power goes what was not synced.
TEST_CASE("A compaction may end at any step, and the log is whole") {
    const bool loses_power = GENERATE(false, true);
    int steps = 1;
    for (int last = 0; last < steps; ++last) {
        INFO("after step " << last);
        Random random(3);
        World world;
        Model model;
        std::int64_t end = 0;
        {
            auto log = world.open(compacted());
            fill(world, *log, random, model, 40);
            end = log->log_end_offset();
            // Left by a compaction that failed before.
            world.files.put(kFolder + "00000000000000000005.log.cleaned", Bytes(1));
            int step = 0;
            world.files.set_fault([&](std::string_view,
                                      const std::string&) -> std::optional<Error> {
                return step++ < last ? std::nullopt
                                     : std::optional(Error{Errc::io_error, "the process is dead"});
            });
            std::optional<Result<CompactionReport>> outcome;
            broker::log::compact(log->parts(), compaction_plan_of(log->parts()), job(outcome));
            world.settle();
            steps = outcome && *outcome ? last : last + 2;
            world.files.set_fault(nullptr);
        }
        if (loses_power) {
            world.files.crash();
        }
        world.writer->open_files()->close_all();
        auto log = world.open(compacted(),
                              {.recovery_point = last % 2 == 0 ? 0 : end, .high_watermark = end});
        REQUIRE(log->log_end_offset() == end);
        check(world, *log, model);
        log->durability().sync_soon();
        world.settle();
        REQUIRE(compact(world, *log));
        check(world, *log, model);
        for (const auto& entry : *world.files.list("/logs/t-0")) {
            REQUIRE_FALSE(entry.name.ends_with(".cleaned"));
            REQUIRE_FALSE(entry.name.ends_with(".swap"));
        }
    }
    REQUIRE(steps > 20);
}

TEST_CASE("A log that is cut while it is compacted stays as the cut left it") {
    // After so many pieces of disk work.
    for (int pieces = 0;; ++pieces) {
        INFO("after piece " << pieces);
        Random random(4);
        World world;
        Model model;
        auto log = world.open(compacted());
        fill(world, *log, random, model, 40);
        std::optional<Result<CompactionReport>> outcome;
        broker::log::compact(log->parts(), compaction_plan_of(log->parts()), job(outcome));
        for (int i = 0; i < pieces && !outcome; ++i) {
            REQUIRE((world.disk.run_one(runtime::DiskLane{7}) || world.disk.run_unordered()));
            world.loop.run_until_idle();
        }
        if (outcome) {
            REQUIRE(pieces > 10);
            break;
        }
        const bool was_complete = log->cleaned_to().has_value();  // but for its retention
        REQUIRE(world.truncate(*log, log->ends().active_segment / 2));
        const std::int64_t end = log->log_end_offset();
        model.cut(end);
        world.settle();
        REQUIRE(outcome);
        REQUIRE((was_complete || outcome->error().code == Errc::conflict));
        REQUIRE(world.failures.empty());
        fill(world, *log, random, model, 5);
        check(world, *log, model);
        world.crash();
        auto again = world.open(compacted(), {.recovery_point = end});
        again->invariants();
        REQUIRE(again->log_end_offset() == log->log_end_offset());
        check(world, *again, model);
    }
}

TEST_CASE("Readers keep what they hold while segments are replaced") {
    Random random(6);
    World world;
    Model model;
    auto log = world.open(compacted());
    fill(world, *log, random, model);
    const auto held = *Reader(*log).read({0, log->log_end_offset(), 1 << 20, true});
    const auto bytes = [&] {
        Bytes all(held.size);
        REQUIRE(*held.file->read_at(held.position, all) == held.size);
        return all;
    };
    const Bytes before = bytes();
    REQUIRE(compact(world, *log));
    world.loop.advance(std::chrono::hours(1));
    world.settle();
    REQUIRE(bytes() == before);
}

TEST_CASE("A producer goes on with its sequence after its records were compacted") {
    World world;
    auto log = world.open(compacted());
    const auto write = [&](std::int32_t sequence, std::int64_t id) {
        return append(
            *log, make_batch({.value_bytes = 100}, {.id = id, .epoch = 0, .sequence = sequence}));
    };
    REQUIRE(write(0, 1).ok());
    REQUIRE(write(1, 1).ok());
    for (int i = 0; i < 40; ++i) {
        REQUIRE(write(i, 2).ok());
    }
    log->durability().sync_soon();
    world.settle();
    log->set_high_watermark(log->log_end_offset());
    REQUIRE(compact(world, *log));
    world.crash();
    // Without snapshots everything is found in the batches.
    for (const auto& entry : *world.files.list("/logs/t-0")) {
        if (entry.name.ends_with(".snapshot")) {
            REQUIRE(world.files.remove(kFolder + entry.name));
        }
    }
    log = world.open(compacted());
    REQUIRE(write(1, 1).duplicate);
    REQUIRE(write(3, 1).error == kafka::ErrorCode::out_of_order_sequence_number);
    REQUIRE(write(2, 1).ok());
    REQUIRE(write(40, 2).ok());
}

TEST_CASE("Deleted records of a compacted log stay deleted, and their segments go") {
    Random random(7);
    World world;
    Model model;
    LogConfig config = compacted();
    config.cleanup_delete = true;  // DeleteRecords is refused without it
    config.retention_ms = -1;
    auto log = world.open(config);
    fill(world, *log, random, model);
    REQUIRE(compact(world, *log));
    const std::int64_t start = log->ends().active_segment / 2;
    REQUIRE(log->advance_log_start_offset(start));
    fill(world, *log, random, model);
    REQUIRE(world.retain(*log));
    REQUIRE(compact(world, *log));
    REQUIRE(log->log_start_offset() == start);
    REQUIRE_FALSE(Reader(*log).read({start - 1, start, 100, true}));
    check(world, *log, model);
    REQUIRE(log->advance_log_start_offset(log->ends().active_segment));
    REQUIRE(*world.retain(*log));
    REQUIRE(log->ends().first_segment == log->ends().active_segment);
    REQUIRE(compact(world, *log).error().code == Errc::conflict);  // nothing is left to do
}

TEST_CASE("Retention waits until a log is compacted") {
    Random random(10);
    World world;
    Model model;
    LogConfig config = compacted();
    config.cleanup_delete = true;
    config.retention_ms = -1;
    auto log = world.open(config);
    fill(world, *log, random, model);
    std::optional<Result<CompactionReport>> outcome;
    broker::log::compact(log->parts(), compaction_plan_of(log->parts()), job(outcome));
    for (int i = 0; i < 5; ++i) {
        REQUIRE(world.disk.run_one(runtime::DiskLane{7}));
        world.loop.run_until_idle();
    }
    config.retention_ms = 1;
    log->set_config(config);
    REQUIRE_FALSE(*apply_retention(log->parts()));
    REQUIRE_FALSE(outcome);
    world.settle();
    REQUIRE(outcome);
    REQUIRE(*outcome);
    REQUIRE(log->log_start_offset() == log->log_end_offset());
}

// It may be compaction that keeps the disk from filling up.
TEST_CASE("A compaction needs little more room than its largest new segment") {
    World world;
    auto log = world.open(compacted());
    SpaceLedger& space = *world.writer->space();
    Random random(12);
    Model model;
    fill(world, *log, random, model);
    if (GENERATE(false, true)) {  // It pauses before producers do, and uses the reserve after that.
        space.measured({1'400'000, 1'000'000, space.charged()});
        REQUIRE(compact(world, *log).error().code == Errc::disk_full);
        space.measured({900'000, 1'000'000, space.charged()});
    } else {
        space.measured({.usable_bytes = 1000, .charged = space.charged()});
        REQUIRE(compact(world, *log).error().code == Errc::disk_full);
        // Segments have up to 2000 bytes, and those that were replaced give their room back.
        world.files.set_fault([&](std::string_view, const std::string&) {
            space.measured({.usable_bytes = 2600, .charged = space.charged()});
            return std::optional<Error>();
        });
    }
    REQUIRE(compact(world, *log));
}

TEST_CASE("Others that sync on the disk wait for little of what a compaction writes") {
    World world;
    LogConfig config = compacted();
    config.segment_bytes = 100 << 20;
    auto log = world.open(config);
    fill_with_values(world, *log, 20, Bytes(1'000'000), kafka::Codec::none);
    const std::string output = kFolder + "00000000000000000000.log.cleaned";
    std::size_t synced = 0;
    std::size_t unsynced_max = 0;
    world.files.set_fault(
        [&](std::string_view operation, const std::string& path) -> std::optional<Error> {
            if (path == output && operation != "rename") {
                const std::size_t size = world.files.contents(path).size();
                unsynced_max = std::max(unsynced_max, size - synced);
                synced = operation == "sync" ? size : synced;
            }
            return std::nullopt;
        });
    REQUIRE(compact(world, *log));
    REQUIRE(unsynced_max > 5'000'000);
    REQUIRE(unsynced_max < 10'000'000);
}

TEST_CASE("Records that inflate beyond all measure are not compacted") {
    World world;
    LogConfig config = compacted();
    config.segment_bytes = 1 << 20;
    auto log = world.open(config);
    fill_with_values(world, *log, 10, Bytes(4 << 20), kafka::Codec::zstd);
    std::optional<Result<CompactionReport>> outcome;
    CompactionJob bounded = job(outcome);
    bounded.inflated_bytes_max = 16 << 20;
    broker::log::compact(log->parts(), compaction_plan_of(log->parts()), std::move(bounded));
    world.settle();
    REQUIRE(outcome);
    REQUIRE(outcome->error().code == Errc::too_large);
    REQUIRE(world.failures.empty());
    REQUIRE(compact(world, *log));  // within the usual bound
}

TEST_CASE("A rate that was set too low by mistake holds nothing up once it is raised") {
    World world;
    LogDirectoryOptions options;
    options.path = "/logs";
    options.config_of = [](const std::string&) { return compacted(); };
    auto directory = *LogDirectory::open(world.runtime, options);
    Random random(11);
    Model model;
    PartitionLog* log = *directory->create(partition_of("t"), std::nullopt);
    fill(world, *log, random, model);
    Cleaner cleaner(world.runtime, {directory.get()});
    CleanerConfig config{.key_memory_bytes = 1 << 20,
                         .load_factor = 0.9,
                         .buffer_bytes = 2000,
                         .bytes_per_second = 1,
                         .pause_ms = 1000};
    cleaner.set_config(config);
    const auto pass_seconds = [&](int count) {
        for (int i = 0; i < count; ++i) {
            world.settle();
            world.loop.advance(1s);
        }
    };
    pass_seconds(20);
    REQUIRE_FALSE(log->cleaned_to());
    config.bytes_per_second = 1e9;
    cleaner.set_config(config);
    pass_seconds(10);
    REQUIRE(log->cleaned_to());
}

TEST_CASE("The cleaner takes the dirtiest log, within its rate, and remembers how far it came") {
    World world;
    LogDirectoryOptions options;
    options.path = "/logs";
    options.config_of = [](const std::string& topic) {
        LogConfig config = compacted();
        config.cleanup_compact = topic != "kept";
        return config;
    };
    auto directory = *LogDirectory::open(world.runtime, options);
    Random random(8);
    Model model;
    for (const char* topic : {"a", "b", "kept"}) {
        PartitionLog* log = *directory->create(partition_of(topic), std::nullopt);
        fill(world, *log, random, model, std::string(topic) == "a" ? 20 : 60);
    }
    const std::uint64_t kept = directory->find(partition_of("kept"))->size_bytes();
    const std::uint64_t bytes = directory->find(partition_of("b"))->size_bytes();
    directory->start();
    Cleaner cleaner(world.runtime, {directory.get()});
    CleanerConfig config{.key_memory_bytes = 1 << 20,
                         .load_factor = 0.9,
                         .buffer_bytes = 2000,
                         .bytes_per_second = 1000,
                         .pause_ms = 1000};
    cleaner.set_config(config);
    world.settle();
    REQUIRE(directory->find(partition_of("b"))->size_bytes() ==
            bytes);  // the rate lets nothing through yet
    for (int i = 0; i < 200; ++i) {
        world.loop.advance(1s);
        world.settle();
    }
    REQUIRE(directory->find(partition_of("b"))->size_bytes() < bytes);
    REQUIRE(directory->find(partition_of("a"))->cleaned_to());
    REQUIRE(directory->find(partition_of("kept"))->size_bytes() == kept);
    REQUIRE(cleaner.figures().dirty_ratio_max < 0.5);
    REQUIRE(cleaner.uncleanable("/logs").logs == 0);
    const std::int64_t cleaned_to = directory->find(partition_of("b"))->cleaned_to().value();
    REQUIRE(to_text(world.files.contents("/logs/cleaner-offset-checkpoint"))
                .ends_with("b 0 " + std::to_string(cleaned_to) + "\n"));
    REQUIRE(directory->close());
    directory = *LogDirectory::open(world.runtime, options);
    REQUIRE(directory->find(partition_of("b"))->cleaned_to() == cleaned_to);
}

TEST_CASE("A damaged log is left alone by the cleaner, the others are not") {
    World world;
    LogDirectoryOptions options;
    options.path = "/logs";
    options.config_of = [](const std::string&) { return compacted(); };
    auto directory = *LogDirectory::open(world.runtime, options);
    Random random(9);
    Model model;
    for (const char* topic : {"damaged", "good"}) {
        const auto id = kafka::Uuid::make(world.loop.random());
        fill(world, **directory->create(partition_of(topic), id), random, model);
    }
    const std::string path = "/logs/damaged-0/00000000000000000000.log";
    Bytes bytes = world.files.contents(path);
    bytes[8] = std::byte{0x7f};  // the length of the first batch
    const auto file = *world.files.open(path, runtime::OpenMode::read_write);
    REQUIRE(file->write_at(0, bytes));
    Cleaner cleaner(world.runtime, {directory.get()});
    cleaner.set_config({.key_memory_bytes = 1 << 20,
                        .load_factor = 0.9,
                        .buffer_bytes = 2000,
                        .bytes_per_second = 1e9,
                        .pause_ms = 1000});
    const auto pass_time = [&] {
        for (int i = 0; i < 5; ++i) {
            world.settle();
            world.loop.advance(1s);
        }
    };
    pass_time();
    REQUIRE(cleaner.uncleanable("/logs").logs == 1);
    REQUIRE(cleaner.uncleanable("/logs").bytes > 0);
    REQUIRE(directory->online());
    REQUIRE(directory->find(partition_of("good"))->cleaned_to());
    // A topic that is made again under its name has nothing to do with it.
    REQUIRE(directory->remove(partition_of("damaged")));
    const auto id = kafka::Uuid::make(world.loop.random());
    fill(world, **directory->create(partition_of("damaged"), id), random, model);
    pass_time();
    REQUIRE(cleaner.uncleanable("/logs").logs == 0);
    REQUIRE(directory->find(partition_of("damaged"))->cleaned_to());
}

}  // namespace compaction_test
