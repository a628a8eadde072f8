// Many logs of a directory share their syncs.
#include "tests/unit/broker/log/fixture.h"

namespace sync_queue_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

constexpr int kLogs = 100;

struct WholeDisk : millrace::testing::MemoryFileSystem, runtime::Volumes {
    struct Handle : runtime::Volume {
        explicit Handle(WholeDisk& of) : disk(of) {}
        Status sync() override {
            ++disk.volume_syncs;
            return disk.on_volume_sync();
        }
        std::optional<std::size_t> sync_threshold() const override { return 16; }
        Result<std::uint64_t> total_bytes() const override { return std::uint64_t{0}; }
        WholeDisk& disk;
    };
    Result<std::unique_ptr<runtime::Volume>> open_volume(const std::string&) override {
        return std::make_unique<Handle>(*this);
    }
    int volume_syncs = 0;
    std::function<Status()> on_volume_sync = [] { return Status{}; };
};

struct ManyLogs : World {
    ManyLogs() {
        reopen();
        for (int i = 0; i < kLogs; ++i) {
            (*directory->create({"t", kafka::PartitionId(i)}, std::nullopt))->begin_leader_epoch(0);
        }
        settle();
        REQUIRE(whole.volume_syncs == 0);  // an election writes nothing
        store(kLogs);
    }
    void reopen() {
        directory.reset();
        LogDirectoryOptions options;
        options.path = "/many";
        options.config_of = [](const std::string&) { return LogConfig{}; };
        directory = LogDirectory::open(on_whole, options).value();
    }
    void store(int logs) {
        ask(0, logs);
        settle();
    }
    void ask(int first, int end) {
        for (int i = first; i < end; ++i) {
            append(*directory->find({"t", kafka::PartitionId(i)}), make_batch());
            directory->find({"t", kafka::PartitionId(i)})->durability().sync_soon();
        }
        loop.run_until_idle();
    }
    std::ptrdiff_t count_synced_to(std::int64_t offset) const {
        return std::ranges::count(directory->all(), offset,
                                  [](const auto* log) { return log->ends().synced; });
    }
    int take_volume_syncs() { return std::exchange(whole.volume_syncs, 0); }

    WholeDisk whole;
    runtime::Runtime on_whole{loop, network, whole, disk};
    std::unique_ptr<LogDirectory> directory;
};

}  // namespace

TEST_CASE("Creation, appends, recovery and closing cost no sync for each log") {
    ManyLogs world;
    REQUIRE(world.take_volume_syncs() == 1);
    REQUIRE(to_text(world.whole.contents("/many/t-99/leader-epoch-checkpoint")) == "0\n1\n0 0\n");
    world.store(kLogs);
    REQUIRE(world.count_synced_to(2) == kLogs);
    REQUIRE(world.take_volume_syncs() == 1);
    world.store(3);
    REQUIRE(world.count_synced_to(3) == 3);
    REQUIRE(world.take_volume_syncs() == 0);
    world.reopen();
    REQUIRE(world.take_volume_syncs() == 1);
    REQUIRE(world.directory->close());
    REQUIRE(world.take_volume_syncs() == 1);
    world.reopen();
    REQUIRE(world.take_volume_syncs() == 0);
    REQUIRE(world.whole.calls().syncs < kLogs);
}

TEST_CASE("No sync waits behind that of another log") {
    ManyLogs world;
    world.ask(0, 12);
    REQUIRE(world.disk.waiting() == 12);
    world.ask(12, 90);  // these share a sync of the volume
    REQUIRE(world.disk.waiting() == 13);
    world.ask(90, 91);
    REQUIRE(world.disk.waiting() == 14);
    world.settle();
    REQUIRE(world.count_synced_to(2) == 91);
}

TEST_CASE("A failed sync of the volume counts for every log that waited") {
    ManyLogs world;
    world.whole.on_volume_sync = [] { return Status(fail(Errc::io_error, "broken")); };
    SECTION("for appends") {
        world.store(kLogs);
        REQUIRE(world.count_synced_to(2) == 0);
        REQUIRE_FALSE(world.directory->online());
    }
    SECTION("for closing") {
        REQUIRE_FALSE(world.directory->close());
        REQUIRE_FALSE(world.whole.exists("/many/.kafka_cleanshutdown"));
    }
}

TEST_CASE("After a slow sync of the volume, files are synced one by one for a while") {
    ManyLogs world;
    world.whole.on_volume_sync = [&] {
        world.loop.stand_still(1s);
        return Status{};
    };
    world.take_volume_syncs();
    world.store(kLogs);
    world.store(kLogs);
    REQUIRE(world.count_synced_to(3) == kLogs);
    REQUIRE(world.take_volume_syncs() == 1);
    world.loop.advance(30s);
    world.store(kLogs);
    REQUIRE(world.take_volume_syncs() == 1);
}

}  // namespace sync_queue_test
