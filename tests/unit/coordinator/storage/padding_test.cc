#include "coordinator/storage/log_padding.h"
#include "coordinator/storage/txn_log_reader.h"
#include "coordinator/storage/txn_log_writer.h"
#include "tests/support/manual_loop.h"
#include "tests/support/silent_network.h"
#include "tests/unit/coordinator/storage/history.h"

namespace millrace::coordinator::storage::padding_test {
namespace {

const std::string kDirectory = "/data/version-2";
const std::string kFirstLog = kDirectory + "/log.1";

// A disk whose free space the test sets.
class SmallDisk : public testing::MemoryFileSystem {
 public:
    Result<std::uint64_t> free_bytes(const std::string&) override { return free; }

    std::uint64_t free = 1 << 30;
};

struct PaddedLog {
    PaddedLog() { REQUIRE(files.make_directories(kDirectory)); }

    // Appends a transaction and returns the answer to its flush.
    Status append(std::int64_t zxid, const std::string& data = "data") {
        const Bytes record = testing::create_txn(fmt::format("/n{}", zxid), data, 1);
        writer.append({{1, 1, zxid, 1000, tree::TxnType::create}, record, std::nullopt});
        Status answer = fail(Errc::timed_out, "no answer");
        writer.flush([&answer](const Status& status) { answer = status; });
        disk.run_until_idle();
        return answer;
    }

    // The next calls of an operation on a file fail for lack of space.
    void refuse(const std::string& operation, const std::string& file, int count) {
        files.set_fault(
            [=](std::string_view asked, const std::string& path) mutable -> std::optional<Error> {
                if (asked != operation || path != file || count-- <= 0) {
                    return std::nullopt;
                }
                return Error{Errc::disk_full, "no space"};
            });
    }

    Zxids zxids_in(const std::string& path) {
        Zxids zxids;
        Result<TxnLogReader> reader = TxnLogReader::open(files, path);
        REQUIRE(reader);
        while (const std::optional<tree::TxnEntry> entry = reader->next().value()) {
            zxids.push_back(entry->header.zxid);
        }
        return zxids;
    }

    SmallDisk files;
    testing::ManualLoop loop;
    testing::ManualDiskPool disk{loop};
    testing::SilentNetwork network;
    TxnLogWriter writer{{loop, network, files, disk},
                        {.directory = kDirectory, .zeros_ahead = 1 << 20}};
};

bool is_padded(const testing::MemoryFileSystem& files, const std::string& path) {
    return files.contents(path).back() != kRecordEnd;
}

void pad(testing::MemoryFileSystem& files, const std::string& path) {
    Bytes bytes = files.contents(path);
    bytes.resize(1 << 20);
    files.put(path, bytes);
}

}  // namespace

TEST_CASE("no zeros are written while batches are large") {
    PaddedLog log;
    const std::string large(3 * kLargeBatchBytes, 'x');
    for (std::int64_t zxid = 1; zxid <= 8; ++zxid) {
        REQUIRE(log.append(zxid, large));
    }
    REQUIRE_FALSE(is_padded(log.files, kFirstLog));
    for (std::int64_t zxid = 9; zxid <= 16; ++zxid) {
        REQUIRE(log.append(zxid));
    }
    REQUIRE(is_padded(log.files, kFirstLog));
    REQUIRE(log.zxids_in(kFirstLog).size() == 16);
}

TEST_CASE("a log loses its padding when the writer goes on to the next file") {
    PaddedLog log;
    REQUIRE(log.append(1));
    REQUIRE(is_padded(log.files, kFirstLog));
    log.writer.roll();
    REQUIRE(log.append(2));
    REQUIRE_FALSE(is_padded(log.files, kFirstLog));
    REQUIRE(log.zxids_in(kFirstLog) == Zxids{1});
    REQUIRE(is_padded(log.files, kDirectory + "/log.2"));
}

TEST_CASE("no padding is written to a disk that is nearly full") {
    PaddedLog log;
    log.files.free = 1 << 20;
    REQUIRE(log.append(1));
    REQUIRE(log.append(2));
    REQUIRE_FALSE(is_padded(log.files, kFirstLog));
}

TEST_CASE("a batch that finds the disk full is written after the padding has been released") {
    PaddedLog log;
    REQUIRE(log.append(1));
    log.refuse("write", kFirstLog, 1);
    REQUIRE(log.append(2));
    REQUIRE_FALSE(is_padded(log.files, kFirstLog));
    log.files.crash();
    REQUIRE(log.zxids_in(kFirstLog) == Zxids{1, 2});
}

TEST_CASE("the first write to a new log is repeated in the same file") {
    PaddedLog log;
    log.refuse("write", kFirstLog, 1);
    REQUIRE(log.append(1));
    log.files.crash();
    REQUIRE(log.zxids_in(kFirstLog) == Zxids{1});
}

TEST_CASE("a disk that stays full ends the log") {
    PaddedLog log;
    REQUIRE(log.append(1));
    log.refuse("write", kFirstLog, INT32_MAX);
    const Status answer = log.append(2);
    REQUIRE_FALSE(answer);
    REQUIRE(answer.error().code == Errc::disk_full);
}

TEST_CASE("a sync that fails for lack of space is not repeated") {
    PaddedLog log;
    REQUIRE(log.append(1));
    log.refuse("sync", kFirstLog, 1);
    REQUIRE_FALSE(log.append(2));
}

TEST_CASE("recovery trims the last log, and the earlier ones if space is short") {
    SmallDisk files;
    TestHistory history(files, kDirectory);
    history.create(1, 3);
    history.snapshot();
    history.roll();
    history.create(4, 5);
    pad(files, kFirstLog);
    pad(files, kDirectory + "/log.4");
    REQUIRE(recovered_zxids(files, kDirectory).value() == range(1, 5));
    REQUIRE(is_padded(files, kFirstLog));
    REQUIRE_FALSE(is_padded(files, kDirectory + "/log.4"));
    files.free = 0;
    REQUIRE(recovered_zxids(files, kDirectory).value() == range(1, 5));
    REQUIRE_FALSE(is_padded(files, kFirstLog));
}

TEST_CASE("trimming keeps the header of a log without records") {
    testing::MemoryFileSystem files;
    files.put(kFirstLog, log_header());
    pad(files, kFirstLog);
    trim_padding(files, kFirstLog);
    REQUIRE(std::ranges::equal(files.contents(kFirstLog), log_header()));
}

TEST_CASE("a reader reaches the end of a log that is trimmed while it reads") {
    testing::MemoryFileSystem files;
    TestHistory(files, kDirectory).create(1, 3000);
    pad(files, kFirstLog);
    Result<TxnLogReader> reader = TxnLogReader::open(files, kFirstLog);
    trim_padding(files, kFirstLog);
    int count = 0;
    while (reader->next().value()) {
        ++count;
    }
    REQUIRE(count == 3000);
    REQUIRE_FALSE(reader->torn());
}

TEST_CASE("a copy that has overtaken a write is refused with that cause, and can be cut") {
    PaddedLog log;
    log.files.free = 1 << 20;
    REQUIRE(log.append(1));
    Bytes copy = log.files.contents(kFirstLog);
    const std::size_t offset = copy.size();
    for (std::int64_t zxid = 2; zxid <= 9; ++zxid) {
        REQUIRE(log.append(zxid, std::string(2000, 'x')));
    }
    // The copy has the first block as it was, and the others as they are.
    copy.resize(4096);
    const Bytes later = log.files.contents(kFirstLog);
    copy.insert(copy.end(), later.begin() + 4096, later.end());
    log.files.put(kFirstLog, copy);
    Result<TxnLogReader> reader = TxnLogReader::open(log.files, kFirstLog);
    REQUIRE(reader->next().value());
    const std::string message = reader->next().error().message;
    REQUIRE(message.contains(fmt::format("is corrupt at offset {}:", offset)));
    REQUIRE(message.ends_with("copy it again"));
    copy.resize(offset);
    log.files.put(kFirstLog, copy);
    REQUIRE(log.zxids_in(kFirstLog) == Zxids{1});
}

TEST_CASE("a snapshot leaves the last free space to the log") {
    PaddedLog log;
    log.files.free = 100 << 10;
    tree::NodeTree tree;
    SnapshotWriter snapshots({log.loop, log.network, log.files, log.disk}, log.writer,
                             {.directory = kDirectory});
    Result<std::int64_t> written = 0;
    snapshots.start(tree, [&written](const Result<std::int64_t>& result) { written = result; });
    log.disk.run_until_idle();
    REQUIRE_FALSE(written);
    REQUIRE(written.error().code == Errc::disk_full);
    REQUIRE(log.files.list(kDirectory)->empty());
}

}  // namespace millrace::coordinator::storage::padding_test
