// Truncation, creation, removal and retention go on beside the loop, in the right order.
#include "tests/unit/broker/log/fixture.h"

namespace slow_disk_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

const TopicPartition kId{"t", kafka::PartitionId(0)};

// A directory with a log of 20 batches of one producer. Any file call on the loop fails the test.
struct Serving : World {
    Serving() {
        options.path = "/logs";
        options.config_of = [](const std::string&) {
            return LogConfig{.segment_bytes = 500, .retention_ms = 1000};
        };
        options.knows_assignment = [this] { return has_metadata; };
        options.initial_task_delay_ms = 0;
        start();
        REQUIRE(directory->create(kId, std::nullopt));
        for (int i = 0; i < 20; ++i) {
            REQUIRE(append(log(), make_batch({}, {.id = 7, .epoch = 0, .sequence = i})).ok());
        }
        log().set_high_watermark(10);
        settle();
        restart();
    }
    ~Serving() { files.set_fault(nullptr); }
    Serving(const Serving&) = delete;
    Serving& operator=(const Serving&) = delete;

    void start() {
        directory = LogDirectory::open(runtime, options).value();
        files.set_fault([](std::string_view operation, const std::string& path) {
            INFO(operation << " " << path);
            REQUIRE_FALSE(runtime::is_on_loop());
            return std::optional<Error>();
        });
    }
    void restart() {
        files.set_fault(nullptr);
        REQUIRE(directory->close());
        start();
    }
    PartitionLog& log() const { return *directory->find(kId); }

    LogDirectoryOptions options;
    bool has_metadata = true;
    std::unique_ptr<LogDirectory> directory;
    runtime::LoopMonitor::Scope on_loop{&loop.monitor()};
};

}  // namespace

TEST_CASE("A truncation changes nothing until a thread has planned it") {
    Serving world;
    std::optional<Status> outcome;
    world.disk.hold(world.directory->threads().reads);
    world.log().truncate_to(13, [&](const Status& status) { outcome = status; });
    world.settle();
    REQUIRE(world.log().is_truncating());
    REQUIRE(world.log().log_end_offset() == 20);
    const bool leads = GENERATE(false, true);
    if (leads) {
        world.log().begin_leader_epoch(5);
    }
    world.disk.release(world.directory->threads().reads);
    world.settle();
    REQUIRE(outcome.value().has_value() == !leads);
    REQUIRE_FALSE(world.log().is_truncating());
    const int end = leads ? 20 : 13;
    REQUIRE(world.log().log_end_offset() == end);
    REQUIRE(world.log().producers().find(7)->last_sequence() == end - 1);
    if (!leads) {
        REQUIRE(append(world.log(), make_batch({}, {7, 0, 13})).first_offset == 13);
    }
}

TEST_CASE("A truncation is durable before other records are written in the place of the cut ones") {
    Serving world;
    world.log().truncate_to(19, [](const Status& cut) { REQUIRE(cut); });
    world.settle();
    REQUIRE(append(world.log(), make_batch(), 5).first_offset == 19);
    world.settle();
    world.files.set_fault(nullptr);
    world.directory.reset();
    world.files.crash();
    REQUIRE_FALSE(world.files.exists("/logs/t-0/00000000000000000020.snapshot"));
    world.start();
    // The cut record would be back, and a disk could mix its sectors with those of later records.
    REQUIRE((world.log().log_end_offset() == 19 || world.log().epochs().epoch_at(19) == 5));
}

TEST_CASE("A stop cancels a truncation that is being planned") {
    Serving world;
    world.disk.hold(world.directory->threads().reads);
    world.disk.hold(world.directory->threads().background);
    world.log().truncate_to(13, [](const Status& cut) { REQUIRE_FALSE(cut); });
    world.settle();
    world.files.set_fault(nullptr);
    std::optional<Status> closed;
    world.directory->close_when_idle([&](const Status& status) { closed = status; });
    world.disk.release(world.directory->threads().reads);
    world.settle();
    world.disk.release(world.directory->threads().background);
    world.settle();
    REQUIRE(closed.value());
    REQUIRE(world.log().log_end_offset() == 20);
}

TEST_CASE("A log is created only after an earlier one of its name has been renamed") {
    Serving world;
    // The rename of the old log has to wait for a descriptor, and the new log does not.
    bool is_short = true;
    world.files.set_fault([&](std::string_view operation, const std::string& /*path*/) {
        return is_short && operation == "rename" ? std::optional(Error{Errc::busy, "later"})
                                                 : std::nullopt;
    });
    REQUIRE(world.directory->remove(kId));
    REQUIRE(world.directory->create(kId, std::nullopt));
    REQUIRE(append(world.log(), make_batch()).ok());
    world.log().durability().sync_soon();
    world.settle();
    REQUIRE(world.directory->is_changing(kId));
    REQUIRE(world.log().durability().written_end() == 0);
    is_short = false;
    for (int i = 0; i < 5; ++i) {
        world.loop.advance(100ms);
        world.settle();
    }
    REQUIRE_FALSE(world.directory->is_changing(kId));
    REQUIRE(world.log().durability().synced_end() == 1);
    world.restart();
    REQUIRE(world.log().log_end_offset() == 1);
    REQUIRE(world.directory->space().stray_count == 0);
}

TEST_CASE("A directory that appears while the broker runs is set aside, not overwritten") {
    Serving world;
    world.files.put("/logs/u-0/00000000000000000000.log", make_batch());
    if (GENERATE(false, true)) {
        world.files.refuse_next_directory();
    }
    REQUIRE(world.directory->create(partition_of("u"), std::nullopt));
    for (int second = 0; second < 3; ++second) {
        world.settle();
        world.loop.advance(1s);
    }
    REQUIRE(world.directory->space().stray_count == 1);
    world.files.set_fault(nullptr);
    const std::string stray = world.files.list("/logs")->back().name;
    REQUIRE(world.files.contents("/logs/" + stray + "/00000000000000000000.log") == make_batch());
    REQUIRE(world.directory->find(partition_of("u"))->log_end_offset() == 0);
}

TEST_CASE("Retention waits for the metadata, and for the indexes of old segments") {
    Serving world;
    world.has_metadata = false;
    world.directory->start();
    world.loop.advance(10s);
    world.settle();
    REQUIRE(world.log().log_start_offset() == 0);
    world.has_metadata = true;
    world.disk.hold(world.directory->threads().reads);
    world.loop.advance(10s);
    world.settle();
    // By their file times the segments have expired, but those do not count.
    REQUIRE_FALSE(apply_retention(world.log().parts()).value());
    world.disk.release(world.directory->threads().reads);
    world.settle();
    REQUIRE(world.log().log_start_offset() > 0);
}

TEST_CASE("The free space of a disk that hangs is the last one known") {
    Serving world;
    world.disk.hold(world.directory->threads().reads);
    bool is_answered = false;
    refresh_space(std::array{world.directory.get()}, [&] { is_answered = true; });
    world.loop.advance(DirectorySpace::kWaitMax);
    REQUIRE(is_answered);
    REQUIRE(world.directory->space().usable_bytes);
}

}  // namespace slow_disk_test
