// One entry of log.dirs.
#include "broker/log/directory/log_directory.h"

#include "broker/log/directory/empty_copies.h"
#include "tests/unit/broker/log/fixture.h"

namespace log_directory_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

LogDirectoryOptions options(std::vector<std::string>* offline = nullptr) {
    LogDirectoryOptions with;
    with.path = "/logs";
    with.config_of = [](const std::string&) { return LogConfig{}; };
    with.on_offline = [offline](const Error& error) {
        if (offline != nullptr) {
            offline->push_back(error.message);
        }
    };
    return with;
}

std::unique_ptr<LogDirectory> open(World& world, LogDirectoryOptions with = options()) {
    auto directory = LogDirectory::open(world.runtime, std::move(with));
    if (!directory) {
        FAIL(directory.error().to_string());
    }
    (*directory)->invariants();
    return std::move(*directory);
}

std::string text_of(World& world, const std::string& name) {
    return to_text(world.files.contents("/logs/" + name));
}

}  // namespace

TEST_CASE("A partition whose folder would lie elsewhere is refused") {
    World world;
    auto directory = open(world);
    for (const TopicPartition& partition :
         std::vector<TopicPartition>{{"../t", kafka::PartitionId(0)},
                                     {"/tmp/t", kafka::PartitionId(0)},
                                     {"a/b", kafka::PartitionId(0)},
                                     {"", kafka::PartitionId(0)},
                                     {"..", kafka::PartitionId(0)},
                                     {std::string(250, 'a'), kafka::PartitionId(0)},
                                     {"t", kafka::PartitionId(-1)}}) {
        REQUIRE(directory->create(partition, std::nullopt).error().code == Errc::invalid_argument);
    }
    REQUIRE(directory->all().empty());
    REQUIRE(directory->create({std::string(249, 'a'), kafka::PartitionId(0)}, std::nullopt));
}

TEST_CASE("An orderly end leaves a marker that the next start takes away") {
    World world;
    {
        auto directory = open(world);
        REQUIRE_FALSE(directory->was_clean());
        PartitionLog* log = *directory->create(partition_of("t"), std::nullopt);
        REQUIRE(append(*log, make_batch({.records = 4})).ok());
        log->set_high_watermark(3);
        world.settle();
        REQUIRE(directory->close());
    }
    REQUIRE(text_of(world, "recovery-point-offset-checkpoint") == "0\n1\nt 0 4\n");
    REQUIRE(text_of(world, "replication-offset-checkpoint") == "0\n1\nt 0 3\n");
    REQUIRE(text_of(world, "log-start-offset-checkpoint") == "0\n0\n");
    REQUIRE(world.files.exists("/logs/.kafka_cleanshutdown"));
    auto directory = open(world);
    REQUIRE(directory->was_clean());
    REQUIRE_FALSE(world.files.exists("/logs/.kafka_cleanshutdown"));
    REQUIRE(directory->find(partition_of("t"))->log_end_offset() == 4);
    REQUIRE(directory->find(partition_of("t"))->high_watermark() == 3);
}

TEST_CASE(
    "A log that may lack acknowledged records is suspect, over restarts, until that is withdrawn") {
    World world;
    LogDirectoryOptions with = options();
    with.acknowledges_unsynced = GENERATE(false, true);
    const bool is_closed = GENERATE(false, true);
    const bool is_cut = GENERATE(false, true);
    auto directory = open(world, with);
    PartitionLog* log = *directory->create(partition_of("t"), std::nullopt);
    REQUIRE(append(*log, make_batch({.records = 4})).ok());
    log->set_high_watermark(4);
    log->durability().save_epochs();
    log->durability().sync_soon();
    world.settle();
    REQUIRE((is_closed ? directory->close() : directory->write_checkpoints()));
    directory.reset();
    world.files.crash();
    if (is_cut) {
        world.files.put("/logs/t-0/00000000000000000000.log", {});
        (void)world.files.remove("/logs/t-0/00000000000000000004.snapshot");
    }
    const bool is_suspect = is_cut || (with.acknowledges_unsynced && !is_closed);
    for (int start = 0; start < 2; ++start) {
        directory = open(world, with);
        REQUIRE(directory->find(partition_of("t"))->is_suspect() == is_suspect);
        REQUIRE(directory->close());
    }
    REQUIRE(world.files.exists("/logs/millrace-suspect-checkpoint") == is_suspect);
    directory = open(world, with);
    directory->find(partition_of("t"))->set_suspect(false);
    REQUIRE(directory->close());
    REQUIRE_FALSE(open(world, with)->find(partition_of("t"))->is_suspect());
}

TEST_CASE("Closing costs nothing for logs that were not touched since an orderly end") {
    World world;
    const auto close_syncs = [&](LogDirectory& directory) {
        const std::uint64_t before = world.files.calls().syncs;
        REQUIRE(directory.close());
        return world.files.calls().syncs - before;
    };
    std::uint64_t first = 0;
    {
        auto directory = open(world);
        for (int i = 0; i < 20; ++i) {
            PartitionLog* log = *directory->create({"t", kafka::PartitionId(i)}, std::nullopt);
            REQUIRE(append(*log, make_batch()).ok());
        }
        world.settle();
        first = close_syncs(*directory);
    }
    auto directory = open(world);
    REQUIRE(append(*directory->find({"t", kafka::PartitionId(7)}), make_batch()).ok());
    world.settle();
    REQUIRE(close_syncs(*directory) < first / 4);
    directory = open(world);
    REQUIRE(directory->find({"t", kafka::PartitionId(7)})->log_end_offset() == 2);
    REQUIRE(directory->find({"t", kafka::PartitionId(8)})->log_end_offset() == 1);
}

TEST_CASE("A directory that is in use is refused") {
    World world;
    auto directory = open(world);
    const auto second = LogDirectory::open(world.runtime, options());
    REQUIRE_FALSE(second);
    REQUIRE(second.error().code == Errc::busy);
}

TEST_CASE("meta.properties is written once and guards against a wrong broker") {
    World world;
    auto directory = open(world);
    REQUIRE(directory->set_meta(3, "cluster"));
    REQUIRE(directory->set_meta(3, "cluster"));
    REQUIRE(directory->set_meta(4, "cluster").error().code == Errc::conflict);
    REQUIRE(directory->set_meta(3, "other").error().code == Errc::conflict);
    directory.reset();
    REQUIRE(open(world)->meta().broker_id == 3);
}

TEST_CASE("A deleted partition is renamed at once and removed later") {
    World world;
    auto directory = open(world);
    directory->start();
    PartitionLog* log = *directory->create(partition_of("t"), std::nullopt);
    append(*log, make_batch());
    log->durability().sync_soon();
    REQUIRE(directory->remove(partition_of("t")));
    REQUIRE(directory->find(partition_of("t")) == nullptr);
    world.settle();
    REQUIRE_FALSE(world.files.exists("/logs/t-0"));
    const auto folders = [&] {
        std::size_t count = 0;
        for (const auto& entry : *world.files.list("/logs")) {
            count += entry.is_directory ? 1 : 0;
        }
        return count;
    };
    REQUIRE(folders() == 1);
    world.loop.advance(61s);
    world.settle();
    REQUIRE(folders() == 0);
    REQUIRE(directory->create(partition_of("t"), std::nullopt));
    REQUIRE(directory->online());
}

TEST_CASE(
    "Among many logs, a deleted one leaves the checkpoints later, or when its name is reused") {
    World world;
    auto directory = open(world);
    for (std::int32_t number = 0; number < 300; ++number) {
        REQUIRE(directory->create({"t", kafka::PartitionId(number)}, std::nullopt));
    }
    PartitionLog* log = directory->find(partition_of("t"));
    append(*log, make_batch());
    log->durability().save_epochs();
    log->durability().sync_soon();
    world.settle();
    REQUIRE(directory->write_checkpoints());
    const auto has_old_entry = [&] {
        world.settle();
        return text_of(world, "recovery-point-offset-checkpoint").contains("\nt 0 1\n");
    };
    REQUIRE(directory->remove(partition_of("t")));
    REQUIRE(has_old_entry());
    SECTION("later") {
        world.loop.advance(1s);
    }
    SECTION("its name is reused") {
        REQUIRE(directory->create(partition_of("t"), std::nullopt));
    }
    REQUIRE_FALSE(has_old_entry());
}

TEST_CASE("A deleted log stays in the checkpoints until its directory has been renamed") {
    World world;
    auto directory = open(world);
    directory->start();
    PartitionLog* log = *directory->create(partition_of("t"), std::nullopt);
    append(*log, make_batch());
    append(*log, make_batch());
    log->durability().sync_soon();
    world.settle();
    log->set_high_watermark(2);
    REQUIRE(log->advance_log_start_offset(1));
    log->set_suspect(true);
    world.settle();
    world.disk.hold(directory->threads().writes);
    REQUIRE(directory->remove(partition_of("t")));
    directory->save_checkpoints([] {});
    world.settle();
    REQUIRE(world.files.exists("/logs/t-0"));
    const std::map<std::string_view, int> entries{
        {kRecoveryPointFile, 2}, {kHighWatermarkFile, 2}, {kLogStartFile, 1}, {kSuspectFile, 0}};
    for (const auto& [name, offset] : entries) {
        REQUIRE(text_of(world, std::string(name)) == "0\n1\nt 0 " + std::to_string(offset) + "\n");
    }
    world.disk.release(directory->threads().writes);
    world.settle();
    REQUIRE_FALSE(world.files.exists("/logs/t-0"));
    for (const auto& [name, offset] : entries) {
        REQUIRE(text_of(world, std::string(name)) == "0\n0\n");
    }
}

TEST_CASE("A former suspect takes no appends until the distrust of its directory has ended") {
    World world;
    auto directory = open(world);
    directory->start();
    PartitionLog* log = *directory->create(partition_of("t"), std::nullopt);
    std::string marks;
    directory->distrust([&] { marks = text_of(world, std::string(kSuspectFile)); });
    world.settle();
    REQUIRE(marks == "0\n1\nt 0 0\n");
    log->durability().trust();
    world.settle();
    REQUIRE(log->gate().is_blocked());
    directory->end_distrust();
    world.settle();
    REQUIRE_FALSE(log->gate().is_blocked());
}

TEST_CASE("A folder left by an unfinished deletion is removed") {
    World world;
    world.files.put("/logs/t-0.0123456789abcdef0123456789abcdef-delete/x", Bytes(1));
    auto directory = open(world);
    REQUIRE(directory->all().empty());
    directory->start();
    world.loop.advance(31s);
    world.settle();
    REQUIRE_FALSE(world.files.exists("/logs/t-0.0123456789abcdef0123456789abcdef-delete"));
}

TEST_CASE("Checkpoints are written by the clock, and only when they changed") {
    World world;
    auto directory = open(world);
    directory->start();
    PartitionLog* log = *directory->create(partition_of("t"), std::nullopt);
    append(*log, make_batch());
    log->durability().sync_soon();
    world.settle();
    log->set_high_watermark(1);
    world.loop.advance(6s);
    world.settle();
    REQUIRE(text_of(world, "replication-offset-checkpoint") == "0\n1\nt 0 1\n");
    world.loop.advance(30s);
    world.settle();
    world.loop.advance(1ms);  // the file of the leader epochs comes first
    world.settle();
    REQUIRE(text_of(world, "recovery-point-offset-checkpoint") == "0\n1\nt 0 1\n");
    const auto writes = world.files.calls().writes;
    world.loop.advance(120s);
    world.settle();
    REQUIRE(world.files.calls().writes == writes);
}

TEST_CASE("Without an interval checkpoints are written once, and the loop has rest") {
    World world;
    LogDirectoryOptions with = options();
    with.checkpoint_ms = with.high_watermark_checkpoint_ms = 0;
    auto directory = open(world, std::move(with));
    append(**directory->create(partition_of("t"), std::nullopt), make_batch());
    world.settle();
    directory->start();
    world.loop.advance(60s);
    world.settle();
    REQUIRE(text_of(world, "replication-offset-checkpoint") == "0\n1\nt 0 0\n");
    REQUIRE(world.files.exists("/logs/recovery-point-offset-checkpoint"));
}

TEST_CASE("After a truncation nothing may follow before the lower recovery point is on the disk") {
    World world;
    auto directory = open(world);
    PartitionLog* log = *directory->create(partition_of("t"), std::nullopt);
    for (int i = 0; i < 3; ++i) {
        append(*log, make_batch());
    }
    log->durability().save_epochs();
    log->durability().sync_soon();
    world.settle();
    REQUIRE(directory->write_checkpoints());
    REQUIRE(text_of(world, "recovery-point-offset-checkpoint") == "0\n1\nt 0 3\n");
    int told = 0;
    log->set_on_progress([&] { ++told; });
    REQUIRE(world.truncate(*log, 2));
    REQUIRE(world.truncate(*log, 1));
    REQUIRE_FALSE(log->durability().is_settled());
    world.settle();
    REQUIRE(log->durability().is_settled());
    REQUIRE(told == 1);
    REQUIRE(text_of(world, "recovery-point-offset-checkpoint") == "0\n1\nt 0 1\n");
}

TEST_CASE("How long idle producers are remembered can change") {
    World world;
    auto directory = open(world);
    directory->start();
    PartitionLog* log = *directory->create(partition_of("t"), std::nullopt);
    append(*log, make_batch({.timestamp = world.loop.wall_now().millis},
                            {.id = 7, .epoch = 0, .sequence = 0}));
    world.loop.advance(400s);
    REQUIRE(log->producers().producers().size() == 1);
    directory->set_producer_id_expiration(1000);
    world.loop.advance(400s);
    REQUIRE(log->producers().producers().empty());
}

TEST_CASE("A failed sync takes the directory offline, once") {
    World world;
    std::vector<std::string> offline;
    auto directory = open(world, options(&offline));
    PartitionLog* first = *directory->create(partition_of("a"), std::nullopt);
    PartitionLog* second = *directory->create(partition_of("b"), std::nullopt);
    world.settle();
    world.files.set_fault([](std::string_view operation,
                             const std::string&) -> std::optional<Error> {
        return operation == "sync" ? std::optional(Error{Errc::io_error, "broken"}) : std::nullopt;
    });
    for (PartitionLog* log : {first, second}) {
        append(*log, make_batch());
        log->durability().sync_soon();
    }
    world.settle();
    REQUIRE(offline.size() == 1);
    REQUIRE_FALSE(directory->online());
    REQUIRE(directory->close());
    REQUIRE_FALSE(world.files.exists("/logs/.kafka_cleanshutdown"));
}

TEST_CASE("Flushed records of many partitions are there after a crash") {
    World world;
    {
        auto directory = open(world);
        for (std::int32_t i = 0; i < 20; ++i) {
            PartitionLog* log = *directory->create({"t", kafka::PartitionId(i)}, std::nullopt);
            append(*log, make_batch({.records = i + 1}));
            log->durability().sync_soon();
        }
        world.settle();
    }
    world.files.crash();
    auto directory = open(world);
    REQUIRE_FALSE(directory->was_clean());
    REQUIRE(directory->all().size() == 20);
    for (std::int32_t i = 0; i < 20; ++i) {
        REQUIRE(directory->find({"t", kafka::PartitionId(i)})->log_end_offset() == i + 1);
    }
}

TEST_CASE("A log that is made again has nothing of the one before it") {
    World world;
    {
        auto directory = open(world);
        directory->start();
        PartitionLog* log = *directory->create(partition_of("t"), std::nullopt);
        append(*log, make_batch({.records = 9}));
        log->durability().sync_soon();
        world.settle();
        log->set_high_watermark(9);
        REQUIRE(log->advance_log_start_offset(9));
        REQUIRE(directory->write_checkpoints());
        REQUIRE(directory->remove(partition_of("t")));
        log = *directory->create(partition_of("t"), std::nullopt);
        append(*log, make_batch({.records = 4}));
        log->durability().sync_soon();
        world.settle();
    }
    world.files.crash();
    auto directory = open(world);
    REQUIRE(directory->find(partition_of("t"))->log_start_offset() == 0);
    REQUIRE(directory->find(partition_of("t"))->log_end_offset() == 4);
}

// What counts as compacted without being so would bring deleted keys back.
TEST_CASE("How far a log was compacted is forgotten with its records") {
    World world;
    {
        auto directory = open(world);
        append(**directory->create(partition_of("t"), std::nullopt), make_batch({.records = 9}));
        world.settle();
        REQUIRE(directory->close());
    }
    const std::string way = GENERATE(as<std::string>{}, "removed", "cut", "cut in a crash");
    const std::string compacted_to = way == "cut in a crash" ? "12" : "9";
    world.files.put("/logs/cleaner-offset-checkpoint",
                    as_bytes("0\n1\nt 0 " + compacted_to + "\n"));
    {
        auto directory = open(world);
        PartitionLog* log = directory->find(partition_of("t"));
        REQUIRE(log->cleaned_to().has_value() == (way != "cut in a crash"));
        if (way == "removed") {
            REQUIRE(directory->remove(partition_of("t")));
            log = *directory->create(partition_of("t"), std::nullopt);
        } else if (way == "cut") {
            REQUIRE(world.truncate(*log, 0));
            world.settle();
            REQUIRE(log->durability().is_settled());
        }
        append(*log, make_batch({.records = 20}));
        log->durability().sync_soon();
        world.settle();
    }
    world.files.crash();
    auto directory = open(world);
    REQUIRE(directory->find(partition_of("t"))->log_end_offset() >= 20);
    REQUIRE(directory->find(partition_of("t"))->cleaned_to().value_or(0) == 0);
}

TEST_CASE("A partition in two directories is refused") {
    World world;
    std::vector<std::unique_ptr<LogDirectory>> directories;
    directories.push_back(open(world));
    auto other = options();
    other.path = "/others";
    directories.push_back(open(world, std::move(other)));
    REQUIRE(directories[0]->create(partition_of("t"), std::nullopt));
    REQUIRE(directories[1]->create({"t", kafka::PartitionId(1)}, std::nullopt));
    REQUIRE(check_distinct(directories));
    REQUIRE(directories[1]->create(partition_of("t"), std::nullopt));
    REQUIRE(check_distinct(directories)
                .error()
                .message.starts_with("/logs/t-0 and /others/t-0 hold the same partition"));
}

TEST_CASE("Of two copies of a partition, one that holds no record is removed") {
    World world;
    std::vector<std::unique_ptr<LogDirectory>> directories;
    directories.push_back(open(world));
    auto other = options();
    other.path = "/others";
    directories.push_back(open(world, std::move(other)));
    const std::size_t first = GENERATE(0U, 1U);
    const kafka::Uuid id = kafka::Uuid::make(world.runtime.loop.random());
    PartitionLog& empty = **directories[first]->create(partition_of("t"), std::nullopt);
    PartitionLog& used = **directories[1 - first]->create(partition_of("t"), id);
    REQUIRE(append(used, make_batch()).ok());
    bool is_removed = false;
    SECTION("without a topic id") {
        is_removed = true;
    }
    SECTION("with the same topic id") {
        REQUIRE(empty.set_topic_id(id));
        is_removed = true;
    }
    SECTION("but not with another topic id") {
        REQUIRE(empty.set_topic_id(kafka::Uuid::make(world.runtime.loop.random())));
    }
    SECTION("nor if it may have lost records") {
        empty.set_suspect(true);
    }
    SECTION("nor if it has records") {
        REQUIRE(append(empty, make_batch()).ok());
    }
    REQUIRE(remove_empty_copies(directories));
    REQUIRE(check_distinct(directories).has_value() == is_removed);
    REQUIRE(directories[1 - first]->find(partition_of("t")) == &used);
}

TEST_CASE("The topic id is kept beside the log and guards it") {
    World world;
    const kafka::Uuid id = kafka::Uuid::make(world.loop.random());
    auto directory = open(world);
    PartitionLog* log = *directory->create(partition_of("t"), id);
    REQUIRE(log->set_topic_id(id));
    REQUIRE(log->set_topic_id(kafka::Uuid::make(world.loop.random())).error().code ==
            Errc::conflict);
    world.settle();
    REQUIRE(directory->close());
    directory.reset();
    REQUIRE(open(world)->find(partition_of("t"))->topic_id() == id);
}

TEST_CASE("A lost directory takes all its partitions with it") {
    World world;
    auto directory = open(world);
    PartitionLog* first = *directory->create(partition_of("a"), std::nullopt);
    PartitionLog* second = *directory->create(partition_of("b"), std::nullopt);
    world.settle();
    world.files.set_fault([](std::string_view operation,
                             const std::string&) -> std::optional<Error> {
        return operation == "sync" ? std::optional(Error{Errc::io_error, "broken"}) : std::nullopt;
    });
    append(*first, make_batch());
    first->durability().sync_soon();
    world.settle();
    REQUIRE(second->failed());
    REQUIRE(append(*second, make_batch()).error == kafka::ErrorCode::kafka_storage_error);
}

TEST_CASE("Retention reaches every partition, a few in a turn") {
    World world;
    auto with = options();
    LogConfig config;
    config.retention_ms = 1000;
    config.file_delete_delay_ms = 0;
    with.config_of = [=](const std::string&) { return config; };
    auto directory = open(world, with);
    for (std::int32_t i = 0; i < 50; ++i) {
        PartitionLog* log = *directory->create({"t", kafka::PartitionId(i)}, std::nullopt);
        REQUIRE(append(*log, make_batch({.timestamp = 1000})).ok());
        log->set_high_watermark(1);
    }
    world.settle();
    directory->start();
    world.loop.advance(31s);
    world.settle();
    for (const PartitionLog* log : directory->all()) {
        REQUIRE(log->log_start_offset() == 1);
    }
}

TEST_CASE("A second crash finds what the first recovery has kept") {
    World world;
    const std::string folder = "/logs/t-0/";
    world.files.put(folder + "00000000000000000000.log", make_batch({.records = 10}));
    world.files.put(folder + "00000000000000000020.log", make_batch({.records = 10}, {}, 20));
    world.files.put(folder + "00000000000000000020.index", Bytes(10 << 20));  // as Java leaves it
    for (int i = 0; i < 2; ++i) {
        REQUIRE(open(world)->find(partition_of("t"))->log_end_offset() == 30);
        world.crash();
    }
}

// Both would write the same .tmp files.
TEST_CASE("Closing waits for the checkpoints and syncs in flight") {
    World world;
    auto directory = open(world);
    PartitionLog* log = *directory->create(partition_of("t"), std::nullopt);
    REQUIRE(directory->create({"t", kafka::PartitionId(1)}, std::nullopt));
    REQUIRE(directory->remove({"t", kafka::PartitionId(1)}));
    append(*log, make_batch());
    log->durability().sync_soon();
    world.loop.run_until_idle();
    REQUIRE(world.disk.waiting() > 1);
    std::optional<std::size_t> in_flight;
    directory->close_when_idle([&](const Status& status) {
        REQUIRE(status);
        in_flight = world.disk.waiting();
    });
    world.settle();
    REQUIRE(in_flight == 0U);
    REQUIRE_FALSE(append(*log, make_batch()).ok());
    REQUIRE(text_of(world, "recovery-point-offset-checkpoint") == "0\n1\nt 0 1\n");
    REQUIRE(open(world)->was_clean());
}

}  // namespace log_directory_test
