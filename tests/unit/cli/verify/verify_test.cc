#include "cli/verify/verify.h"
#include "broker/log/format/file_names.h"
#include "lib/kafka/record.h"
#include "tests/support/written_journal.h"
#include "tests/unit/coordinator/storage/history.h"

namespace millrace::cli::verify_test {
namespace {

namespace log = broker::log;
namespace storage = coordinator::storage;

// Files in memory, and what a check says about them.
struct Disk {
    void edit(const std::string& path, const std::function<void(Bytes&)>& change) {
        Bytes bytes = files.contents(path);
        change(bytes);
        files.put(path, bytes);
    }
    void flip(const std::string& path, std::size_t position) {
        edit(path, [position](Bytes& bytes) { bytes.at(position) ^= std::byte{0x10}; });
    }
    void cut(const std::string& path, std::size_t count) {
        edit(path, [count](Bytes& bytes) { bytes.resize(bytes.size() - count); });
    }
    void write(const std::string& path, std::string_view text) { files.put(path, as_bytes(text)); }

    // Runs a check, which must not change anything, and returns the number of damaged places.
    std::uint64_t run(const std::function<void(VerifyReport&)>& check) {
        shown.clear();
        files.set_fault([](std::string_view operation, const std::string& path) {
            FAIL("verify calls " << operation << " on " << path);
            return std::nullopt;
        });
        VerifyReport report([this](std::string_view lines) { shown += lines; },
                            [](std::string_view) {});
        check(report);
        files.set_fault(nullptr);
        REQUIRE(report.count(Severity::unreadable) == 0);
        UNSCOPED_INFO(shown);
        return report.count(Severity::damage);
    }

    testing::MemoryFileSystem files;
    std::string shown;
};

// A batch of one record, whose timestamp is 1000 plus its offset.
Bytes batch_at(std::int64_t offset, kafka::BatchOptions options = {}, bool has_key = true,
               std::size_t value_bytes = 1000) {
    options.base_offset = kafka::Offset(offset);
    kafka::RecordBatchBuilder builder(options);
    const Bytes value(value_bytes, std::byte{'v'});
    builder.add({.timestamp = 1000 + offset,
                 .key = has_key ? std::optional(as_bytes("key")) : std::nullopt,
                 .value = value,
                 .headers = {}});
    return builder.build();
}

const std::size_t kBatchBytes = batch_at(0).size();

// A log directory after a clean shutdown. Partition t-0 has the offsets 0 to 29 in three segments.
struct BrokerDisk : Disk {
    explicit BrokerDisk(bool has_keys = true) {
        write("/d/meta.properties", "version=0\nbroker.id=1\ncluster.id=c\n");
        write("/d/.kafka_cleanshutdown", "");
        checkpoint(30);
        for (const std::int64_t base : {0, 10, 20}) {
            std::vector<Bytes> batches;
            for (std::int64_t offset = base; offset < base + 10; ++offset) {
                batches.push_back(batch_at(offset, {}, has_keys));
            }
            put_segment(base, batches);
            wire::Writer offsets;
            wire::Writer times;
            for (const std::int32_t relative : {4, 8}) {
                offsets.int32(relative);
                offsets.int32(relative * static_cast<std::int32_t>(batches[0].size()));
                times.int64(1000 + base + relative);
                times.int32(relative);
            }
            files.put(path(base, ".index"), offsets.view());
            files.put(path(base, ".timeindex"), times.view());
        }
    }

    static std::string path(std::int64_t base, std::string_view suffix = ".log") {
        return "/d/t-0/" + log::segment_file_name(base, suffix);
    }
    // With empty indexes.
    void put_segment(std::int64_t base, const std::vector<Bytes>& batches) {
        wire::Writer out;
        std::ranges::for_each(batches, [&out](const Bytes& batch) { out.bytes(batch); });
        files.put(path(base), out.view());
        write(path(base, ".index"), "");
        write(path(base, ".timeindex"), "");
    }
    void checkpoint(std::int64_t offset) {
        write("/d/recovery-point-offset-checkpoint", fmt::format("0\n1\nt 0 {}\n", offset));
    }
    void crash_at(std::int64_t recovery_point) {
        REQUIRE(files.remove("/d/.kafka_cleanshutdown"));
        checkpoint(recovery_point);
    }
    std::uint64_t damages() {
        return run([this](VerifyReport& report) { verify_log_directory(files, "/d", report); });
    }
    bool names(const std::string& file, std::size_t position) const {
        return shown.contains(fmt::format("{} at position {}:", file, position));
    }
};

const std::string kData = "/z/version-2";

// Snapshots of the zxids 0 and 20; logs with the zxids 1 to 20, 21 to 30 and 31 to 40.
struct CoordinatorDisk : Disk {
    CoordinatorDisk() {
        storage::TestHistory history(files, kData);
        history.snapshot();
        history.create(1, 20);
        history.snapshot();
        history.roll();
        history.create(21, 30);
        history.roll();
        history.create(31, 40);
        write("/z/myid", "1\n");
    }
    std::uint64_t damages() {
        return run(
            [this](VerifyReport& report) { verify_coordinator(files, {kData, kData}, report); });
    }
};

}  // namespace

TEST_CASE("verify: what the journal will restore is no damage, and a damaged journal is") {
    BrokerDisk disk;
    disk.crash_at(25);
    disk.write("/d/replication-offset-checkpoint", "0\n1\nt 0 30\n");
    const Bytes whole = disk.files.contents(BrokerDisk::path(20));
    disk.cut(BrokerDisk::path(20), kBatchBytes + GENERATE(0U, 7U));
    REQUIRE(disk.damages() == 1);

    testing::WrittenJournal journal(disk.files, "/d");
    const std::size_t frame = journal.write({{.topic = "t",
                                              .segment_base = 20,
                                              .position = 8 * kBatchBytes,
                                              .bytes = BytesView(whole).last(2 * kBatchBytes)}});
    journal.write({});
    REQUIRE(disk.damages() == 0);
    REQUIRE(disk.shown.contains("millrace recover"));
    REQUIRE_FALSE(disk.shown.contains("not the directory of a partition"));

    disk.flip(BrokerDisk::path(20), 100);
    REQUIRE(disk.damages() == 1);
    journal.flip_byte(frame + 100);
    REQUIRE(disk.damages() == 3);
}

TEST_CASE("verify finds nothing in an intact log directory") {
    BrokerDisk disk;
    REQUIRE(disk.damages() == 0);
    REQUIRE(disk.shown.empty());
}

TEST_CASE("verify names each damaged batch and goes on behind it") {
    BrokerDisk disk;
    disk.flip(disk.path(10), 2 * kBatchBytes + 500);
    disk.flip(disk.path(10), 6 * kBatchBytes + 8);  // the length
    disk.flip(disk.path(20), 9 * kBatchBytes + 500);
    REQUIRE(disk.damages() == 3);
    REQUIRE(disk.names(disk.path(10), 2 * kBatchBytes));
    REQUIRE(disk.shown.contains("offsets 12 to 12"));
    REQUIRE(disk.names(disk.path(10), 6 * kBatchBytes));
    REQUIRE(disk.names(disk.path(20), 9 * kBatchBytes));
}

TEST_CASE("a zeroed page with batches behind it is damage, also after a crash") {
    BrokerDisk disk;
    disk.crash_at(0);
    disk.edit(disk.path(20), [](Bytes& bytes) { std::fill_n(&bytes[4096], 4096, std::byte{}); });
    REQUIRE(disk.damages() == 1);
    REQUIRE(disk.shown.contains("offsets 23 to 27"));
}

TEST_CASE("damage below the log start offset is harmless") {
    BrokerDisk disk;
    const auto start_at = [&disk](int offset) {
        disk.write("/d/log-start-offset-checkpoint", fmt::format("0\n1\nt 0 {}\n", offset));
    };
    disk.flip(disk.path(10), 3 * kBatchBytes + 500);
    start_at(13);
    REQUIRE(disk.damages() == 1);
    start_at(14);
    REQUIRE(disk.damages() == 0);
    REQUIRE(disk.names(disk.path(10), 3 * kBatchBytes));
    REQUIRE(disk.shown.contains("harmless"));

    SECTION("so is a missing segment") {
        REQUIRE(disk.files.remove(disk.path(0)));
        REQUIRE(disk.damages() == 0);
    }
    SECTION("unless the recovery after a crash would end the log there") {
        disk.crash_at(12);
        REQUIRE(disk.damages() == 1);
    }
}

TEST_CASE("deleted records count as damage if a read from the log start has to pass them") {
    BrokerDisk disk;
    disk.flip(disk.path(10), 5 * kBatchBytes + 16);  // the magic byte of offset 15
    disk.write("/d/log-start-offset-checkpoint", "0\n1\nt 0 17\n");
    REQUIRE(disk.damages() == 1);
    REQUIRE(disk.shown.contains("has to pass them"));
    disk.write("/d/log-start-offset-checkpoint", "0\n1\nt 0 18\n");  // it has an index entry
    REQUIRE(disk.damages() == 0);
}

TEST_CASE("verify finds a wrong offset, which no checksum covers") {
    for (const std::size_t byte : {std::size_t{3}, std::size_t{7}}) {
        BrokerDisk disk;
        disk.flip(disk.path(20), 3 * kBatchBytes + byte);
        REQUIRE(disk.damages() == 1);
        REQUIRE(disk.names(disk.path(20), 3 * kBatchBytes));
    }
}

TEST_CASE("verify checks a batch that is larger than its buffer") {
    BrokerDisk disk;
    disk.put_segment(30, {batch_at(30, {}, true, 700'000)});
    REQUIRE(disk.damages() == 0);
    disk.flip(disk.path(30), 600'000);
    REQUIRE(disk.damages() == 1);
}

TEST_CASE("a torn end is damage only if the checkpoints promise its records") {
    BrokerDisk disk;
    disk.cut(disk.path(20), kBatchBytes + 100);
    REQUIRE(disk.damages() == 1);
    disk.crash_at(25);
    REQUIRE(disk.damages() == 0);
    REQUIRE(disk.names(disk.path(20), 8 * kBatchBytes));
    REQUIRE(disk.shown.contains("torn write"));
    disk.write("/d/replication-offset-checkpoint", "0\n1\nt 0 29\n");
    REQUIRE(disk.damages() == 1);
}

TEST_CASE("a complete last batch with a wrong checksum is no torn write") {
    BrokerDisk disk;
    disk.crash_at(0);
    disk.flip(disk.path(20), 9 * kBatchBytes + 500);
    REQUIRE(disk.damages() == 1);
}

TEST_CASE("a log that ends below its checkpoint has lost records") {
    BrokerDisk disk;
    disk.cut(disk.path(20), kBatchBytes);
    REQUIRE(disk.damages() == 1);
    REQUIRE(disk.shown.contains("ends at offset 29"));
}

TEST_CASE("the gaps of compaction are no damage") {
    BrokerDisk disk;
    disk.put_segment(0, {batch_at(3), batch_at(7)});
    disk.put_segment(10, {});
    REQUIRE(disk.damages() == 0);
    disk.write("/d/cleaner-offset-checkpoint", "0\n1\nt 0 20\n");
    REQUIRE(disk.damages() == 0);
    REQUIRE(disk.shown.empty());
}

TEST_CASE("a missing segment is damage if its index is left or the topic cannot be compacted") {
    for (const bool has_keys : {true, false}) {
        BrokerDisk disk(has_keys);
        REQUIRE(disk.files.remove(disk.path(10)));
        REQUIRE(disk.damages() == 1);
        REQUIRE(disk.files.remove(disk.path(10, ".index")));
        REQUIRE(disk.files.remove(disk.path(10, ".timeindex")));
        REQUIRE(disk.damages() == (has_keys ? 0 : 1));
        REQUIRE(disk.shown.contains("offsets 10 to 19 are missing"));
    }
}

TEST_CASE("a missing first segment is damage unless retention has removed it") {
    BrokerDisk disk;
    REQUIRE(disk.files.rename(disk.path(0), disk.path(0, ".log.deleted")));
    REQUIRE(disk.damages() == 0);
    REQUIRE(disk.files.remove(disk.path(0, ".log.deleted")));
    REQUIRE(disk.damages() == 1);
    REQUIRE(disk.shown.contains(disk.path(0) + ": the segment is missing"));
    REQUIRE(disk.files.remove(disk.path(0, ".index")));
    REQUIRE(disk.files.remove(disk.path(0, ".timeindex")));
    REQUIRE(disk.damages() == 1);  // the small files are gone too, which retention never does
    disk.write("/d/t-0/leader-epoch-checkpoint", "0\n0\n");
    REQUIRE(disk.damages() == 0);
}

TEST_CASE("verify warns that deleted records return without the checkpoint of log starts") {
    BrokerDisk disk;
    disk.write("/d/log-start-offset-checkpoint", "garbage\n");
    REQUIRE(disk.damages() == 1);
    REQUIRE(disk.shown.contains("DeleteRecords"));
}

TEST_CASE("verify compares the offset index and the time index with the batches") {
    BrokerDisk disk;
    disk.flip(disk.path(0, ".index"), 15);
    disk.flip(disk.path(10, ".timeindex"), 7);
    disk.cut(disk.path(20, ".index"), 3);
    REQUIRE(disk.damages() == 3);
    REQUIRE(disk.names(disk.path(0, ".index"), 8));
    REQUIRE(disk.names(disk.path(10, ".timeindex"), 0));
    disk.crash_at(20);
    REQUIRE(disk.damages() == 2);
}

TEST_CASE("missing and preallocated indexes are no damage") {
    BrokerDisk disk;
    REQUIRE(disk.files.remove(disk.path(0, ".index")));
    disk.edit(disk.path(20, ".index"), [](Bytes& bytes) { bytes.resize(1 << 20); });
    REQUIRE(disk.damages() == 0);
    REQUIRE(disk.shown.contains("an index of this segment is missing"));
}

TEST_CASE("an aborted transaction has to be in the transaction index") {
    BrokerDisk disk;
    kafka::BatchOptions options;
    options.producer_id = kafka::ProducerId(7);
    options.producer_epoch = kafka::ProducerEpoch(0);
    options.transactional = true;
    kafka::EndTransaction abort;
    abort.producer_id = options.producer_id;
    abort.producer_epoch = options.producer_epoch;
    abort.commit = false;
    Bytes marker = kafka::end_transaction_batch(abort);
    marker[7] = std::byte{31};  // its offset
    disk.put_segment(30, {batch_at(30, options), marker});
    REQUIRE(disk.damages() == 1);
    REQUIRE(disk.shown.contains("aborted at offset 31 is missing"));
    wire::Writer entry;
    entry.int16(0);
    for (const std::int64_t field : {7, 30, 31, 32}) {
        entry.int64(field);
    }
    disk.files.put(disk.path(30, ".txnindex"), entry.view());
    REQUIRE(disk.damages() == 0);
    for (const std::size_t byte : {std::size_t{9}, std::size_t{30}}) {  // producer, stable offset
        disk.files.put(disk.path(30, ".txnindex"), entry.view());
        disk.flip(disk.path(30, ".txnindex"), byte);
        REQUIRE(disk.damages() == 1);
    }
}

TEST_CASE("a leader epoch that falls is noted") {
    BrokerDisk disk;
    kafka::BatchOptions later;
    later.partition_leader_epoch = kafka::LeaderEpoch(5);
    kafka::BatchOptions earlier;
    earlier.partition_leader_epoch = kafka::LeaderEpoch(4);
    disk.put_segment(30, {batch_at(30, later), batch_at(31, earlier)});
    REQUIRE(disk.damages() == 0);
    REQUIRE(disk.shown.contains("the leader epoch falls from 5 to 4"));
}

TEST_CASE("a leader epoch that contradicts the file of the epochs is damage") {
    BrokerDisk disk;
    kafka::BatchOptions options;
    options.partition_leader_epoch = kafka::LeaderEpoch(4);
    disk.put_segment(30, {batch_at(30, options), batch_at(31, options), batch_at(32, options)});
    disk.write("/d/t-0/leader-epoch-checkpoint", "0\n1\n4 30\n");
    REQUIRE(disk.damages() == 0);
    const std::size_t position = GENERATE(0U, 1U, 2U) * kBatchBytes;
    // A small rise in the last batch could be an epoch that the file has forgotten.
    disk.flip(disk.path(30), position + (position == 2 * kBatchBytes ? 13 : 15));
    REQUIRE(disk.damages() == 1);
    REQUIRE(disk.names(disk.path(30), position));
}

TEST_CASE("an offset of the last batch that has become too high is damage") {
    BrokerDisk disk;
    disk.flip(disk.path(20), 9 * kBatchBytes + 6);
    REQUIRE(disk.damages() == 1);
    REQUIRE(disk.names(disk.path(20), 9 * kBatchBytes));
}

TEST_CASE("a segment that a repair has replaced is noted and not checked") {
    BrokerDisk disk;
    disk.write("/d/t-0/" + log::replaced_file_name(10, 1000), "damaged");
    REQUIRE(disk.damages() == 0);
    REQUIRE(disk.shown.contains("a repair has replaced this segment"));
}

TEST_CASE("files that retention has renamed do not hide a missing segment") {
    BrokerDisk disk;
    disk.put_segment(30, {batch_at(30)});
    REQUIRE(disk.files.rename(disk.path(0), disk.path(0, ".log.deleted")));
    REQUIRE(disk.files.remove(disk.path(20)));
    REQUIRE(disk.damages() == 1);
}

TEST_CASE("verify checks the small files of a log directory and notes stray directories") {
    for (const std::string& path :
         {std::string("/d/meta.properties"), std::string("/d/log-start-offset-checkpoint"),
          std::string("/d/t-0/leader-epoch-checkpoint"), std::string("/d/t-0/partition.metadata"),
          BrokerDisk::path(30, ".snapshot")}) {
        BrokerDisk disk;
        disk.write(path, "garbage\n");
        disk.write("/d/copy of t/file", "");
        REQUIRE(disk.damages() == 1);
        REQUIRE(disk.shown.contains("DAMAGE: " + path));
        REQUIRE(disk.shown.contains("note: /d/copy of t"));
    }
}

TEST_CASE("a single partition is checked against the checkpoints above it") {
    BrokerDisk disk;
    disk.checkpoint(31);
    REQUIRE(disk.run([&disk](VerifyReport& report) {
        verify_single_partition(disk.files, "/d/t-0", report);
    }) == 1);
}

TEST_CASE("progress is shown in steps, whatever the size of the pieces") {
    std::vector<std::string> lines;
    VerifyReport report([](std::string_view) {},
                        [&lines](std::string_view line) { lines.emplace_back(line); });
    report.expect_file(1000 << 20);
    for (int i = 0; i < 1000; ++i) {
        report.advance(1 << 20);
    }
    REQUIRE(lines.size() == 9);
    REQUIRE(lines[4].starts_with(" 50%"));
}

TEST_CASE("verify finds nothing in the intact files of a coordinator") {
    CoordinatorDisk disk;
    REQUIRE(disk.damages() == 0);
    REQUIRE(disk.shown.empty());
    REQUIRE(disk.files.remove(kData + "/log.1"));  // as a purge does
    REQUIRE(disk.damages() == 0);
}

TEST_CASE("verify tells a torn transaction log from a damaged one") {
    CoordinatorDisk disk;
    disk.cut(kData + "/log.1f", 10);
    REQUIRE(disk.damages() == 0);
    REQUIRE(disk.shown.contains("torn write"));
    disk.flip(kData + "/log.15", 50);
    REQUIRE(disk.damages() == 1);
    REQUIRE(disk.shown.contains("log.15 is corrupt at offset 16"));
}

TEST_CASE("verify finds transactions that are missing behind the newest snapshot") {
    CoordinatorDisk disk;
    REQUIRE(disk.files.remove(kData + "/log.15"));
    REQUIRE(disk.damages() == 1);
    REQUIRE(disk.shown.contains("log.1f at position 16: zxid 0x1f follows 0x14"));
}

TEST_CASE("verify finds a flipped bit anywhere in a snapshot") {
    CoordinatorDisk disk;
    const std::string path = kData + "/snapshot.14";
    for (std::size_t position = 0; position < disk.files.contents(path).size(); position += 7) {
        disk.flip(path, position);
        REQUIRE(disk.damages() == 1);
        REQUIRE(disk.shown.contains(path));
        disk.flip(path, position);
    }
}

TEST_CASE("a damaged snapshot may be moved away only if a log has its transactions") {
    CoordinatorDisk disk;
    disk.flip(kData + "/snapshot.14", 100);
    REQUIRE(disk.damages() == 1);
    REQUIRE(disk.shown.contains("move this file out"));
    for (const char* name : {"/log.1", "/log.15", "/log.1f"}) {
        REQUIRE(disk.files.remove(kData + name));
    }
    REQUIRE(disk.damages() == 1);
    REQUIRE(disk.shown.contains("no log has its zxid 0x14"));
    REQUIRE_FALSE(disk.shown.contains("move this file out"));
}

TEST_CASE("verify does not ask for a backup because of a log that a snapshot covers") {
    CoordinatorDisk disk;
    disk.flip(kData + "/log.1", 50);
    REQUIRE(disk.damages() == 1);
    REQUIRE(disk.shown.contains("No data is lost"));
    REQUIRE_FALSE(disk.shown.contains("backup"));
}

TEST_CASE("a dataDir with logs and without snapshots is damaged") {
    CoordinatorDisk disk;
    REQUIRE(disk.files.remove(kData + "/snapshot.0"));
    REQUIRE(disk.files.remove(kData + "/snapshot.14"));
    REQUIRE(disk.damages() == 1);
}

TEST_CASE("verify checks the epochs and the id of a member") {
    CoordinatorDisk disk;
    disk.write(kData + "/currentEpoch", "3");
    disk.write(kData + "/acceptedEpoch", "3");
    REQUIRE(disk.damages() == 0);
    disk.write(kData + "/acceptedEpoch", "2");
    REQUIRE(disk.damages() == 1);
    disk.write(kData + "/currentEpoch", "");
    disk.write("/z/myid", "one");
    REQUIRE(disk.damages() == 2);
}

}  // namespace millrace::cli::verify_test
