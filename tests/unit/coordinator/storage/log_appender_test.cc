#include "coordinator/storage/log_appender.h"

#include "coordinator/storage/log_padding.h"
#include "coordinator/storage/txn_log_format.h"
#include "coordinator/storage/txn_log_reader.h"
#include "coordinator/storage/txn_log_writer.h"
#include "tests/support/manual_loop.h"
#include "tests/support/memory_file_system.h"
#include "tests/support/silent_network.h"
#include "tests/support/zk_records.h"

namespace millrace::coordinator::storage::log_appender_test {
namespace {

using runtime::kDirectAlignment;

const std::string kDirectory = "/data/version-2";
const std::string kLog = kDirectory + "/log.1";

// Counts the direct writes, and checks their alignment as Linux does.
class DirectDisk : public testing::MemoryFileSystem, public runtime::DirectFiles {
 public:
    DirectDisk() { REQUIRE(make_directories(kDirectory)); }

    Result<std::unique_ptr<runtime::File>> open_direct(const std::string& path,
                                                       runtime::DirectWrites) override {
        if (open_error) {
            return fail(*open_error);
        }
        return std::make_unique<DirectFile>(*this, TRY(open(path, runtime::OpenMode::read_write)));
    }

    bool is_coherent(const std::string&) override { return keeps_readers_correct; }

    bool keeps_readers_correct = true;
    std::optional<Error> open_error;
    // What the direct write with this number fails with, counted from 1.
    std::map<std::uint64_t, Error> write_errors;
    std::uint64_t direct_writes = 0;

 private:
    struct DirectFile final : runtime::File {
        DirectFile(DirectDisk& disk_in, std::unique_ptr<runtime::File> file_in)
            : disk(disk_in), file(std::move(file_in)) {}

        Status write_at(std::uint64_t offset, BytesView bytes) override {
            const auto address = reinterpret_cast<std::uintptr_t>(bytes.data());
            REQUIRE((offset | bytes.size() | address) % kDirectAlignment == 0);
            const auto error = disk.write_errors.find(++disk.direct_writes);
            return error == disk.write_errors.end() ? file->write_at(offset, bytes)
                                                    : Status(fail(error->second));
        }
        Status write_pieces_at(std::uint64_t, std::span<const BytesView>) override {
            return fail(Errc::io_error, "the pieces are not aligned");
        }
        Result<std::size_t> read_at(std::uint64_t, std::span<std::byte>) override {
            return fail(Errc::io_error, "the read is not aligned");
        }
        Status sync_data() override { return file->sync_data(); }
        Status truncate(std::uint64_t size) override { return file->truncate(size); }
        Result<std::uint64_t> size() override { return file->size(); }
        int descriptor() const override { return -1; }

        DirectDisk& disk;
        std::unique_ptr<runtime::File> file;
    };
};

struct Rig {
    explicit Rig(bool is_synced = true) : appender(files, is_synced) {
        REQUIRE(appender.create(kLog));
    }

    // The bytes are never zero, and depend on their position.
    Status append(std::size_t size) {
        Bytes bytes(size);
        for (std::size_t at = 0; at < size; ++at) {
            bytes[at] = static_cast<std::byte>(1 + ((expected.size() + at) % 251));
        }
        const BytesView all = bytes;
        TRY(appender.append(std::array{all.first(size / 3), all.subspan(size / 3)}));
        expected.insert(expected.end(), bytes.begin(), bytes.end());
        return {};
    }

    bool has_expected_bytes() const {
        Bytes padded = expected;
        while (appender.is_direct() && padded.size() % kDirectAlignment != 0) {
            padded.push_back({});
        }
        return appender.position() == expected.size() && files.contents(appender.path()) == padded;
    }

    DirectDisk files;
    LogAppender appender;
    Bytes expected;
};

}  // namespace

TEST_CASE("direct appends keep the earlier bytes of a block, and end with zeros") {
    Rig rig;
    for (const std::size_t size : {5000UZ, 10UZ, 3182UZ, 1UZ, 4095UZ, 4096UZ, 2UZ << 20, 7UZ,
                                   (2UZ << 20) - 7, (5UZ << 20) + 1, 100UZ}) {
        REQUIRE(rig.append(size));
        REQUIRE(rig.has_expected_bytes());
    }
    REQUIRE(rig.appender.is_direct());
    REQUIRE(rig.appender.create(kDirectory + "/log.2"));
    rig.expected.clear();
    REQUIRE(rig.append(30));
    REQUIRE(rig.has_expected_bytes());
}

TEST_CASE("a direct append is repeated after the disk was full") {
    for (const std::uint64_t failed_write : {1U, 2U, 3U, 4U}) {
        Rig rig;
        rig.files.write_errors.emplace(failed_write, Error{Errc::disk_full, "no space"});
        for (const std::size_t size : {100UZ, 5UZ << 20}) {
            REQUIRE((rig.append(size) || rig.append(size)));
        }
        REQUIRE(rig.files.direct_writes > 4);
        REQUIRE(rig.appender.is_direct());
        REQUIRE(rig.has_expected_bytes());
    }
}

TEST_CASE("a log goes through the page cache where direct writes are unsafe or refused") {
    Rig rig;
    SECTION("readers could see outdated pages") {
        rig.files.keeps_readers_correct = false;
        REQUIRE(rig.appender.create(kDirectory + "/log.2"));
    }
    SECTION("open refuses") {
        rig.files.open_error = Error{Errc::unsupported, "no O_DIRECT"};
    }
    SECTION("the first write is refused") {
        rig.files.write_errors.emplace(1, Error{Errc::io_error, "invalid argument", true});
    }
    REQUIRE(rig.append(100));
    REQUIRE(rig.append(5000));
    REQUIRE_FALSE(rig.appender.is_direct());
    REQUIRE(rig.has_expected_bytes());
}

TEST_CASE("a failed direct write is not repeated through the page cache") {
    Rig rig;
    rig.files.write_errors.emplace(1, Error{Errc::io_error, "the disk is gone"});
    REQUIRE_FALSE(rig.append(100));
}

TEST_CASE("a log that is not synced goes through the page cache") {
    Rig rig(false);
    REQUIRE(rig.append(100));
    REQUIRE(rig.files.direct_writes == 0);
    REQUIRE(rig.has_expected_bytes());
}

TEST_CASE("records and padding are written directly, and a finished log is trimmed unread") {
    DirectDisk files;
    testing::ManualLoop loop;
    testing::ManualDiskPool disk{loop};
    testing::SilentNetwork network;
    TxnLogWriter writer{{loop, network, files, disk}, {.directory = kDirectory}};
    // The second batch adds to the first file, and then starts two more.
    for (std::int64_t zxid = 1; zxid <= 4; ++zxid) {
        if (zxid >= 3) {
            writer.roll();
        }
        const Bytes record = testing::create_txn(fmt::format("/n{}", zxid), "data", 1);
        writer.append({{1, 1, zxid, 1000, tree::TxnType::create}, record, std::nullopt});
        writer.flush([](const Status& status) { REQUIRE(status); });
        if (zxid == 1 || zxid == 4) {
            disk.run_until_idle();
        }
    }
    REQUIRE(files.calls().reads == 0);
    REQUIRE(files.direct_writes == files.calls().writes);
    REQUIRE(files.contents(kLog).back() == kRecordEnd);
    Result<TxnLogReader> reader = TxnLogReader::open(files, kLog);
    REQUIRE(reader->next().value()->header.zxid == 1);
    REQUIRE(reader->next().value()->header.zxid == 2);
    REQUIRE_FALSE(reader->next().value());
}

TEST_CASE("a refused direct write of padding is no error of the log") {
    DirectDisk files;
    files.put(kLog, {});
    files.write_errors.emplace(1, Error{Errc::io_error, "invalid argument", true});
    files.write_errors.emplace(2, Error{Errc::io_error, "the disk is gone"});
    LogPadder padder;
    REQUIRE_FALSE(padder.pad(files, kLog, true, 0).value());
    REQUIRE_FALSE(padder.pad(files, kLog, true, 0).has_value());
}

}  // namespace millrace::coordinator::storage::log_appender_test
