// The requests that the partitions of a restore share.
#include "broker/backup/format/piece_blocks.h"

#include <catch2/catch.hpp>

#include "lib/object_store/configuration.h"
#include "lib/wire/crc32c.h"
#include "tests/support/manual_loop.h"
#include "tests/support/memory_file_system.h"
#include "tests/support/wire_network.h"

namespace piece_blocks_test {

using namespace millrace;
using namespace millrace::broker::archive;

// One pack with a piece of 200 bytes for each of 1,000 partitions.
struct PackInBucket {
    PackInBucket() {
        for (int number = 0; number < 1'000; ++number) {
            const Bytes own(200, static_cast<std::byte>(number));
            image.pieces.push_back({.birth = 1,
                                    .is_shared = true,
                                    .position = static_cast<std::uint32_t>(pack.size()),
                                    .size = 200,
                                    .checksum = wire::crc32c(own)});
            pack.append_range(own);
        }
    }
    std::string path() const { return "/bucket/" + backup.keys().records({}, {1, 0}, true); }
    void store() { files.put(path(), pack); }
    // Reads all pieces at once, and returns how many of them it got.
    int read_all() {
        blocks.expect(image);
        int found = 0;
        jobs::Jobs reads;
        for (const Piece& piece : image.pieces) {
            reads.start(blocks.read({}, piece), [&](const Result<SharedBytes>& bytes) {
                if (!bytes.value().empty()) {
                    REQUIRE(wire::crc32c(bytes->view()) == piece.checksum);
                    ++found;
                }
            });
        }
        threads.run_until_idle();
        REQUIRE(reads.size() == 0);
        return found;
    }
    static std::optional<std::string> setting(std::string_view name) {
        return name == "millrace.bucket.url" ? std::optional("file:///bucket") : std::nullopt;
    }

    testing::ManualLoop loop;
    testing::ManualDiskPool threads{loop};
    testing::MemoryFileSystem files;
    testing::WireNetwork network;
    runtime::Runtime runtime{loop, network, files, threads};
    broker::bucket::StoreAccess access{threads, object_store::open_store(runtime, setting).value()};
    Backup backup{access, "cluster"};
    PieceBlocks blocks{backup};
    Image image;
    Bytes pack;
};

TEST_CASE("Small pieces of one object share a request for each block") {
    PackInBucket bucket;
    bucket.store();
    REQUIRE(bucket.read_all() == 1'000);
    REQUIRE(bucket.read_all() == 1'000);
    REQUIRE(bucket.files.calls().reads == bucket.pack.size() / PieceBlocks::kBlockBytes + 1);
}

TEST_CASE("A block gives no piece that is altered or cut off, and is asked for again") {
    PackInBucket bucket;
    const Bytes whole = bucket.pack;
    bucket.pack.at(200) ^= std::byte{1};
    bucket.pack.pop_back();
    bucket.store();
    const int in_last_blocks = 98;  // two blocks include the end of the pack
    REQUIRE(bucket.read_all() == 1'000 - 1 - in_last_blocks);
    bucket.pack = whole;
    bucket.store();
    REQUIRE(bucket.read_all() == 1'000 - 1);
}

TEST_CASE("A block is read again for pieces that were not expected at first") {
    PackInBucket bucket;
    bucket.store();
    const Image all = bucket.image;
    bucket.image.pieces.resize(10);
    REQUIRE(bucket.read_all() == 10);
    bucket.image = all;
    REQUIRE(bucket.read_all() == 1'000);
}

TEST_CASE("An unreadable byte of a block is no error of its other pieces") {
    PackInBucket bucket;
    bucket.store();
    bucket.files.make_unreadable(bucket.path(), 0);
    REQUIRE(bucket.read_all() == 1'000 - 82);
}

}  // namespace piece_blocks_test
