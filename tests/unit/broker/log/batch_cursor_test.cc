#include "broker/log/format/batch_header.h"
#include "tests/unit/broker/log/fixture.h"

namespace millrace::broker::log::testing::batch_cursor_test {
namespace {

// A file of four batches with the offsets 0 to 3.
struct FourBatches {
    FourBatches() {
        for (std::int64_t offset = 0; offset < 4; ++offset) {
            REQUIRE(file->write_at(size * static_cast<std::uint64_t>(offset),
                                   make_batch({}, {}, offset)));
        }
    }
    BatchCursor walk() const {
        BatchCursor cursor(file, 0, *file->size());
        cursor.expect_offsets(0, 100);
        cursor.verify_checksums();
        return cursor;
    }

    World world;
    std::shared_ptr<runtime::File> file = *world.files.open("/f", runtime::OpenMode::truncate);
    std::uint64_t size = make_batch().size();
};

}  // namespace

TEST_CASE("A batch cursor returns nothing only at the end of its file") {
    const FourBatches batches;
    BatchCursor walk = batches.walk();
    for (std::int64_t offset = 0; offset < 4; ++offset) {
        REQUIRE(walk.next().value().value().base_offset == offset);
    }
    REQUIRE_FALSE(walk.next().value());
    REQUIRE_FALSE(walk.fault());
}

TEST_CASE("A batch cursor names the position of a damaged batch") {
    const FourBatches batches;
    const std::uint64_t at = batches.size;
    const Bytes nine{std::byte{9}};
    SECTION("zeros") {
        REQUIRE(batches.file->write_at(at, Bytes(batches.size)));
    }
    SECTION("an offset that is too high") {
        REQUIRE(batches.file->write_at(at + 7, nine));
    }
    SECTION("an offset that is too low") {
        REQUIRE(batches.file->write_at(at + 7, Bytes(1)));
    }
    SECTION("a length that is too high") {
        REQUIRE(batches.file->write_at(at + 9, nine));
    }
    SECTION("a changed record") {
        REQUIRE(batches.file->write_at(at + batches.size - 2, nine));
    }
    SECTION("a file that was cut short") {
        REQUIRE(batches.file->truncate(at + batches.size - 1));
    }
    BatchCursor strict = batches.walk();
    REQUIRE(strict.next().value());
    REQUIRE(strict.next().error().code == Errc::malformed);

    BatchCursor lenient = batches.walk();
    REQUIRE(lenient.next_intact().value());
    REQUIRE_FALSE(lenient.next_intact().value());
    REQUIRE(lenient.fault()->position == at);
    REQUIRE(lenient.fault()->offset == 1);
}

}  // namespace millrace::broker::log::testing::batch_cursor_test
