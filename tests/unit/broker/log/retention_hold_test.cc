// millrace.retention.hold: what stays while it lasts, what it reports, and what follows its end.
#include "broker/log/directory/retention_hold.h"

#include <catch2/catch.hpp>

#include "broker/log/directory/cleaner.h"
#include "broker/log/partition/log_retention.h"
#include "tests/unit/broker/log/fixture.h"

namespace retention_hold_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

// A log of more segments than one run of retention deletes. Each has one old batch with the same
// key. The directory has been restarted, so no index is loaded.
struct Held : World {
    static constexpr std::int64_t kSegments = 100;
    const std::uint64_t batch_bytes = make_batch().size();
    LogConfig config;
    CleanerConfig cleaning{.key_memory_bytes = 1 << 20,
                           .load_factor = 0.9,
                           .buffer_bytes = 2000,
                           .bytes_per_second = 1e9,
                           .pause_ms = 3'600'000};
    bool knows_assignment = true;
    std::unique_ptr<LogDirectory> directory;
    std::unique_ptr<Cleaner> cleaner;

    explicit Held(const LogConfig& with) : config(with) {
        const LogDirectoryOptions options{
            .path = "/logs",
            .config_of = [this](const std::string&) { return config; },
            .knows_assignment = [this] { return knows_assignment; }};
        directory = LogDirectory::open(runtime, options).value();
        REQUIRE(directory->create(partition_of("t"), std::nullopt));
        for (std::int32_t i = 0; i < kSegments; ++i) {
            REQUIRE(append(log(), make_batch({}, {.id = 7, .epoch = 0, .sequence = i})).ok());
            REQUIRE(roll(log()));
        }
        log().set_high_watermark(kSegments);
        settle();
        REQUIRE(directory->close());
        directory.reset();
        directory = LogDirectory::open(runtime, options).value();
        directory->start();
        cleaner = std::make_unique<Cleaner>(runtime, std::vector{directory.get()});
    }
    PartitionLog& log() { return *directory->find(partition_of("t")); }
    // In the order in which a broker applies its settings.
    void hold(bool is_held) {
        cleaning.is_held = is_held;
        config.is_retention_held = is_held;
        cleaner->set_config(cleaning);
        log().set_config(config);
    }
    void pass(int seconds) {
        for (settle(); seconds > 0; --seconds) {
            loop.advance(1s);
            settle();
        }
    }
};

LogConfig compacted() {
    return {.cleanup_delete = false, .cleanup_compact = true};
}

}  // namespace

TEST_CASE("A hold keeps expired records and producers, counts them, and ends at once") {
    Held held(GENERATE(LogConfig{}, LogConfig{.retention_ms = -1, .retention_bytes = 0}));
    held.knows_assignment = false;
    held.hold(true);
    held.pass(1);
    REQUIRE_FALSE(held.cleaner->held_bytes()->retention);
    REQUIRE_FALSE(held.cleaner->held_bytes()->compaction);
    held.knows_assignment = true;
    held.pass(1);
    REQUIRE(held.cleaner->held_bytes()->retention == Held::kSegments * held.batch_bytes);
    REQUIRE(held.cleaner->held_bytes()->compaction == 0);
    held.directory->set_producer_id_expiration(1);
    held.pass(40);
    REQUIRE(held.log().log_start_offset() == 0);
    REQUIRE(held.log().producers().find(7));
    held.hold(false);
    held.pass(0);
    REQUIRE(held.cleaner->held_bytes() == nullptr);
    REQUIRE(held.log().log_start_offset() == Held::kSegments);
    REQUIRE_FALSE(held.log().producers().find(7));
}

TEST_CASE("DeleteRecords frees its segments during a hold, and the figure follows the settings") {
    Held held({});
    held.hold(true);
    REQUIRE(held.log().advance_log_start_offset(30));
    held.pass(40);
    REQUIRE(held.log().ends().first_segment == 30);
    REQUIRE(held.cleaner->held_bytes()->retention == 70 * held.batch_bytes);
    held.config.retention_ms = -1;
    held.hold(true);
    held.pass(3);
    REQUIRE(held.cleaner->held_bytes()->retention == 0);
}

TEST_CASE("A hold stops compaction, also one that has begun") {
    LogConfig config = compacted();
    const bool has_begun = GENERATE(false, true);
    config.min_compaction_lag_ms = has_begun ? 0 : GENERATE(0, 1000);
    Held held(config);
    if (has_begun) {
        held.hold(false);
        REQUIRE(held.log().parts().claims().is_rewriting());
    }
    held.hold(true);
    held.pass(5);
    REQUIRE_FALSE(held.log().parts().claims().is_rewriting());  // which would keep a repair waiting
    REQUIRE(held.log().size_bytes() == Held::kSegments * held.batch_bytes);
    REQUIRE(held.cleaner->held_bytes()->retention == 0);
    REQUIRE(held.cleaner->held_bytes()->compaction == Held::kSegments * held.batch_bytes);
    held.hold(false);
    held.pass(2);
    REQUIRE(held.log().size_bytes() == held.batch_bytes);
}

TEST_CASE(
    "Deletions wait for settings that are in doubt, and a check that was due is made up for") {
    LogConfig config = GENERATE(LogConfig{}, compacted());
    config.is_deletion_paused = true;
    Held held(config);
    held.cleaning.pause_ms = 1000;
    held.hold(false);
    held.directory->check_retention();
    held.pass(40);
    REQUIRE(held.log().size_bytes() == Held::kSegments * held.batch_bytes);
    REQUIRE(held.log().advance_log_start_offset(30));
    held.directory->check_retention();
    held.pass(1);
    REQUIRE(held.log().ends().first_segment == 30);
    REQUIRE(renew_retention_limits(held.log()).retention_ms == -1);
    held.config.is_deletion_paused = false;
    held.hold(false);
    held.pass(10);
    REQUIRE(held.log().size_bytes() <= held.batch_bytes);
}

TEST_CASE("Settings that change together with the end of a hold count before anything is deleted") {
    Held held(compacted());
    held.hold(true);
    held.pass(1);
    held.config = {.retention_ms = -1};
    held.hold(false);
    held.pass(5);
    REQUIRE(held.log().size_bytes() == Held::kSegments * held.batch_bytes);
}

}  // namespace retention_hold_test
