// A log start offset in the checkpoint that is above that of the log would hide records after a
// crash. The log is not settled, and so acknowledges nothing, until the checkpoint has fallen.
#include "broker/log/format/checkpoints.h"
#include "tests/unit/broker/log/fixture.h"

namespace stale_checkpoints_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

const TopicPartition kPartition{"t", kafka::PartitionId(0)};

// Its log has nine records in one segment, and its checkpoint says that the log starts at 6.
struct Disk : World {
    explicit Disk(bool is_synced) {
        LogDirectoryOptions options;
        options.path = "/logs";
        options.acknowledges_unsynced = !is_synced;
        options.config_of = [](const std::string&) { return LogConfig{}; };
        directory = LogDirectory::open(runtime, options).value();
        log = *directory->create(kPartition, std::nullopt);
        for (int i = 0; i < 9; ++i) {
            REQUIRE(append(*log, make_batch()).ok());
        }
        if (is_synced) {
            log->durability().sync_soon();
        }
        log->durability().write_soon();
        settle();
        log->set_high_watermark(9);
        REQUIRE(log->advance_log_start_offset(6));
        REQUIRE(directory->write_checkpoints());
        REQUIRE(has_old_start());
        disk.hold(directory->threads().background);
    }

    bool has_old_start() {
        return to_text(files.contents("/logs/" + std::string(kLogStartFile))).contains("t 0 6");
    }

    void require_wait_for_checkpoint() {
        settle();
        REQUIRE(has_old_start());
        REQUIRE_FALSE(log->durability().is_settled());
        disk.release(directory->threads().background);
        settle();
        REQUIRE(log->durability().is_settled());
        REQUIRE_FALSE(has_old_start());
    }

    std::unique_ptr<LogDirectory> directory;
    PartitionLog* log = nullptr;
};

}  // namespace

TEST_CASE("A log that is truncated below its start waits for the checkpoint") {
    Disk disk(GENERATE(false, true));
    REQUIRE(disk.truncate(*disk.log, 3));
    REQUIRE(disk.log->log_start_offset() == 3);
    disk.require_wait_for_checkpoint();
}

TEST_CASE("A log with the name of a deleted one waits for the checkpoint") {
    Disk disk(true);
    REQUIRE(disk.directory->remove(kPartition));
    if (GENERATE(false, true)) {
        disk.settle();
    }
    disk.log = *disk.directory->create(kPartition, std::nullopt);
    REQUIRE(
        (*disk.directory->create(partition_of("other"), std::nullopt))->durability().is_settled());
    disk.require_wait_for_checkpoint();
}

TEST_CASE("A new log does not wait once the entries of the deleted one are gone") {
    Disk disk(true);
    REQUIRE(disk.directory->remove(kPartition));
    disk.disk.release(disk.directory->threads().background);
    disk.settle();
    REQUIRE((*disk.directory->create(kPartition, std::nullopt))->durability().is_settled());
}

}  // namespace stale_checkpoints_test
