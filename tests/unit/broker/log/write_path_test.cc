// How the appends of logs reach their files without a file call on the loop.
#include "broker/log/partition/log_parts.h"
#include "tests/unit/broker/log/fixture.h"

namespace write_path_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

struct Directory : World {
    explicit Directory(LogConfig with = {}) : config(std::move(with)) { start(); }
    void start() {
        directory.reset();
        LogDirectoryOptions options;
        options.path = "/logs";
        options.directories = 24;  // 1 MiB may be unwritten
        options.config_of = [this](const std::string&) { return config; };
        directory = LogDirectory::open(runtime, std::move(options)).value();
    }
    void restart() {
        settle();
        REQUIRE(directory->close());
        start();
    }
    // A log with one batch, so that its epoch is stored.
    PartitionLog& create(std::int32_t partition = 0) {
        REQUIRE(directory->create({"t", kafka::PartitionId(partition)}, std::nullopt));
        append(log(partition), make_batch());
        settle();
        return log(partition);
    }
    PartitionLog& log(std::int32_t partition = 0) const {
        return *directory->find({"t", kafka::PartitionId(partition)});
    }
    // Counts the reads of files and the changes to them from now on.
    void count_calls() {
        reads_before = files.calls().reads;
        files.set_fault([this](std::string_view, const std::string&) -> std::optional<Error> {
            ++changes;
            return std::nullopt;
        });
    }
    std::uint64_t calls() const { return changes + files.calls().reads - reads_before; }

    LogConfig config;
    std::unique_ptr<LogDirectory> directory;
    std::uint64_t changes = 0;
    std::uint64_t reads_before = 0;
};

}  // namespace

TEST_CASE("Appends, rolls and aborts make no file call on the loop") {
    Directory world({.segment_bytes = 300, .index_interval_bytes = 1});
    PartitionLog& log = world.create();
    world.count_calls();
    REQUIRE(log.set_topic_id(kafka::Uuid::make(world.loop.random())));
    for (int i = 0; i < 10; ++i) {
        REQUIRE(append(log, make_batch({}, {9, 0, i, true}), i).ok());
        REQUIRE(append(log, make_marker(9, 0, false), i, AppendOrigin::coordinator).ok());
        log.durability().sync_soon();
        world.loop.run_until_idle();
    }
    REQUIRE(log.segment_starts().size() > 3);
    REQUIRE(world.calls() == 0);
    REQUIRE(log.durability().written_end() == 1);
    world.settle();
    REQUIRE(log.durability().written_end() == 21);
    world.files.crash();
    world.start();
    REQUIRE(world.log().log_end_offset() == 21);
    REQUIRE(Reader(world.log()).aborted_transactions(0, 21)->size() == 10);
}

TEST_CASE("The appends of one turn take one job for all logs, and one write for each") {
    Directory world;
    for (int i = 0; i < 20; ++i) {
        world.create(i);
    }
    const auto before = world.files.calls().writes;
    for (int i = 0; i < 200; ++i) {
        append(world.log(i % 20), make_batch());
    }
    world.loop.run_until_idle();
    REQUIRE(world.disk.waiting() == 1);
    world.settle();
    REQUIRE(world.files.calls().writes == before + 20);
}

TEST_CASE("A write and its sync are one job") {
    Directory world;
    PartitionLog& log = world.create();
    append(log, make_batch());
    log.durability().sync_soon();
    world.loop.run_until_idle();
    REQUIRE(world.disk.waiting() == 1);
    REQUIRE(world.disk.run_one());
    world.loop.run_until_idle();
    REQUIRE(log.durability().written_end() == 2);
    REQUIRE(log.durability().synced_end() == 2);
}

TEST_CASE("A write that somebody waits for does not wait for a sync") {
    Directory world;
    PartitionLog& log = world.create();
    world.disk.hold(log.threads().syncs);
    REQUIRE(roll(log));
    append(log, make_batch());
    log.durability().write_soon();
    world.settle();
    REQUIRE(log.durability().written_end() == 2);
    REQUIRE(log.durability().synced_end() == 0);
}

TEST_CASE("Followers are woken for small appends at once, and for large ones after the write") {
    Directory world;
    PartitionLog& log = world.create();
    log.durability().set_has_followers(true);
    append(log, make_batch());
    world.loop.run_until_idle();
    REQUIRE(log.durability().readable_end() == 2);
    world.settle();
    append(log, make_batch({.value_bytes = 100'000}));
    log.durability().sync_soon();
    world.loop.run_until_idle();
    REQUIRE(log.durability().readable_end() == 2);
    std::vector<std::pair<std::int64_t, std::int64_t>> seen;
    log.set_on_progress(
        [&] { seen.emplace_back(log.durability().readable_end(), log.durability().synced_end()); });
    world.settle();
    REQUIRE(seen == std::vector<std::pair<std::int64_t, std::int64_t>>{{3, 0}, {3, 3}});
}

TEST_CASE("A directory with too many unwritten bytes holds its writers back") {
    Directory world;
    PartitionLog& log = world.create();
    PartitionLog& other = world.create(1);
    const Bytes batch = make_batch({.value_bytes = 400'000});
    for (int i = 0; i < 3; ++i) {
        REQUIRE_FALSE(log.gate().is_backlogged());
        REQUIRE(append(log, batch).ok());
    }
    REQUIRE(other.gate().is_backlogged());
    std::vector<int> woken;
    other.gate().when_open([&] { woken.push_back(1); });
    log.gate().when_open([&] { woken.push_back(2); });
    world.loop.run_until_idle();
    REQUIRE(woken.empty());
    SECTION("until they are written") {
        world.settle();
    }
    SECTION("until the log fails") {
        other.take_offline({Errc::io_error, "broken"});
        world.loop.run_until_idle();
    }
    REQUIRE(woken == std::vector{1, 2});
    REQUIRE_FALSE(other.gate().is_backlogged());
}

TEST_CASE("A failed write takes the directory offline, and moves no end") {
    Directory world;
    PartitionLog& log = world.create();
    world.files.set_fault([](std::string_view operation, const std::string&) {
        return operation == "write" ? std::optional(Error{Errc::io_error, "broken"}) : std::nullopt;
    });
    REQUIRE(append(log, make_batch()).ok());
    GENERATE(false, true) ? log.durability().sync_soon() : log.durability().write_soon();
    world.settle();
    REQUIRE_FALSE(world.directory->online());
    REQUIRE(log.durability().written_end() == 1);
    REQUIRE(log.durability().synced_end() == 0);
}

TEST_CASE("A sync does not count while its writes wait for a descriptor") {
    Directory world;
    PartitionLog& log = world.create();
    world.files.set_fault([](std::string_view operation, const std::string&) {
        return operation == "write" ? std::optional(Error{Errc::busy, "none"}) : std::nullopt;
    });
    append(log, make_batch());
    log.durability().sync_soon();
    world.settle();
    REQUIRE(log.durability().synced_end() == 0);
    world.files.set_fault(nullptr);
    world.loop.advance(100ms);
    world.settle();
    REQUIRE(log.durability().synced_end() == 2);
}

TEST_CASE("Records that are dropped before their write do not raise the written end") {
    World world;
    const auto log = world.open();
    append(*log, make_batch({.records = 5}));
    world.loop.run_until_idle();
    REQUIRE(log->truncate_fully_and_start_at(2));
    world.settle();
    REQUIRE(log->durability().written_end() == 2);
}

TEST_CASE("The first append after a clean start reads nothing on the loop") {
    Directory world({.segment_ms = 5000, .index_interval_bytes = 1});
    append(world.create(), make_batch({.timestamp = 2000}));
    world.restart();
    PartitionLog& log = world.log();
    REQUIRE(log.gate().is_backlogged());
    SECTION("a writer that waits goes on in the active segment, until that is old") {
        bool is_woken = false;
        log.gate().when_open([&] { is_woken = !log.gate().is_backlogged(); });
        world.settle();
        REQUIRE(is_woken);
        world.count_calls();
        REQUIRE(append(log, make_batch({.timestamp = 3000})).ok());
        REQUIRE(log.segment_starts().size() == 1);
        REQUIRE(append(log, make_batch({.timestamp = 7000})).ok());
    }
    SECTION("a follower asks until the log is prepared") {
        REQUIRE_FALSE(log.gate().prepare());
        world.settle();
        REQUIRE(log.gate().prepare());
        world.count_calls();
        REQUIRE(log.append_as_follower(make_batch({.timestamp = 3000}, {}, 2), 0).ok());
        REQUIRE(log.segment_starts().size() == 1);
        REQUIRE(roll(log));
    }
    SECTION("a writer that does not wait begins a segment") {
        world.count_calls();
        REQUIRE(append(log, make_batch({.timestamp = 3000})).ok());
    }
    REQUIRE(world.calls() == 0);
    REQUIRE(log.segment_starts().size() == 2);
    world.restart();
    REQUIRE((*Reader(world.log()).offset_for_timestamp(1500, kNoLimit))->offset == 1);
    REQUIRE((*Reader(world.log()).offset_for_timestamp(2500, kNoLimit))->offset == 2);
}

TEST_CASE("A follower verifies only the checksums that were not verified before") {
    World world;
    const auto log = world.open();
    Bytes batch = make_batch();
    batch.back() ^= std::byte{1};
    REQUIRE_FALSE(log->append_as_follower(batch, 0, {}, batch.size() - 1).ok());
    REQUIRE(log->append_as_follower(batch, 0, {}, batch.size()).ok());
}

TEST_CASE("A start cuts off the zeros that the direct writes of earlier versions have left") {
    World world;
    const std::string path = "/logs/t-0/00000000000000000000.log";
    const Bytes batch = make_batch();
    // The padding is shorter than a length, shorter than a header, or longer.
    Bytes padded = batch;
    padded.resize(batch.size() + GENERATE(1U, 30U, 3'000U));
    world.files.put(path, padded);
    const auto log = world.open({}, {.recovery_point = GENERATE(0, 1)});
    REQUIRE(log->log_end_offset() == 1);
    REQUIRE_FALSE(log->is_suspect());
    REQUIRE((world.files.contents(path) == batch));
    REQUIRE(world.files.list("/logs").value().size() == 1);
}

TEST_CASE("A roll does not replace a segment that has bytes but no offsets") {
    World world;
    world.files.put("/logs/t-0/00000000000000000007.log", to_bytes("damaged"));
    const auto log =
        std::make_shared<LogParts>(LogHome(world.context(), partition_of("t"), "/logs/t-0", {}), 0);
    SegmentFiles files;
    files.log_bytes = 7;
    log->segments().roll(Segment::adopt(*log->queue(), 7, files));
    REQUIRE_FALSE(log->roller().roll());
    REQUIRE(to_text(world.files.contents("/logs/t-0/00000000000000000007.log")) == "damaged");
}

}  // namespace write_path_test
