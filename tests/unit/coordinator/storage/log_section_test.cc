#include "coordinator/storage/log_section.h"

#include "coordinator/zab/packets.h"
#include "tests/unit/coordinator/storage/history.h"

namespace millrace::coordinator::storage::log_section_test {
namespace {

const std::string kData = "data";

// Logs from 1:1 on: the first one ends at 1:5, the last one at 2:3.
struct Files {
    testing::MemoryFileSystem files;
    TestHistory history{files, kData};

    Files() {
        history.snapshot();
        history.create(zxid_of(1, 1), zxid_of(1, 5));
        history.roll();
        history.create(zxid_of(1, 6), zxid_of(1, 7));
        history.roll();
        history.create(zxid_of(2, 1), zxid_of(2, 3));
    }
    // The zxids of the transactions, each of which is committed at once; nothing: a snapshot is better.
    std::optional<Zxids> read(std::int64_t behind, std::int64_t up_to, double share = 0) {
        const auto packets = read_section(files, {kData, kData}, {behind, up_to}, share).value();
        if (!packets) {
            return std::nullopt;
        }
        Zxids zxids;
        for (BytesView rest = *packets; !rest.empty();) {
            const zab::Packet proposal = zab::take_packet(rest, 10'000).value().value();
            const zab::Packet commit = zab::take_packet(rest, 10'000).value().value();
            REQUIRE(proposal.type == zab::PacketType::proposal);
            REQUIRE(commit.type == zab::PacketType::commit);
            REQUIRE(commit.zxid == proposal.zxid);
            REQUIRE(tree::TxnEntry::decode(proposal.data)->header.zxid == proposal.zxid);
            zxids.push_back(proposal.zxid);
        }
        return zxids;
    }
};

}  // namespace

TEST_CASE("the log files have what a learner lacks, over their ends and those of epochs") {
    Files server;
    REQUIRE(server.read(zxid_of(1, 5), zxid_of(2, 2)) ==
            Zxids{zxid_of(1, 6), zxid_of(1, 7), zxid_of(2, 1), zxid_of(2, 2)});
    REQUIRE(server.read(zxid_of(2, 0), zxid_of(2, 1)) == Zxids{zxid_of(2, 1)});
    REQUIRE(server.read(zxid_of(1, 5), zxid_of(2, 0)) == std::nullopt);
}

TEST_CASE("a learner whose last transaction the log lacks has another history") {
    Files server;
    REQUIRE(server.read(zxid_of(1, 8), zxid_of(2, 2)) == std::nullopt);
    REQUIRE(server.files.remove(kData + "/" + log_file_name(zxid_of(1, 1))));
    REQUIRE_FALSE(read_section(server.files, {kData, kData}, {zxid_of(1, 4), zxid_of(2, 2)}, 0));
}

TEST_CASE("logs do not serve a learner at the beginning of an epoch that has been purged") {
    Files server;
    REQUIRE(server.read(zxid_of(1, 0), zxid_of(2, 2))->size() == 9);
    for (const std::int64_t first : {zxid_of(1, 1), zxid_of(1, 6)}) {
        REQUIRE(server.files.remove(kData + "/" + log_file_name(first)));
    }
    REQUIRE(server.read(zxid_of(1, 0), zxid_of(2, 2)) == std::nullopt);
    REQUIRE(server.read(zxid_of(2, 0), zxid_of(2, 1)) == Zxids{zxid_of(2, 1)});
}

TEST_CASE("logs that a leader's snapshot has bridged between two epochs have a gap") {
    Files server;
    REQUIRE(server.read(zxid_of(1, 7), zxid_of(2, 1)) == Zxids{zxid_of(2, 1)});
    server.files.put(kData + "/" + snapshot_file_name(zxid_of(1, 20), SnapshotCompression::none),
                     {});
    REQUIRE(server.read(zxid_of(1, 7), zxid_of(2, 1)) == std::nullopt);
    REQUIRE(server.read(zxid_of(2, 1), zxid_of(2, 2)) == Zxids{zxid_of(2, 2)});
}

TEST_CASE("a change of epoch before the oldest snapshot may hide a gap") {
    Files server;
    server.history.snapshot();
    REQUIRE(server.read(zxid_of(1, 7), zxid_of(2, 1)) == Zxids{zxid_of(2, 1)});
    REQUIRE(server.files.remove(kData + "/" + snapshot_file_name(0, SnapshotCompression::none)));
    REQUIRE(server.read(zxid_of(1, 7), zxid_of(2, 1)) == std::nullopt);
    REQUIRE(server.read(zxid_of(2, 1), zxid_of(2, 2)) == Zxids{zxid_of(2, 2)});
}

TEST_CASE("a learner does not wait until large log files are read") {
    Files server;
    const zab::LogSection section{zxid_of(1, 6), zxid_of(2, 2)};
    std::uint64_t bytes = 0;
    for (const std::int64_t first : {zxid_of(1, 6), zxid_of(2, 1)}) {
        bytes += server.files.contents(kData + "/" + log_file_name(first)).size();
    }
    REQUIRE(read_section(server.files, {kData, kData}, section, 0, bytes).value());
    REQUIRE_FALSE(read_section(server.files, {kData, kData}, section, 0, bytes - 1).value());
}

TEST_CASE("a learner that lacks as much as a snapshot has gets the snapshot") {
    Files server;
    REQUIRE(server.read(zxid_of(1, 1), zxid_of(2, 3), 0.33) == std::nullopt);
    REQUIRE(server.read(zxid_of(1, 1), zxid_of(2, 3), -1) == std::nullopt);
    REQUIRE(server.read(zxid_of(1, 1), zxid_of(2, 3), 0)->size() == 9);
    server.history.snapshot();
    REQUIRE(server.read(zxid_of(2, 2), zxid_of(2, 3), 1) == Zxids{zxid_of(2, 3)});
}

}  // namespace millrace::coordinator::storage::log_section_test
