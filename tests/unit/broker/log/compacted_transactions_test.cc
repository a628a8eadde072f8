// What the compaction of a log keeps of its transactions.
#include "tests/unit/broker/log/fixture.h"

namespace compacted_transactions_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

TEST_CASE("A compacted segment lists the aborted transactions whose markers it keeps") {
    World world;
    const auto log = world.open();
    REQUIRE(append(*log, make_batch({}, {9, 0, 0, true})).ok());
    REQUIRE(append(*log, make_marker(9, 0, false), 0, AppendOrigin::coordinator).ok());
    REQUIRE(log->roll());
    log->sync_soon();
    world.settle();
    log->set_high_watermark(log->log_end_offset());
    LogConfig config;
    config.cleanup_delete = false;
    config.cleanup_compact = true;
    log->set_config(config);
    const std::uint64_t bytes_before = log->size_bytes();

    log->compact(log->compaction_plan(), {.lane = runtime::DiskLane{7},
                                          .key_memory_bytes = 1 << 20,
                                          .load_factor = 0.9,
                                          .piece_bytes = 700,
                                          .pause = [](std::uint64_t) { return Duration{}; },
                                          .then = [](const auto& report) { REQUIRE(report); }});
    world.settle();

    REQUIRE(log->size_bytes() < bytes_before);
    const auto aborted = log->aborted_transactions(0, log->log_end_offset());
    REQUIRE(aborted);
    REQUIRE(aborted->size() == 1);
    REQUIRE(aborted->front().producer_id == 9);
}

}  // namespace compacted_transactions_test
