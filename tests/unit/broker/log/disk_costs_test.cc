// Which writes and syncs a load costs a log directory with a journal.
#include "broker/log/directory/give_up.h"
#include "broker/log/format/checkpoints.h"
#include "tests/unit/broker/log/fixture.h"

namespace disk_costs_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

constexpr std::size_t kFullBatchBytes = 16'000;

struct Costs : World {
    explicit Costs(int count, bool has_journal = true) : logs(count) {
        options.path = "/logs";
        options.config_of = [](const std::string&) { return LogConfig{}; };
        options.journal = {.is_enabled = true, .activation = has_journal ? 0s : 1000s};
        options.initial_task_delay_ms = 10'000;
        start();
        for (int i = 0; i <= logs; ++i) {
            REQUIRE(directory->create({"t", kafka::PartitionId(i)}, kafka::Uuid{{std::byte{1}}}));
        }
        settle();
        produce(logs);  // this spare log creates the journal
        settle();
    }
    void start() { directory = LogDirectory::open(runtime, options).value(); }
    void lose_power() {
        directory.reset();
        crash();
        start();
    }
    PartitionLog& log(int i = 0) const { return *directory->find({"t", kafka::PartitionId(i)}); }
    void produce(int i, std::size_t bytes = 10) const {
        REQUIRE(append(log(i), make_batch({.value_bytes = bytes}), epoch).ok());
        log(i).durability().make_durable_soon();
    }
    // Each request has a batch for every log. Returns the syncs of files.
    std::uint64_t round(int requests = 1, std::size_t bytes = 10) {
        const std::uint64_t before = files.calls().syncs;
        for (int i = 0; i < logs * requests; ++i) {
            produce(i % logs, bytes);
        }
        settle();
        REQUIRE(log(logs - 1).durability().durable_end() == log(logs - 1).log_end_offset());
        return files.calls().syncs - before;
    }
    void elect() {
        ++epoch;
        for (int i = 0; i < logs; ++i) {
            log(i).begin_leader_epoch(epoch);
        }
    }
    void pass(Duration time) {
        loop.advance(time);
        settle();
    }
    std::string stored_epochs() const {
        return to_text(files.contents("/logs/t-0/leader-epoch-checkpoint"));
    }
    std::int64_t recovery_point(int i) {
        const auto points = read_offset_checkpoint(files, "/logs/recovery-point-offset-checkpoint");
        return points.value().value().at(log(i).partition());
    }

    int logs;
    std::int32_t epoch = 0;
    LogDirectoryOptions options;
    std::unique_ptr<LogDirectory> directory;
};

}  // namespace

TEST_CASE("First records and elections cost no syncs of their own", "[costs]") {
    const bool has_journal = GENERATE(true, false);
    const std::uint64_t usual = has_journal ? 1 : 20;
    Costs world(20, has_journal);
    REQUIRE(world.round() == usual);
    REQUIRE(world.stored_epochs() == "0\n1\n0 0\n");
    world.elect();
    world.log().truncate_to(1, [](const Status&) {});  // it follows without having written
    REQUIRE(world.round(0) == 0);
    world.elect();
    REQUIRE(world.round() == usual);
    world.lose_power();
    REQUIRE(world.log().log_end_offset() == 2);
    REQUIRE(world.log().topic_id());
    REQUIRE(world.stored_epochs() == "0\n2\n0 0\n2 1\n");
}

TEST_CASE("The file of the epochs is durable before a start would rely on it", "[costs]") {
    Costs world(20, false);
    world.directory->start();
    world.round();
    world.elect();
    world.round();
    SECTION("the recovery point is stored") {
        world.disk.hold(world.directory->threads().syncs);
        world.pass(10s);
        REQUIRE(world.recovery_point(0) == 0);
        world.disk.release(world.directory->threads().syncs);
        for (int step = 0; step < 4; ++step) {
            world.pass(10ms);
        }
        REQUIRE(world.recovery_point(0) == 2);
        REQUIRE(world.recovery_point(19) == 2);
    }
    SECTION("the segment is closed") {
        REQUIRE(roll(world.log()));
        world.settle();
    }
    SECTION("the log is closed") {
        REQUIRE(world.directory->close());
    }
    world.crash();
    REQUIRE(world.stored_epochs() == "0\n2\n0 0\n1 1\n");
}

TEST_CASE("The epochs of many logs hold the recovery points back for few checkpoints", "[costs]") {
    Costs world(400, false);
    world.directory->start();
    world.round();
    world.elect();
    world.round();
    world.pass(10s);
    for (int checkpoint = 0; checkpoint < 10; ++checkpoint) {
        world.pass(50ms);
    }
    for (int i = 0; i < world.logs; ++i) {
        REQUIRE(world.recovery_point(i) == 2);
    }
}

TEST_CASE("An epoch that no recovery would correct leaves the file at once", "[costs]") {
    Costs world(1, false);
    world.round();
    world.epoch = 4;
    world.elect();
    world.log().durability().save_epochs();
    world.settle();
    SECTION("it is dropped") {
        REQUIRE(world.truncate(world.log(), 1));
        world.settle();
    }
    SECTION("a lower one follows") {
        world.epoch = 2;
        if (GENERATE(true, false)) {
            world.elect();
        }
        world.round();
    }
    world.crash();
    REQUIRE_FALSE(world.stored_epochs().contains("5 1"));
}

TEST_CASE("A log that was never closed gets its last epochs also in a clean directory", "[costs]") {
    Costs world(1, false);
    world.round();
    world.elect();
    world.round();
    world.directory.reset();
    REQUIRE(world.open({}, {.clean = true})->epochs().latest() == 1);
}

TEST_CASE("Records that are given up after a kill keep the epoch that the file lacks", "[costs]") {
    Costs world(1, false);
    world.round();
    world.epoch = GENERATE(1, 1000);
    world.round(2);
    world.log().set_high_watermark(3);
    REQUIRE(world.directory->write_checkpoints());
    world.directory.reset();
    const std::string path = "/logs/t-0/00000000000000000000.log";
    Bytes bytes = world.files.contents(path);
    bytes.resize(bytes.size() / 3 * 2);
    world.files.put(path, bytes);
    REQUIRE(give_up_records(world.files, {"/logs", "t-0", 0}));
    world.start();
    REQUIRE(world.log().log_end_offset() == 3);
    REQUIRE(world.log().epochs().entries() == std::vector<EpochStart>{{0, 0}, {world.epoch, 1}});
}

TEST_CASE("Full batches are written once where they queue up in a few logs", "[costs]") {
    const auto [logs, requests, bytes, is_journaled] =
        GENERATE(table<int, int, std::size_t, bool>({{12, 3, kFullBatchBytes, false},
                                                     {12, 2, kFullBatchBytes, true},
                                                     {12, 2, 30'000, true},
                                                     {1, 3, kFullBatchBytes, true},
                                                     {12, 3, 1000, true},
                                                     {40, 3, kFullBatchBytes, true}}));
    Costs world(logs);
    for (int round = 0; round < 30; ++round) {
        world.round(requests, bytes);
    }
    const std::uint64_t before = world.directory->journal_figures().appends;
    world.round(requests, bytes);
    REQUIRE((world.directory->journal_figures().appends > before) == is_journaled);
    world.produce(logs, kFullBatchBytes);  // a lone batch of another log
    world.settle();
    REQUIRE(world.log(logs).durability().is_journaled());
    const std::int64_t end = world.log().log_end_offset();
    world.lose_power();
    REQUIRE(world.log().log_end_offset() == end);
}

TEST_CASE("A short sync of a bulk load waits for further batches, but not for long", "[costs]") {
    Costs world(12);
    for (int round = 0; round < 6; ++round) {
        world.round(5, kFullBatchBytes);
    }
    world.produce(0, 3 * kFullBatchBytes);
    world.loop.run_until_idle();
    REQUIRE(world.disk.waiting() == 1);
    world.pass(3ms);
    world.produce(0, kFullBatchBytes);
    world.loop.advance(8ms);
    world.loop.run_until_idle();
    REQUIRE(world.disk.waiting() == 0);
    REQUIRE(world.log().durability().readable_end() < world.log().log_end_offset());
    SECTION("it follows") {
        const Bytes batch = make_batch({}, {}, world.log().log_end_offset());
        REQUIRE(world.log().append_as_follower(batch, 0).ok());
    }
    SECTION("it has waited three times as long as its last sync took") {
        world.loop.advance(1ms);
    }
    SECTION("it has enough bytes") {
        world.produce(0, 2 * kFullBatchBytes);
    }
    world.loop.run_until_idle();
    REQUIRE(world.disk.waiting() == 1);
}

TEST_CASE("A log returns to the journal when its batches no longer queue up", "[costs]") {
    Costs world(12);
    for (int round = 0; round < 6; ++round) {
        world.round(5, kFullBatchBytes);
    }
    world.round(2, kFullBatchBytes);
    REQUIRE_FALSE(world.log().durability().is_journaled());
    world.round(2, kFullBatchBytes);
    world.produce(0, kFullBatchBytes);
    world.loop.run_until_idle();
    world.pass(3ms);
    world.produce(0, kFullBatchBytes);
    world.loop.run_until_idle();
    REQUIRE(world.disk.waiting() == 1);  // it has waited in vain often enough
    for (int round = 0; round < 24; ++round) {
        world.round(2, kFullBatchBytes);
    }
    const std::uint64_t before = world.directory->journal_figures().appends;
    world.round(2, kFullBatchBytes);
    REQUIRE(world.directory->journal_figures().appends == before + 12);
}

TEST_CASE("The dirty pages of the journaled logs of a directory have a bound", "[costs]") {
    Costs world(30);
    world.directory->start();
    const auto dirty_bytes = [&] {
        std::uint64_t bytes = 0;
        for (const PartitionLog* log : world.directory->all()) {
            bytes += log->parts().segments().active().log_file()->dirty_bytes();
        }
        return bytes;
    };
    for (int round = 0; round < 60; ++round) {
        world.round(1, 6000);
    }
    world.pass(500ms);
    REQUIRE(dirty_bytes() > 9 << 20);
    world.pass(500ms);
    REQUIRE(dirty_bytes() < 8300 << 10);
}

TEST_CASE("A leader with a hung sync does not take the memory of other producers", "[costs]") {
    Costs world(1, false);
    world.options.directories = 24;
    world.lose_power();
    world.disk.hold(world.directory->threads().syncs);
    for (int i = 0; i < 12; ++i) {
        world.produce(0, 100'000);
        world.settle();
    }
    REQUIRE_FALSE(world.log(1).gate().is_backlogged());
}

TEST_CASE("Followers with hung syncs do not take the memory of other logs", "[costs]") {
    Costs world(12, false);
    world.options.directories = 24;
    world.lose_power();
    world.disk.hold(world.directory->threads().syncs);
    for (int i = 0; i < 12; ++i) {
        world.produce(i);
        world.settle();
        REQUIRE(
            world.log(i).append_as_follower(make_batch({.value_bytes = 100'000}, {}, 1), 0).ok());
        world.log(i).durability().make_durable_soon();
        world.settle();
    }
    REQUIRE_FALSE(world.log(12).gate().is_backlogged());
}

TEST_CASE("Truncations with hung syncs do not hold up the writes of another log", "[costs]") {
    Costs world(20);
    world.round(2);
    world.disk.hold(world.directory->threads().barriers);
    for (int i = 0; i < 20; ++i) {
        world.log(i).truncate_to(1, [](const Status& status) { REQUIRE(status); });
    }
    world.produce(20);
    world.pass(1s);
    for (int i = 0; i <= 20; ++i) {
        REQUIRE(world.log(i).parts().queue()->is_idle() == (i == 20));
    }
    world.disk.release(world.directory->threads().barriers);
    world.settle();
    for (int i = 0; i < 20; ++i) {
        REQUIRE(world.log(i).parts().queue()->is_idle());
    }
}

TEST_CASE("On a full disk, a follower of an internal topic stops at its share", "[costs]") {
    Costs world(1, false);
    PartitionLog& log = **world.directory->create(partition_of("__consumer_offsets"), std::nullopt);
    REQUIRE(log.append_as_follower(make_batch({.value_bytes = 2 << 20}), 0).ok());
    REQUIRE(log.gate().space()->note_stall());
    REQUIRE(log.gate().has_used_its_share());
}

}  // namespace disk_costs_test
