// What replay makes of a batch that differs only where no checksum covers it.
#include "broker/log/directory/foreign_batches.h"

#include "tests/unit/broker/log/fixture.h"

namespace foreign_batches_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

TEST_CASE(
    "A torn offset or epoch does not make a batch foreign, but an offset that continues does") {
    const Bytes first = make_batch();
    const std::size_t position = GENERATE(false, true) ? first.size() : 0;
    Bytes journaled = make_batch({}, {}, 1);
    journaled.insert(journaled.begin(), first.begin(), first.end());
    const std::size_t offset_end = first.size() + sizeof(std::int64_t);
    const std::size_t epoch_end = first.size() + kMagicPosition;
    journaled[epoch_end - 1] = std::byte{3};
    Bytes stored = journaled;
    bool is_foreign = false;
    SECTION("a sector of random bytes ends in the base offset") {
        stored[offset_end - 1] = std::byte{0x5a};
    }
    SECTION("and has also damaged the batch before") {
        stored[offset_end - 1] = std::byte{0x5a};
        stored[first.size() - 1] = std::byte{0x5a};
    }
    SECTION("the lost end of a sector has the leader epoch") {
        stored[epoch_end - 1] = std::byte{};
    }
    SECTION("the whole segment has other offsets") {
        stored[sizeof(std::int64_t) - 1] = std::byte{4};
        stored[offset_end - 1] = std::byte{5};
        is_foreign = true;
    }
    millrace::testing::MemoryFileSystem files;
    files.put("/segment", stored);
    const std::shared_ptr<runtime::File> segment =
        files.open("/segment", runtime::OpenMode::read).value();
    REQUIRE(ForeignBatches()
                .would_change(segment, position, BytesView(journaled).subspan(position))
                .value() == is_foreign);
}

}  // namespace foreign_batches_test
