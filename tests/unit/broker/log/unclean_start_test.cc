// A start after a crash: on a full disk, and with what the last run has left in its small files.
#include "broker/log/format/checkpoints.h"
#include "tests/unit/broker/log/restarted_directory.h"

namespace unclean_start_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;
using namespace millrace::broker::log::testing::restarted;

TEST_CASE(
    "Without room for a copy a segment is moved aside, and a crash at any step loses nothing") {
    const bool loses_power = GENERATE(false, true);
    bool is_done = false;
    for (int steps = 0; !is_done; ++steps) {
        INFO(steps);
        Disk disk;
        disk.fill(25);
        disk.stop(false);
        disk.files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n1\nt 0 5\n"));
        disk.zero_batch(12);
        const Bytes segment = disk.files.contents(file_of(10));
        int left = steps;
        disk.files.set_fault([&](std::string_view what, const std::string& path) {
            if (--left < 0) {
                return std::optional(Error{Errc::io_error, "killed"});
            }
            return what == "write" && path.contains("/t-0.")
                       ? std::optional(Error{Errc::disk_full, "full"})
                       : std::nullopt;
        });
        (void)LogDirectory::open(disk.runtime, disk.options);
        is_done = left >= 0;
        if (loses_power) {
            disk.files.crash();
        }
        left = std::numeric_limits<int>::max();
        disk.start();
        disk.files.set_fault(nullptr);
        REQUIRE(disk.log().log_end_offset() == 12);
        REQUIRE(disk.log().is_suspect());
        REQUIRE(disk.can_read(11));
        REQUIRE(disk.files.contents(file_of(10)).size() == 2 * disk.batch_bytes);
        REQUIRE(disk.stray_bytes() >= segment.size() + 5 * disk.batch_bytes);
        REQUIRE((!is_done || disk.stray_bytes() == segment.size() + 5 * disk.batch_bytes));
    }
}

TEST_CASE("A copy of records that fails for lack of room is removed") {
    Disk disk;
    disk.fill(20);
    disk.stop(false);
    disk.files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n1\nt 0 5\n"));
    disk.zero_batch(17);
    disk.refuse_writes_of("00018.log");
    REQUIRE(LogDirectory::open(disk.runtime, disk.options).error().code == Errc::disk_full);
    REQUIRE(disk.files.list("/logs")->back().name == "t-0");
    REQUIRE(disk.files.contents(file_of(10)).size() == 10 * disk.batch_bytes);
}

TEST_CASE("No snapshot that a crash has torn stays") {
    Disk disk;
    disk.fill(35);
    disk.stop(false);
    disk.files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n1\nt 0 15\n"));
    const std::string path = file_of(20, kSnapshotSuffix);
    disk.files.put(path, Bytes(GENERATE(std::size_t{0}, std::size_t{56})));
    disk.start();
    REQUIRE_FALSE(disk.files.exists(path));
    REQUIRE(disk.files.exists(file_of(30, kSnapshotSuffix)));
}

TEST_CASE("No checkpoint of a follower is ahead of its files") {
    Disk disk;
    disk.fill(5);
    disk.disk.hold(disk.directory->threads().writes);
    SECTION("it catches up") {
        for (int i = 0; i < 3; ++i) {
            REQUIRE(append(disk.log(), make_batch()).ok());
        }
        disk.log().set_high_watermark(8);
        REQUIRE(disk.log().advance_log_start_offset(GENERATE(0, 7)));
    }
    SECTION("it starts anew at the leader's log start") {
        REQUIRE(disk.log().truncate_fully_and_start_at(100));
    }
    REQUIRE(disk.directory->write_checkpoints());
    disk.directory.reset();
    disk.files.crash();
    disk.start();
    REQUIRE(disk.log().log_end_offset() == 5);
    REQUIRE_FALSE(disk.log().is_suspect());
}

TEST_CASE("The checkpoints follow a log that has started anew at a higher offset") {
    Disk disk;
    disk.fill(5);
    REQUIRE(disk.log().truncate_fully_and_start_at(100));
    disk.settle();
    REQUIRE(disk.directory->write_checkpoints());
    REQUIRE(to_text(disk.files.contents("/logs/replication-offset-checkpoint")) ==
            "0\n1\nt 0 100\n");
    disk.stop(false);
    disk.start();
    REQUIRE(disk.log().log_end_offset() == 100);
}

TEST_CASE("A crash of a run without syncs makes its logs suspect, whatever the next run does") {
    Disk disk;
    disk.fill(5);
    disk.stop(true);
    disk.options.acknowledges_unsynced = true;
    disk.start();
    const bool is_clean = GENERATE(false, true);
    disk.stop(is_clean);
    REQUIRE(disk.files.exists("/logs/" + std::string(kUnsyncedMarkFile)) == !is_clean);
    disk.options.acknowledges_unsynced = false;
    disk.start();
    REQUIRE(disk.log().is_suspect() == !is_clean);
    disk.log().set_suspect(false);
    REQUIRE(disk.directory->write_checkpoints());
    disk.stop(false);
    disk.start();
    REQUIRE_FALSE(disk.log().is_suspect());
}

}  // namespace unclean_start_test
