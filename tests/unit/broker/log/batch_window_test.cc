// The listed stretch of a log from which the fetches of a queue are cut.
#include "broker/log/partition/batch_window.h"

#include "lib/kafka/message_set.h"
#include "tests/unit/broker/log/fixture.h"

namespace batch_window_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

struct Windowed : World {
    std::unique_ptr<PartitionLog> log = open();
    int reads = 0;
    BatchWindow window{[this] { ++reads; }};

    std::span<const ListedBatch> cover(std::int64_t offset) {
        while (!window.cover(*log, {offset, log->log_end_offset(), false, 2}, loop.now()).value()) {
            settle();
        }
        return window.batches(offset, BatchWindow::kBytesMax, 1);
    }
    Bytes cut(std::int64_t first, std::int64_t last) {
        const Records records = window.cut(*log, first, last);
        Bytes bytes(records.file_bytes);
        REQUIRE((bytes.empty() || *records.file->read_at(records.position, bytes) == bytes.size()));
        for (const SharedBytes& piece : records.memory) {
            bytes.insert(bytes.end(), piece.view().begin(), piece.view().end());
        }
        return bytes;
    }
};

}  // namespace

TEST_CASE_METHOD(Windowed, "The cuts of a window are the log, from its file and from memory") {
    for (int i = 0; i < 120; ++i) {
        REQUIRE(append(*log, make_batch({.records = 2, .value_bytes = 10'000})).ok());
        if (i == 117) {
            REQUIRE(log->parts().queue()->drain());
        }
    }
    Bytes all;
    for (std::int64_t offset = 0; offset < 240; offset += 2) {
        REQUIRE(cover(offset + 1).front().base_offset == offset);
        const Bytes part = cut(offset, offset);
        all.insert(all.end(), part.begin(), part.end());
    }
    REQUIRE((all == read_all(*this, *log, 0)));
    REQUIRE(reads <= 2);
}

TEST_CASE_METHOD(Windowed, "A compressed message set of an old format is listed without a gap") {
    const Bytes batch = make_batch({.records = 3, .codec = kafka::Codec::gzip});
    const Bytes set = *kafka::message_set_of_batches(batch, {.inflated_bytes_max = 1 << 20});
    REQUIRE(log->append_as_follower(set, 7).ok());
    REQUIRE(cover(0).front().base_offset == 0);
    REQUIRE(cut(0, 2) == set);
}

}  // namespace batch_window_test
