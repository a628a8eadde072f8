// Which logs the cleaner may compact.
#include "broker/log/directory/cleaner.h"

#include "broker/log/format/checkpoints.h"
#include "tests/unit/broker/log/fixture.h"

namespace cleaner_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

TEST_CASE("The cleaner leaves a log alone whose topic the cluster does not know") {
    World world;
    LogConfig config;
    config.cleanup_delete = false;
    config.cleanup_compact = true;
    const bool is_assigned = GENERATE(false, true);
    const auto directory = *LogDirectory::open(
        world.runtime, {.path = "/logs",
                        .config_of = [&](const std::string&) { return config; },
                        .is_assigned = [&](const PartitionLog&) { return is_assigned; }});
    PartitionLog& log = **directory->create(partition_of("t"), std::nullopt);
    for (int i = 0; i < 3; ++i) {
        REQUIRE(append(log, make_batch({.keyed = true})).ok());
        REQUIRE(roll(log));
    }
    log.set_high_watermark(log.log_end_offset());
    log.durability().sync_soon();
    Cleaner cleaner(world.runtime, {directory.get()});
    cleaner.set_config({.key_memory_bytes = 1 << 20,
                        .load_factor = 0.9,
                        .buffer_bytes = 2000,
                        .bytes_per_second = 1e9,
                        .pause_ms = 1000});
    for (int second = 0; second < 10; ++second) {
        world.settle();
        world.loop.advance(1s);
    }
    REQUIRE(log.cleaned_to().has_value() == is_assigned);
}

TEST_CASE("The cost of compacting a log does not grow with the number of logs") {
    constexpr int kLogs = 300;
    World world;
    LogConfig config;
    config.cleanup_delete = false;
    config.cleanup_compact = true;
    int visits = 0;
    int checkpoints = 0;
    const auto directory = *LogDirectory::open(
        world.runtime, {.path = "/logs",
                        .config_of = [&](const std::string&) { return config; },
                        .is_assigned = [&](const PartitionLog&) { return ++visits > 0; }});
    for (int i = 0; i < kLogs; ++i) {
        PartitionLog& log =
            **directory->create(partition_of("t" + std::to_string(i)), std::nullopt);
        REQUIRE(append(log, make_batch()).ok());
        REQUIRE(roll(log));
        log.set_high_watermark(log.log_end_offset());
        log.durability().sync_soon();
    }
    world.settle();
    world.files.set_fault([&](std::string_view operation, const std::string& path) {
        checkpoints += operation == "rename" && path.contains(kCleanerFile) ? 1 : 0;
        return std::nullopt;
    });
    Cleaner cleaner(world.runtime, {directory.get()});
    cleaner.set_config({.key_memory_bytes = 1 << 20,
                        .load_factor = 0.9,
                        .buffer_bytes = 2000,
                        .bytes_per_second = 1e9,
                        .pause_ms = 1000});
    for (int second = 0; second < 3; ++second) {
        world.settle();
        world.loop.advance(1s);
    }
    const auto stored = world.files.contents("/logs/" + std::string(kCleanerFile));
    REQUIRE(std::ranges::count(as_text(stored), '\n') == 2 + kLogs);
    REQUIRE(visits < 10 * kLogs);
    REQUIRE(checkpoints < 5);
}

}  // namespace cleaner_test
