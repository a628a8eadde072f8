// Who may write to a disk that is filling up, and what a log directory does on a full one.
#include "lib/kafka/disk_reserve.h"
#include "tests/unit/broker/log/restarted_directory.h"

namespace disk_space_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;
using namespace millrace::broker::log::testing::restarted;

namespace {

constexpr std::uint64_t kReserve = 64'000;
const std::string kSparePath = "/logs/millrace.spare";

void measure(SpaceLedger& ledger, std::int64_t usable_bytes) {
    ledger.measured({usable_bytes, 1000, ledger.charged()});
}

struct SmallDisk : Disk {
    SmallDisk() {
        options.config_of = [given = options.config_of](const std::string& topic) {
            LogConfig config = given(topic);
            config.retention_ms = -1;
            return config;
        };
        fill(25);
        stop(true);
        options.reserve_bytes = kReserve;
        options.initial_task_delay_ms = 0;
        files.set_free_bytes(10 * kReserve);
        start();
        directory->start();
        run(1s);
    }
    void run(Duration time) {
        for (; time > 0ms; time -= 50ms) {
            loop.advance(50ms);
            settle();
        }
    }
    void leave_free(std::uint64_t bytes) {
        files.set_free_bytes(bytes);
        run(3s);
    }
    void lower_retention() {
        LogConfig config = log().config();
        config.retention_bytes = 0;
        log().set_config(config);
    }
    void refuse_writes_beside_spare() {
        files.set_fault([&](std::string_view operation, const std::string& path) {
            return operation == "write" && path != kSparePath && !files.contents(kSparePath).empty()
                       ? std::optional(Error{Errc::disk_full, "full"})
                       : std::nullopt;
        });
    }
    AppendResult produce() { return append(log(), make_batch(), 3); }
};

}  // namespace

TEST_CASE("The default reserve suits small volumes, large ones and a laptop", "[space]") {
    constexpr std::int64_t kGiB = 1 << 30;
    REQUIRE(kafka::default_disk_reserve(100 << 20) == 10 << 20);
    REQUIRE(kafka::default_disk_reserve(10'240 * kGiB) == 4 * kGiB);
    REQUIRE(kafka::disk_bulk_mark(kafka::default_disk_reserve(128 * kGiB)) < 128 * kGiB / 100);
}

TEST_CASE("Bulk work, producers and followers stop in this order without a measurement",
          "[space]") {
    int wishes = 0;
    SpaceLedger ledger([&] { ++wishes; });
    REQUIRE(ledger.check(SpaceUse::bulk, std::uint64_t{1} << 50));  // unknown is not zero
    ledger.measured({.usable_bytes = 10'300, .reserve_bytes = 1000, .unwritten_bytes = 300});
    const auto left_by = [&](SpaceUse use) {
        while (ledger.check(use, 100)) {
            ledger.charge(100);
        }
        return 10'000 - ledger.charged();
    };
    REQUIRE(left_by(SpaceUse::bulk) == 1500);
    REQUIRE(left_by(SpaceUse::producer) == 1000);
    REQUIRE(left_by(SpaceUse::follower) == 500);
    REQUIRE(left_by(SpaceUse::compaction) == 400);
    REQUIRE(wishes == 1);
}

TEST_CASE("After one refusal no producer goes on until there is clearly room", "[space]") {
    SpaceLedger ledger;
    measure(ledger, 1400);
    REQUIRE(ledger.level() == SpaceLevel::low);
    REQUIRE_FALSE(ledger.check(SpaceUse::producer, 450));
    measure(ledger, 1400);
    REQUIRE_FALSE(ledger.check(SpaceUse::producer, 1));
    measure(ledger, 1450);
    REQUIRE(ledger.check(SpaceUse::producer, 450));
}

TEST_CASE("Producers leave room for the records that followers have yet to fetch", "[space]") {
    SpaceLedger ledger;
    ledger.measured({.usable_bytes = 3000, .reserve_bytes = 1000, .unreplicated_bytes = 1200});
    REQUIRE_FALSE(ledger.check(SpaceUse::producer, 1));
    REQUIRE(ledger.check(SpaceUse::follower, 2400));
}

TEST_CASE("Two pieces of bulk work cannot count on the same room", "[space]") {
    const auto ledger = std::make_shared<SpaceLedger>();
    measure(*ledger, 10'000);
    SpaceClaim second(ledger);
    {
        SpaceClaim first(ledger);
        REQUIRE(first.ask(5000));
        REQUIRE(first.spend(2000));
        REQUIRE(second.ask(3501).error().message.contains("3501 bytes are needed"));
        REQUIRE(second.ask(3500));
        REQUIRE(ledger->check(SpaceUse::producer, 7000));
    }
    REQUIRE(second.ask(6500));
    measure(*ledger, 1500);
    REQUIRE_FALSE(second.spend(1));
}

TEST_CASE("At its reserve a directory refuses only producers, and frees room at once", "[space]") {
    SmallDisk disk;
    disk.leave_free(kReserve / 3);
    REQUIRE(disk.directory->space().level == SpaceLevel::full);
    REQUIRE(disk.produce().error == kafka::ErrorCode::kafka_storage_error);
    REQUIRE_FALSE(disk.log().gate().has_room_for(make_batch(), SpaceUse::follower));
    REQUIRE(append(disk.log(), make_batch(), 3, AppendOrigin::coordinator).ok());
    REQUIRE(disk.can_read(0));
    disk.lower_retention();
    disk.run(3s);
    REQUIRE_FALSE(disk.files.exists(file_of(0)));
    REQUIRE_FALSE(disk.files.exists(file_of(0) + ".deleted"));
    disk.leave_free(2 * kReserve);
    REQUIRE(disk.produce().ok());
}

TEST_CASE("A write that finds no room waits, and is not acknowledged meanwhile", "[space]") {
    SmallDisk disk;
    disk.refuse_writes_of(GENERATE(".log", "leader-epoch", "/logs"));
    REQUIRE(append(disk.log(), make_batch(), 4).ok());
    disk.log().durability().note_unsynced({.epochs = true});
    disk.sync();
    disk.run(10s);
    REQUIRE(disk.directory->space().level == SpaceLevel::exhausted);
    REQUIRE(disk.log().durability().durable_end() == 25);
    REQUIRE_FALSE(disk.produce().ok());
    disk.files.set_fault(nullptr);
    disk.run(3s);
    REQUIRE(disk.directory->space().level == SpaceLevel::ample);
    disk.stop(false);
    disk.start();
    REQUIRE(disk.can_read(25));
}

TEST_CASE("A log whose writes wait for room can be deleted", "[space]") {
    SmallDisk disk;
    disk.refuse_writes_of("/logs");
    disk.fill(GENERATE(1, 7));  // Seven batches begin a segment.
    REQUIRE(disk.directory->remove(kPartition));
    disk.run(3s);
    REQUIRE(disk.directory->online());
    REQUIRE(std::ranges::none_of(disk.files.list("/logs").value(),
                                 &runtime::DirectoryEntry::is_directory));
}

TEST_CASE("A sync that finds no room is not tried again", "[space]") {
    SmallDisk disk;
    disk.files.set_fault([](std::string_view operation, const std::string& path) {
        return operation == "sync" && path.ends_with(".log")
                   ? std::optional(Error{Errc::disk_full, "full"})
                   : std::nullopt;
    });
    disk.fill(1);
    REQUIRE_FALSE(disk.directory->online());
}

TEST_CASE("The last quarter of the spare file is kept for deletions", "[space]") {
    SmallDisk disk;
    REQUIRE(disk.files.contents(kSparePath).size() == kReserve / 4);
    disk.leave_free(0);
    disk.run(10s);
    REQUIRE(disk.files.contents(kSparePath).size() == kReserve / 16);
    disk.lower_retention();
    disk.run(10s);
    REQUIRE(disk.files.contents(kSparePath).size() < kReserve / 16);
    disk.leave_free(2 * kReserve);
    REQUIRE(disk.files.contents(kSparePath).size() == kReserve / 4);
}

TEST_CASE("A directory opens although no byte can be written", "[space]") {
    SmallDisk disk;
    disk.fill(2);
    disk.stop(GENERATE(true, false));
    disk.files.set_free_bytes(0);
    disk.refuse_writes_of("/logs");
    disk.start();
    disk.directory->start();
    disk.run(10s);
    REQUIRE(disk.directory->online());
    REQUIRE(disk.can_read(26));
}

TEST_CASE("A recovery that has to write gets the whole spare file", "[space]") {
    SmallDisk disk;
    REQUIRE(disk.files.sync_directory("/logs"));
    disk.fill(7);  // The indexes of the segment that this closes are written again.
    disk.stop(false);
    disk.files.set_free_bytes(0);
    disk.refuse_writes_beside_spare();
    disk.start();
    REQUIRE(disk.can_read(31));
}

TEST_CASE("A disk that fills during the first start still gets its meta.properties", "[space]") {
    SmallDisk disk;
    disk.refuse_writes_beside_spare();
    REQUIRE(disk.directory->set_meta(1, "cluster"));
}

TEST_CASE("A start without a spare file writes indexes and epochs later", "[space]") {
    SmallDisk disk;
    disk.fill(7);
    disk.stop(false);
    disk.remove("/logs", ".spare");
    disk.remove("/logs/t-0", "leader-epoch-checkpoint");
    disk.remove("/logs/t-0", "index");
    disk.files.put("/logs/replication-offset-checkpoint", as_bytes("0\n1\ngone 0 5\n"));
    disk.files.set_free_bytes(0);
    disk.refuse_writes_of("/logs");
    disk.start();
    disk.directory->start();
    disk.run(2s);
    REQUIRE((disk.can_read(15) && disk.can_read(31)));
    disk.files.set_fault(nullptr);
    disk.leave_free(2 * kReserve);
    REQUIRE_FALSE(disk.files.contents(file_of(10, kTimeIndexSuffix)).empty());
    REQUIRE(to_text(disk.files.contents(kFolder + "leader-epoch-checkpoint")).contains("4 28"));
    REQUIRE_FALSE(
        to_text(disk.files.contents("/logs/replication-offset-checkpoint")).contains("gone"));
}

TEST_CASE("On a full disk retention waits only for an initial delay that was raised", "[space]") {
    SmallDisk disk;
    disk.stop(true);
    const bool is_raised = GENERATE(false, true);
    disk.options.initial_task_delay_ms = is_raised ? 60'000 : 30'000;
    disk.start();
    disk.directory->start();
    disk.lower_retention();
    disk.leave_free(kReserve / 2);
    REQUIRE(disk.files.exists(file_of(0)) == is_raised);
}

TEST_CASE("On a full disk a large active segment is closed for compaction", "[space]") {
    SmallDisk disk;
    LogConfig config = disk.log().config();
    config.segment_bytes = 1 << 20;
    disk.log().set_config(config);
    disk.fill(1000);
    config.cleanup_compact = GENERATE(false, true);
    disk.log().set_config(config);
    disk.leave_free(kReserve / 2);
    REQUIRE(disk.log().ends().active_segment == (config.cleanup_compact ? 1025 : 20));
}

TEST_CASE("Retention frees room ahead of a write that waits for it", "[space]") {
    SmallDisk disk;
    disk.refuse_writes_of("/logs");
    // With a waiting append the last segment stays. Without one, the roll is what waits.
    const bool has_append = GENERATE(false, true);
    REQUIRE((!has_append || disk.produce().ok()));
    disk.lower_retention();
    disk.leave_free(0);
    const std::int64_t start = has_append ? 20 : 25;
    for (std::int64_t base = 0; base < start; base += 10) {
        REQUIRE_FALSE(disk.files.exists(file_of(base)));
        REQUIRE_FALSE(disk.files.exists(file_of(base) + ".deleted"));
    }
    const bool goes_on = GENERATE(false, true);
    if (goes_on) {
        disk.files.set_fault(nullptr);
        disk.leave_free(2 * kReserve);
        REQUIRE(disk.directory->online());
    }
    disk.stop(goes_on);
    disk.start();
    REQUIRE(disk.log().log_start_offset() == start);
    REQUIRE(disk.log().log_end_offset() == (has_append && goes_on ? 26 : 25));
    REQUIRE_FALSE(disk.log().is_suspect());
}

}  // namespace disk_space_test
