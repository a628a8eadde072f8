// Records are deleted only on an order: what a start does about lost and damaged files.
#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "tests/support/captured_log.h"
#include "tests/unit/broker/log/restarted_directory.h"

namespace lost_files_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;
using namespace millrace::broker::log::testing::restarted;

namespace {

// Transactions that cross segments, every second one aborted. Returns the list of the aborted.
std::vector<std::int64_t> write_transactions(PartitionLog& log) {
    std::vector<std::int64_t> aborted;
    for (int i = 0; i < 12; ++i) {
        if (i % 2 == 0) {
            aborted.push_back(log.log_end_offset());
        }
        for (int batch = 0; batch < 3; ++batch) {
            REQUIRE(append(log, make_batch({}, {9, 0, 3 * i + batch, true})).ok());
        }
        REQUIRE(append(log, make_marker(9, 0, i % 2 == 1), 0, AppendOrigin::coordinator).ok());
    }
    return aborted;
}

std::vector<std::int64_t> aborted_in(PartitionLog& log) {
    std::vector<std::int64_t> offsets;
    const auto aborted = Reader(log).aborted_transactions(0, log.log_end_offset());
    REQUIRE(aborted);
    for (const AbortedTransaction& transaction : *aborted) {
        offsets.push_back(transaction.first_offset);
    }
    return offsets;
}

}  // namespace

TEST_CASE("A log with gaps between its segments keeps all records when its checkpoint is gone") {
    Disk disk;
    disk.fill(35);
    const std::string_view loss = GENERATE("removed", "emptied", "garbled", "no entry");
    const bool is_clean = GENERATE(false, true);
    CAPTURE(loss, is_clean);
    disk.stop(true);
    disk.change(file_of(0), [&](Bytes& bytes) { bytes.resize(2 * disk.batch_bytes); });
    REQUIRE(disk.files.remove(file_of(20)));
    disk.remove("/logs", "checkpoint");
    if (loss != "removed") {
        const std::string_view text = loss == "emptied" ? "" : loss == "garbled" ? "?" : "0\n0\n";
        disk.files.put("/logs/recovery-point-offset-checkpoint", as_bytes(text));
    }
    if (!is_clean) {
        disk.remove("/logs", "cleanshutdown");
    }
    disk.start();
    REQUIRE(disk.log().log_end_offset() == 35);
    REQUIRE(read_all(disk, disk.log(), 10).size() == 10 * disk.batch_bytes);
    REQUIRE(read_all(disk, disk.log(), 30).size() == 5 * disk.batch_bytes);
    REQUIRE(disk.can_read(1));
    REQUIRE(disk.directory->space().stray_count == 0);
}

TEST_CASE("The checkpoint follows a roll, so that a segment removed after a crash is not the end") {
    Disk disk;
    disk.fill(35);
    disk.loop.advance(1ms);
    disk.stop(false);
    REQUIRE(disk.files.remove(file_of(10)));
    disk.start();
    REQUIRE(disk.log().log_end_offset() == 35);
}

TEST_CASE("Damage in synced records stays in the log, and what follows it can be read") {
    Disk disk;
    disk.fill(35);
    REQUIRE(disk.directory->write_checkpoints());
    disk.stop(false);
    const std::int64_t damaged = GENERATE(0, 13, 19, 30, 32);
    CAPTURE(damaged);
    disk.zero_batch(damaged);
    if (GENERATE(false, true)) {
        disk.remove("/logs", "checkpoint");
    } else {
        disk.remove("/logs/t-0", "index");
    }
    for (int start = 0; start < 2; ++start) {
        disk.start();
        REQUIRE(disk.log().log_end_offset() == 35 + start);
        for (std::int64_t offset = 0; offset < 35; ++offset) {
            CAPTURE(offset);
            REQUIRE((offset == damaged - 1 || disk.can_read(offset) == (offset != damaged)));
        }
        disk.fill(1);
        disk.stop(true);
    }
}

TEST_CASE("Intact batches behind a hole above the recovery point are set aside") {
    Disk disk;
    disk.fill(35);
    disk.stop(false);
    disk.files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n1\nt 0 5\n"));
    const bool is_shortened = GENERATE(false, true);
    if (is_shortened) {
        disk.change(file_of(10), [&](Bytes& bytes) { bytes.resize(3 * disk.batch_bytes); });
    } else {
        disk.zero_batch(13);
    }
    disk.start();
    REQUIRE(disk.log().log_end_offset() == 13);
    disk.stop(false);
    disk.start();
    REQUIRE(disk.directory->space().stray_count == 1);
    REQUIRE(disk.stray_bytes() == (is_shortened ? 15 : 22) * disk.batch_bytes);
}

TEST_CASE("A log whose records were set aside is suspect, also after the next crash") {
    Disk disk;
    disk.fill(35);
    disk.stop(false);
    disk.files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n1\nt 0 5\n"));
    const bool has_hole = GENERATE(false, true);
    if (has_hole) {
        disk.zero_batch(32);
    } else {
        disk.change(file_of(30), [](Bytes& bytes) { bytes.pop_back(); });
    }
    for (int start = 0; start < 2; ++start) {
        disk.start();
        REQUIRE(disk.log().is_suspect() == has_hole);
        disk.stop(false);
    }
}

TEST_CASE(
    "A log that has become shorter since a clean shutdown is suspect, and its checkpoint falls") {
    Disk disk;
    disk.fill(35);
    disk.stop(true);
    disk.remove("/logs", "replication-offset-checkpoint");
    REQUIRE(disk.files.remove(file_of(30)));
    disk.start();
    REQUIRE(disk.log().is_suspect());
    REQUIRE(to_text(disk.files.contents("/logs/recovery-point-offset-checkpoint")) ==
            "0\n1\nt 0 30\n");
}

TEST_CASE("A log stays suspect when the start that shortened it does not finish") {
    Disk disk;
    disk.fill(35);
    disk.stop(false);
    disk.files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n1\nt 0 5\n"));
    disk.files.put("/logs/replication-offset-checkpoint", as_bytes("0\n1\nt 0 5\n"));
    disk.zero_batch(32);
    // The disk accepts nothing more once the log is loaded.
    bool is_loaded = false;
    disk.options.on_progress = [&](std::size_t done, std::size_t all) { is_loaded = done == all; };
    disk.files.set_fault([&](std::string_view, const std::string&) {
        return is_loaded ? std::optional(Error{Errc::io_error, "killed"}) : std::nullopt;
    });
    (void)LogDirectory::open(disk.runtime, disk.options);
    disk.options.on_progress = nullptr;
    disk.files.set_fault(nullptr);
    disk.files.crash();
    disk.start();
    REQUIRE(disk.log().log_end_offset() == 32);
    REQUIRE(disk.log().is_suspect());
}

TEST_CASE("A start that cannot store the mark of a suspect log does not shorten the log") {
    Disk disk;
    disk.fill(35);
    disk.stop(false);
    disk.files.put("/logs/replication-offset-checkpoint", as_bytes("0\n1\nt 0 5\n"));
    // A hole above the recovery point is set aside, and zeros at the end below it are cut off.
    const bool has_hole = GENERATE(false, true);
    disk.files.put("/logs/recovery-point-offset-checkpoint",
                   as_bytes(has_hole ? "0\n1\nt 0 5\n" : "0\n1\nt 0 35\n"));
    disk.zero_batch(has_hole ? 32 : 34);
    disk.refuse_writes_of(kSuspectFile);
    REQUIRE_FALSE(LogDirectory::open(disk.runtime, disk.options));
    REQUIRE(disk.files.contents(file_of(30)).size() == 5 * disk.batch_bytes);
    disk.files.set_fault(nullptr);
    disk.start();
    REQUIRE(disk.log().is_suspect());
}

TEST_CASE("A start fails without its checkpoint only if a log ends below its recovery point") {
    Disk disk;
    disk.fill(35);
    disk.stop(false);
    const int point = GENERATE(33, 35, 36);
    disk.files.put("/logs/recovery-point-offset-checkpoint",
                   as_bytes("0\n1\nt 0 " + std::to_string(point) + "\n"));
    disk.refuse_writes_of(kRecoveryPointFile);
    REQUIRE(LogDirectory::open(disk.runtime, disk.options).has_value() == (point <= 35));
}

TEST_CASE("Intact batches that are set aside lie at the start of a file, where tools find them") {
    Disk disk;
    disk.fill(20);
    disk.stop(false);
    disk.files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n1\nt 0 5\n"));
    disk.zero_batch(12);
    disk.zero_batch(16);
    const Bytes segment = disk.files.contents(file_of(10));
    disk.start();
    const std::string stray = "/logs/" + disk.files.list("/logs")->back().name + "/";
    const auto batches = [&](std::size_t first, std::size_t count) {
        const auto part =
            std::span(segment).subspan(first * disk.batch_bytes, count * disk.batch_bytes);
        return Bytes(part.begin(), part.end());
    };
    REQUIRE(disk.files.contents(stray + segment_file_name(10, kLogSuffix)) == batches(2, 1));
    REQUIRE(disk.files.contents(stray + segment_file_name(13, kLogSuffix)) == batches(3, 4));
    REQUIRE(disk.files.contents(stray + segment_file_name(17, kLogSuffix)) == batches(7, 3));
}

TEST_CASE("After a crash a log that is older than a checkpoint without it keeps its gaps") {
    // Only the checkpoint has a modification time; all other files are from the time 0.
    struct DatedFiles : millrace::testing::MemoryFileSystem {
        std::int64_t checkpoint_millis = 0;
        Result<std::vector<runtime::DirectoryEntry>> list(const std::string& path) override {
            auto entries = TRY(MemoryFileSystem::list(path));
            for (auto& entry : entries) {
                entry.modified_millis = entry.name.starts_with("recovery") ? checkpoint_millis : 0;
            }
            return entries;
        }
    } files;
    Disk source;
    source.fill(35);
    source.stop(false);
    REQUIRE(source.files.remove(file_of(10)));
    REQUIRE(files.make_directories("/logs/t-0"));
    const auto entries = source.files.list("/logs/t-0");
    for (const auto& entry : *entries) {
        files.put(kFolder + entry.name, source.files.contents(kFolder + entry.name));
    }
    files.put(kFolder + "partition.metadata",
              as_bytes("version: 0\ntopic_id: AQIDBAUGBwgJCgsMDQ4PEA"));
    files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n0\n"));
    const bool is_older = GENERATE(false, true);
    files.checkpoint_millis = is_older ? 3'600'000 : 1'000;
    runtime::Runtime destination{source.loop, source.network, files, source.disk};
    const auto directory = LogDirectory::open(destination, source.options);
    REQUIRE(directory);
    REQUIRE((*directory)->find(kPartition)->log_end_offset() == (is_older ? 35 : 10));
}

TEST_CASE("A torn last batch is destroyed only above the recovery point") {
    Disk disk;
    disk.fill(34);
    REQUIRE(disk.directory->write_checkpoints());
    disk.fill(1);
    const bool is_checkpointed = GENERATE(false, true);
    REQUIRE((!is_checkpointed || disk.directory->write_checkpoints()));
    disk.stop(false);
    disk.change(file_of(30), [](Bytes& bytes) { bytes.pop_back(); });
    disk.start();
    REQUIRE(disk.log().log_end_offset() == 34);
    REQUIRE(disk.stray_bytes() == (is_checkpointed ? disk.batch_bytes - 1 : 0));
}

TEST_CASE("A log without epochs that ends below the start in the checkpoint is set aside") {
    Disk disk;
    disk.fill(15);
    disk.stop(true);
    disk.remove("/logs/t-0", "leader-epoch-checkpoint");
    disk.files.put("/logs/log-start-offset-checkpoint", as_bytes("0\n1\nt 0 40\n"));
    disk.start();
    REQUIRE(disk.log().log_start_offset() == 40);
    REQUIRE(disk.stray_bytes() == 15 * disk.batch_bytes);
}

TEST_CASE("A checkpoint that cannot be read is not taken for a missing one") {
    Disk disk;
    disk.fill(15);
    disk.stop(true);
    const std::string path = runtime::join_path(
        "/logs", GENERATE(kRecoveryPointFile, kLogStartFile, kHighWatermarkFile, kCleanerFile));
    (void)disk.files.remove(path);
    REQUIRE(disk.files.make_directories(path));  // reading it gives io_error
    const auto opened = LogDirectory::open(
        disk.runtime, {.path = "/logs", .config_of = [](const auto&) { return LogConfig{}; }});
    REQUIRE_FALSE(opened);
    REQUIRE(opened.error().code == Errc::io_error);
    REQUIRE(opened.error().message.contains(path));
    REQUIRE(disk.files.exists(runtime::join_path("/logs", kCleanShutdownFile)));
}

TEST_CASE("Aborted transactions stay listed whichever index is lost or damaged") {
    Disk disk;
    const std::vector<std::int64_t> aborted = write_transactions(disk.log());
    disk.sync();
    disk.stop(true);
    const std::string_view ending = GENERATE("index", ".index", ".timeindex", ".txnindex");
    const std::string_view harm = GENERATE("removed", "zeroed", "shortened");
    const bool has_snapshots = GENERATE(false, true);
    CAPTURE(ending, harm, has_snapshots);
    const auto entries = disk.files.list("/logs/t-0");
    for (const auto& entry : *entries) {
        if (entry.name.ends_with(ending) && entry.size > 0) {
            disk.change(kFolder + entry.name, [&](Bytes& bytes) {
                harm == "zeroed" ? bytes.assign(bytes.size(), std::byte{0}) : bytes.pop_back();
            });
        }
    }
    if (harm == "removed") {
        disk.remove("/logs/t-0", ending);
    }
    if (!has_snapshots) {
        disk.remove("/logs/t-0", ".snapshot");
    }
    LoadHints hints{.clean = GENERATE(false, true), .recovery_point = 48, .high_watermark = 48};
    const auto log = disk.open(disk.options.config_of("t"), hints);
    REQUIRE(aborted_in(*log) == aborted);
    REQUIRE(log->last_stable_offset() == 48);
    REQUIRE(read_all(disk, *log, 0).size() == log->size_bytes());
}

TEST_CASE("An abort whose marker lies in damage stays listed when the indexes are built again") {
    Disk disk;
    const std::vector<std::int64_t> aborted = write_transactions(disk.log());
    disk.sync();
    disk.stop(true);
    disk.change(file_of(0),
                [&](Bytes& bytes) { bytes.at(3 * disk.batch_bytes + 16) = std::byte{7}; });
    if (GENERATE(false, true)) {
        disk.remove("/logs/t-0", ".index");
    } else {
        disk.remove("/logs", "checkpoint");
        disk.remove("/logs", "cleanshutdown");
    }
    disk.start();
    REQUIRE(aborted_in(disk.log()) == aborted);
}

TEST_CASE("A recovery point at the base of a segment does not vouch for the indexes before it") {
    Disk disk;
    const std::vector<std::int64_t> aborted = write_transactions(disk.log());
    disk.sync();
    const std::int64_t base = disk.log().ends().active_segment;
    REQUIRE(roll(disk.log()));
    disk.stop(false);
    disk.files.put(file_of(base, kTxnIndexSuffix), {});
    disk.files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n1\nt 0 48\n"));
    disk.start();
    REQUIRE(aborted_in(disk.log()) == aborted);
}

TEST_CASE("An open transaction is known without any snapshot") {
    Disk disk;
    disk.fill(5);
    REQUIRE(append(disk.log(), make_batch({}, {9, 0, 0, true})).ok());
    disk.fill(20);
    disk.stop(true);
    disk.remove("/logs/t-0", ".snapshot");
    disk.start();
    REQUIRE(disk.log().last_stable_offset() == 5);
}

TEST_CASE("Lost leader epochs are found again in the batches") {
    Disk disk;
    disk.fill(35);
    disk.stop(GENERATE(false, true));
    disk.remove("/logs/t-0", "leader-epoch-checkpoint");
    if (const std::string_view text = GENERATE("-", "", "garbage"); text != "-") {
        disk.files.put(kFolder + "leader-epoch-checkpoint", as_bytes(text));
    }
    disk.start();
    disk.stop(true);
    REQUIRE(to_text(disk.files.contents(kFolder + "leader-epoch-checkpoint")) ==
            "0\n5\n0 0\n1 7\n2 14\n3 21\n4 28\n");
}

TEST_CASE("Leader epochs that begin again after a restore survive a crash") {
    Disk disk;
    disk.fill(15);
    REQUIRE(append(disk.log(), make_batch(), 0).ok());
    disk.sync();
    disk.stop(false);
    disk.start();
    REQUIRE(disk.log().log_end_offset() == 16);
    REQUIRE(disk.log().epochs().latest() == 0);
}

TEST_CASE("A time index that ends early does not make retention delete its segment") {
    Disk disk;
    for (int i = 0; i < 15; ++i) {
        constexpr std::int64_t kDayMillis = 86'400'000;
        const std::int64_t time = disk.loop.wall_now().millis - (i < 8 ? 8 : 6) * kDayMillis + i;
        REQUIRE(append(disk.log(), make_batch({.timestamp = time})).ok());
    }
    disk.sync();
    disk.stop(true);
    disk.change(file_of(0, kTimeIndexSuffix), [](Bytes& bytes) { bytes.resize(12); });
    disk.start();
    REQUIRE_FALSE(disk.retain(disk.log()).value());
}

TEST_CASE("A wrong entry in the middle of an offset index makes no read skip records") {
    Disk disk;
    disk.fill(15);
    disk.stop(true);
    disk.change(file_of(0, kOffsetIndexSuffix), [](Bytes& bytes) {
        std::ranges::copy(std::span(bytes).last(4),
                          bytes.begin() + 4);  // the position of the first
    });
    disk.start();
    for (std::int64_t offset = 0; offset < 15; ++offset) {
        REQUIRE(disk.can_read(offset));
    }
}

TEST_CASE("A damaged output of compaction does not replace the segments that are still there") {
    Disk disk;
    disk.fill(25);
    disk.stop(true);
    Bytes swap = disk.files.contents(file_of(0));
    swap.resize(swap.size() / 2 + 3);
    disk.files.put(file_of(0) + ".swap", swap);
    disk.start();
    REQUIRE(read_all(disk, disk.log(), 0).size() == 25 * disk.batch_bytes);
    REQUIRE_FALSE(disk.files.exists(file_of(0) + ".swap"));
}

TEST_CASE("One check of retention deletes all that is due, of assigned logs only") {
    Disk disk;
    disk.fill(2005);
    disk.stop(true);
    const bool is_assigned = GENERATE(false, true);
    disk.options.is_assigned = [&](const PartitionLog&) { return is_assigned; };
    disk.start();
    if (GENERATE(false, true)) {  // as after DeleteRecords
        LogConfig config = disk.log().config();
        config.retention_ms = -1;
        disk.log().set_config(config);
        REQUIRE(disk.log().advance_log_start_offset(2000));
    }
    disk.directory->start();
    disk.loop.advance(std::chrono::milliseconds(disk.options.initial_task_delay_ms));
    disk.settle();
    REQUIRE(disk.log().segment_starts().size() == (is_assigned ? 1 : 201));
    REQUIRE(disk.directory->unassigned_count() == (is_assigned ? 0 : 1));
}

TEST_CASE("A log is called unassigned only if the metadata stays without it") {
    Disk disk;
    disk.fill(5);
    disk.stop(true);
    bool is_assigned = false;
    disk.options.is_assigned = [&](const PartitionLog&) { return is_assigned; };
    disk.start();
    disk.directory->start();
    const millrace::testing::CapturedLog log;
    disk.loop.advance(std::chrono::milliseconds(disk.options.initial_task_delay_ms) + 2s);
    is_assigned = GENERATE(false, true);
    disk.loop.advance(20s);
    REQUIRE(log.text().contains("is not assigned to this broker") == !is_assigned);
}

TEST_CASE("A log that is being created or deleted is not counted as unassigned") {
    Disk disk;
    disk.fill(5);
    disk.stop(true);
    bool is_assigned = false;
    disk.options.is_assigned = [&](const PartitionLog&) { return is_assigned; };
    disk.start();
    disk.directory->start();
    REQUIRE(disk.directory->create(partition_of("new"), std::nullopt));
    REQUIRE(disk.directory->unassigned_count() == 1);  // the one that was loaded
    is_assigned = true;
    disk.loop.advance(2s);
    is_assigned = false;
    REQUIRE(disk.directory->unassigned_count() == 0);
    disk.settle();
    disk.loop.advance(12s);  // before the first check of retention
    REQUIRE(disk.directory->unassigned_count() == 2);
}

TEST_CASE("A stray log outlives delays and restarts, and is counted until a person removes it") {
    Disk disk;
    disk.fill(15);
    REQUIRE(disk.directory->remove(kPartition, "it is assigned to other brokers"));
    disk.settle();
    disk.loop.advance(3600s);
    disk.stop(true);
    disk.start();
    disk.directory->start();
    disk.loop.advance(3600s);
    disk.settle();
    REQUIRE(disk.directory->all().empty());
    REQUIRE(disk.stray_bytes() == 15 * disk.batch_bytes);
    REQUIRE(disk.directory->space().stray_count == 1);
    const auto entries = disk.files.list("/logs");
    REQUIRE(disk.files.remove_tree("/logs/" + entries->back().name));
    refresh_space(std::array{disk.directory.get()}, [] {});
    disk.settle();
    REQUIRE(disk.directory->space().stray_count == 0);
}

TEST_CASE("Zeros at the end of a segment are cut off, and not set aside") {
    Disk disk;
    disk.fill(25);
    disk.stop(false);
    disk.remove("/logs", "recovery-point-offset-checkpoint");
    for (const std::int64_t base_offset : {10, 20}) {
        disk.change(file_of(base_offset), [](Bytes& bytes) { bytes.resize(bytes.size() + 5000); });
    }
    disk.start();
    REQUIRE(disk.log().log_end_offset() == 25);
    REQUIRE(disk.log().size_bytes() == 25 * disk.batch_bytes);
    REQUIRE(disk.directory->space().stray_count == 0);
}

TEST_CASE("Retention goes on when the files of a segment were removed from an open log") {
    Disk disk;
    disk.fill(35);
    disk.stop(true);
    disk.start();
    for (const std::string_view suffix : {kLogSuffix, kOffsetIndexSuffix, kTimeIndexSuffix}) {
        REQUIRE(disk.files.remove(file_of(0, suffix)));
    }
    LogConfig config = disk.log().config();
    config.retention_ms = -1;
    config.retention_bytes = static_cast<std::int64_t>(15 * disk.batch_bytes);
    disk.log().set_config(config);
    REQUIRE(disk.retain(disk.log()));
    REQUIRE(disk.log().log_start_offset() == 20);
}

TEST_CASE("An unreadable checkpoint of the log starts costs no record") {
    Disk disk;
    disk.fill(15);
    disk.stop(true);
    disk.files.make_unreadable(runtime::join_path("/logs", kLogStartFile), 0);
    disk.start();
    REQUIRE((disk.can_read(0) && disk.can_read(14)));
}

TEST_CASE("A truncation builds a transaction index again that it cannot read") {
    Disk disk;
    std::vector<std::int64_t> aborted = write_transactions(disk.log());
    disk.sync();
    const std::int64_t base = disk.log().ends().active_segment;
    const std::string path = file_of(base, kTxnIndexSuffix);
    if (GENERATE(false, true)) {
        disk.files.make_unreadable(path, 0);
    } else {
        REQUIRE(disk.files.remove(path));
        disk.log().parts().segments().active().txn_index().file()->close();
    }
    const std::int64_t end = GENERATE(43, 44);  // The last abort marker has the offset 43.
    REQUIRE(base < end);
    REQUIRE(disk.truncate(disk.log(), end));
    disk.sync();
    aborted.resize(end == 44 ? 6 : 5);
    REQUIRE(disk.directory->online());
    REQUIRE(aborted_in(disk.log()) == aborted);
}

TEST_CASE("Deleted records that a crash brings back get their leader epochs again") {
    Disk disk;
    for (std::int32_t offset = 0; offset < 35; ++offset) {
        REQUIRE(append(disk.log(), make_batch({}), 1 + std::min(offset / 2, 2)).ok());
    }
    disk.stop(true);
    disk.remove("/logs", "cleanshutdown");
    // The deletion had reached the file of the epochs, but not the checkpoint of the start.
    disk.files.put(
        kFolder + std::string(kLeaderEpochFile),
        as_bytes(GENERATE(as<std::string_view>(), "0\n1\n3 6\n", "0\n1\n3 4\n", "0\n1\n3 35\n")));
    disk.start();
    REQUIRE(disk.log().log_start_offset() == 0);
    REQUIRE(disk.log().epochs().entries() == std::vector<EpochStart>{{1, 0}, {2, 2}, {3, 4}});
}

TEST_CASE("Deleted records that a crash brings back need not be readable") {
    Disk disk;
    for (std::int32_t offset = 0; offset < 35; ++offset) {
        REQUIRE(append(disk.log(), make_batch({}), offset < 4 ? 1 : 3).ok());
    }
    disk.stop(true);
    disk.remove("/logs", "cleanshutdown");
    disk.files.put(kFolder + std::string(kLeaderEpochFile), as_bytes("0\n1\n3 4\n"));
    disk.files.make_unreadable(file_of(0), 3 * disk.batch_bytes);
    disk.start();
    REQUIRE((disk.directory->online() && disk.can_read(34)));
    REQUIRE(disk.log().epochs().entries().back() == EpochStart{3, 4});
}

}  // namespace lost_files_test
