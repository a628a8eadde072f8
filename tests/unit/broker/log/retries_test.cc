// Batches that a producer sends again.
#include "tests/unit/broker/log/fixture.h"

namespace retries_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

TEST_CASE("A repeated batch is answered with its first offset and not written") {
    World world;
    auto log = world.open();
    const Bytes batch = make_batch({.records = 2}, {5, 0, 0});
    REQUIRE(append(*log, make_batch()).ok());
    REQUIRE(append(*log, batch).first_offset == 1);
    const AppendResult again = append(*log, batch);
    REQUIRE(again.ok());
    REQUIRE(again.duplicate);
    REQUIRE(again.first_offset == 1);
    REQUIRE(again.last_offset == 2);
    REQUIRE(log->log_end_offset() == 3);
}

TEST_CASE("A retry with LogAppendTime is known unless its id may be another cluster's") {
    World world;
    LogConfig config;
    config.timestamp_type = TimestampType::log_append_time;
    config.compression = GENERATE(kafka::Codec::none, kafka::Codec::gzip);
    auto log = world.open(config);
    const Bytes low = make_batch({}, {5, 0, 0});
    SECTION("a promoted log has deleted the batch") {
        REQUIRE(append(*log, low, kafka::kCutOverStep).ok());
        log->set_high_watermark(1);
        REQUIRE(log->advance_log_start_offset(1));
        REQUIRE(append(*log, low, kafka::kCutOverStep).duplicate);
    }
    SECTION("a restore has passed the epochs of a cut-over") {
        const Bytes apart = make_batch({}, {std::int64_t{1} << 48, 0, 0});
        REQUIRE(append(*log, low).ok());
        REQUIRE(append(*log, apart).ok());
        REQUIRE(append(*log, apart, kafka::kCutOverStep + 10'000).duplicate);
        REQUIRE(append(*log, low, kafka::kCutOverStep + 10'000).first_offset == 2);
        REQUIRE(append(*log, low, kafka::kCutOverStep + 10'000).duplicate);
    }
    world.settle();
}

}  // namespace retries_test
