#include "broker/log/format/validation.h"

#include <array>
#include <catch2/catch.hpp>

#include "lib/base/random.h"
#include "lib/kafka/record.h"

namespace millrace::broker::log::validation_test {
namespace {

constexpr std::int64_t kNow = 1'700'000'000'000;

// Three records, of which the last may lack its key or be too early or too late. Some batches have
// one wrong bit.
Bytes random_batch(Random& random) {
    constexpr std::array<std::int64_t, 6> kTimes{kNow,       kNow - 100, kNow - 101,
                                                 kNow + 100, kNow + 101, -1};
    kafka::RecordBatchBuilder builder(
        {.codec = random.chance(0.5) ? kafka::Codec::none : kafka::Codec::lz4});
    kafka::Record record{.timestamp = kNow, .key = as_bytes("k"), .value = as_bytes("value")};
    builder.add(record);
    builder.add(record);
    record.timestamp = kTimes[random.below(kTimes.size())];
    if (random.chance(0.3)) {
        record.key.reset();
    }
    builder.add(record);
    Bytes batch = builder.build();
    if (random.chance(0.3)) {
        batch[random.below(batch.size())] ^= std::byte{1};
    }
    return batch;
}

TEST_CASE("a scan leads to the same verdict as a full validation") {
    Random random(11);
    int accepted_by_scan = 0;
    for (int i = 0; i < 600; ++i) {
        const Bytes batch = random_batch(random);
        LogConfig config;
        config.timestamp_before_max_ms = config.timestamp_after_max_ms = 100;
        config.cleanup_compact = random.chance(0.5);
        config.max_message_bytes = random.chance(0.1) ? 70 : 1000;
        if (random.chance(0.1)) {
            config.compression = kafka::Codec::gzip;
        }
        std::size_t budget = std::size_t{1} << 20;
        const auto scan = scan_batch(batch, budget);
        const auto quick =
            validate_quickly(batch, {}, config, kNow, scan ? &*scan : nullptr, budget);
        if (quick) {
            const ValidBatch full = validate_batch(batch, {}, config, kNow);
            REQUIRE(quick->error == full.error);
            REQUIRE(quick->max_timestamp == full.max_timestamp);
            REQUIRE(as_text(quick->bytes) == as_text(full.bytes));
            accepted_by_scan += scan && full.error == kafka::ErrorCode::none ? 1 : 0;
        }
    }
    REQUIRE(accepted_by_scan > 100);
}

}  // namespace
}  // namespace millrace::broker::log::validation_test
