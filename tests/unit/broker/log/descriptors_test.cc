// A shortage of file descriptors makes work wait, and fails no log directory.
#include "tests/unit/broker/log/fixture.h"

namespace descriptors_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

// Answers as the system does with EMFILE, once a number of files has been opened.
class ScarceFileSystem : public millrace::testing::MemoryFileSystem {
 public:
    std::optional<int> opens_left;

    Result<std::unique_ptr<runtime::File>> open(const std::string& path,
                                                runtime::OpenMode mode) override {
        TRY(take_descriptor());
        return MemoryFileSystem::open(path, mode);
    }
    Status sync_directory(const std::string& path) override {
        TRY(take_descriptor());
        return MemoryFileSystem::sync_directory(path);
    }

 private:
    Status take_descriptor() {
        if (opens_left && (*opens_left)-- <= 0) {
            return fail(Errc::busy, "too many open files");
        }
        return {};
    }
};

struct Shortage : World {
    ScarceFileSystem scarce;
    runtime::Runtime short_runtime{loop, network, scarce, disk};
    std::unique_ptr<LogDirectory> directory;

    Shortage() { start(); }
    void start() {
        LogDirectoryOptions options;
        options.path = "/logs";
        options.config_of = [](const std::string&) { return LogConfig{.segment_bytes = 300}; };
        directory = std::move(*LogDirectory::open(short_runtime, std::move(options)));
    }
    void wait() {
        for (int i = 0; i < 10; ++i) {
            settle();
            loop.advance(100ms);
        }
    }
};

}  // namespace

TEST_CASE("A file that a reader still holds is not opened a second time") {
    World world;
    world.files.put("/logs/a", {});
    world.files.put("/logs/b", {});
    const auto queue =
        std::make_shared<FileQueue>(std::make_shared<OpenFiles>(world.files, 1), "/logs");
    const auto first = queue->adopt("a", 0);
    const auto second = queue->adopt("b", 0);
    const auto held = *first->open();
    REQUIRE(second->open());
    REQUIRE(*first->open() == held);
    REQUIRE(first->create());
    REQUIRE(*first->open() != held);
}

TEST_CASE("Descriptors may run out at any step of a creation, an append, a roll or a sync") {
    const int opens = GENERATE(range(0, 70));
    CAPTURE(opens);
    Shortage world;
    world.scarce.opens_left = opens;
    const kafka::Uuid id = kafka::Uuid::make(world.loop.random());
    if (const auto created = world.directory->create(partition_of("t"), id); !created) {
        REQUIRE(created.error().code == Errc::busy);
        world.scarce.opens_left.reset();
        REQUIRE(world.directory->create(partition_of("t"), id));
    }
    PartitionLog* log = world.directory->find(partition_of("t"));
    for (int i = 0; i < 12; ++i) {
        const bool is_marker = i % 2 == 1;
        const Bytes batch =
            is_marker ? make_marker(9, 0, false) : make_batch({}, {9, 0, i / 2, true});
        const AppendOrigin origin = is_marker ? AppendOrigin::coordinator : AppendOrigin::client;
        if (const AppendResult result = append(*log, batch, i, origin); !result.ok()) {
            REQUIRE(result.error == kafka::ErrorCode::kafka_storage_error);
            world.wait();
            world.scarce.opens_left.reset();
            REQUIRE(append(*log, batch, i, origin).first_offset == i);
        }
        log->durability().sync_soon();
        if (i % 5 == 0) {
            world.wait();
        }
    }
    world.wait();
    world.scarce.opens_left.reset();
    world.wait();
    REQUIRE(world.directory->online());
    REQUIRE(log->durability().synced_end() == 12);
    world.directory.reset();
    world.scarce.crash();
    world.start();
    log = world.directory->find(partition_of("t"));
    REQUIRE(log->log_end_offset() == 12);
    REQUIRE(log->topic_id() == id);
    REQUIRE(log->epochs().latest() == 11);
    REQUIRE(Reader(*log).aborted_transactions(0, 12)->size() == 6);
    REQUIRE(world.directory->space().stray_count == 0);
}

TEST_CASE("A truncation is settled only when its checkpoint has found a descriptor") {
    Shortage world;
    PartitionLog& log = **world.directory->create(partition_of("t"), std::nullopt);
    REQUIRE(append(log, make_batch()).ok());
    REQUIRE(append(log, make_batch()).ok());
    log.durability().sync_soon();
    world.settle();
    REQUIRE(world.truncate(log, 1));
    world.scarce.opens_left = 0;
    world.wait();
    REQUIRE(world.directory->online());
    REQUIRE_FALSE(log.durability().is_settled());
    world.scarce.opens_left.reset();
    world.wait();
    REQUIRE(log.durability().is_settled());
    REQUIRE(to_text(world.scarce.contents("/logs/recovery-point-offset-checkpoint")) ==
            "0\n1\nt 0 1\n");
}

TEST_CASE("Retention and truncation wait for descriptors, and fail no directory") {
    Shortage world;
    PartitionLog& log = **world.directory->create(partition_of("t"), std::nullopt);
    for (int i = 0; i < 10; ++i) {
        REQUIRE(append(log, make_batch()).ok());
    }
    log.set_high_watermark(10);
    world.settle();
    world.scarce.opens_left = 0;
    REQUIRE(apply_retention(log.parts()).value());
    REQUIRE(log.truncate_fully_and_start_at(20));
    world.wait();
    REQUIRE(world.directory->online());
    REQUIRE(world.scarce.exists("/logs/t-0/00000000000000000000.log"));
    world.scarce.opens_left.reset();
    world.wait();
    REQUIRE_FALSE(world.scarce.exists("/logs/t-0/00000000000000000000.log"));
    REQUIRE(world.scarce.exists("/logs/t-0/00000000000000000020.log"));
}

TEST_CASE("A truncation waits when descriptors run out while it searches for its position") {
    Shortage world;
    PartitionLog* log = *world.directory->create(partition_of("t"), std::nullopt);
    for (int i = 0; i < 10; ++i) {
        REQUIRE(append(*log, make_batch()).ok());
    }
    world.settle();
    REQUIRE(world.directory->close());
    world.start();
    log = world.directory->find(partition_of("t"));
    world.scarce.opens_left = 0;
    log->truncate_to(2, [](const Status& cut) { REQUIRE(cut); });
    world.wait();
    REQUIRE(world.directory->online());
    REQUIRE(log->is_truncating());
    REQUIRE(log->log_end_offset() == 10);
    world.scarce.opens_left.reset();
    world.wait();
    REQUIRE(log->log_end_offset() == 2);
}

}  // namespace descriptors_test
