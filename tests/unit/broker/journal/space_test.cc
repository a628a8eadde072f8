#include "broker/journal/space.h"

#include <map>

#include "broker/journal/activation.h"
#include "broker/journal/format.h"
#include "broker/journal/options.h"
#include "lib/base/random.h"

namespace space_test {

using namespace millrace;
using namespace millrace::broker::journal;

namespace {

Space full_sized(std::uint64_t bytes_max) {
    Space space(bytes_max);
    while (const std::uint64_t bytes = space.next_file_bytes()) {
        space.add_file(bytes);
    }
    return space;
}

// Remembers which frame each block holds, and what the disk knows.
struct Blocks {
    std::map<std::pair<std::uint32_t, std::uint64_t>, std::uint64_t> sequences;
    std::uint64_t tail = 1;
    std::uint32_t files = 1;

    bool write(const Space::Placement& place, std::uint64_t bytes) {
        bool is_safe = place.position >= kBlockBytes && place.file < files;
        for (std::uint64_t at = 0; at < bytes; at += kBlockBytes) {
            is_safe &=
                std::exchange(sequences[{place.file, place.position + at}], place.sequence) < tail;
        }
        tail = place.tail;
        files = place.file_count;
        return is_safe;
    }
};

}  // namespace

TEST_CASE("A journal starts small and grows to its limit", "[journal]") {
    REQUIRE(Space(128 << 20).next_file_bytes() == 1 << 20);
    REQUIRE(full_sized(128 << 20).total_bytes() == 128 << 20);
    REQUIRE(full_sized(128 << 20).file_count() == 12);
    REQUIRE(full_sized(kBytesMin).file_count() == Space::kFilesMin);
    REQUIRE(full_sized(100'001).total_bytes() <= 100'001);
}

TEST_CASE("No frame that replay needs is overwritten, and a full journal gets room again",
          "[journal]") {
    const std::uint64_t bytes_max = GENERATE(32U << 10, 100U << 10, 1U << 20);
    Random random(bytes_max);
    Space space(bytes_max);
    space.add_file(space.next_file_bytes());
    space.add_file(space.next_file_bytes());
    Blocks blocks;
    std::uint64_t tail = 1;
    int times_full = 0;
    for (int step = 0; step < 3000; ++step) {
        if (random.below(200) == 0 && space.next_file_bytes() > 0) {
            space.add_file(space.next_file_bytes());
        }
        std::uint64_t bytes = kBlockBytes * (1 + random.below(2));
        if (bytes > space.room() && !space.needs_empty_frame(tail)) {
            ++times_full;
            const Space::Checkpoint plan = space.plan_checkpoint(tail, false);
            REQUIRE((plan.syncs_max > 0 && plan.through >= tail));
            tail = std::min(plan.through + 1, space.next_sequence());
            REQUIRE(space.needs_empty_frame(tail));
        }
        bytes = bytes > space.room() ? kBlockBytes : bytes;
        const Space::Placement place = space.place(bytes, tail);
        REQUIRE(blocks.write(place, bytes));
        space.written(place);
        space.invariants();
    }
    REQUIRE(times_full > 10);
}

TEST_CASE("A checkpoint begins late and speeds up as the journal fills", "[journal]") {
    Space space = full_sized(128 << 20);
    std::map<std::size_t, std::uint64_t> begins;  // by syncs at a time: MiB written before
    for (std::uint64_t written = 0; space.room() >= 64 << 10; written += 64 << 10) {
        space.written(space.place(64 << 10, 1));
        begins.emplace(space.plan_checkpoint(1, false).syncs_max, written >> 20);
    }
    REQUIRE(begins.size() == 3);
    REQUIRE(std::ranges::is_sorted(begins, {}, [](const auto& begin) { return begin.second; }));
    REQUIRE(std::next(begins.begin())->second > 90);
    REQUIRE(space.plan_checkpoint(1, false).through < 16);  // only the first file
    REQUIRE(space.plan_checkpoint(space.next_sequence(), false).syncs_max == 0);
}

TEST_CASE("Only a steady cost of small syncs calls for a journal", "[journal]") {
    Activation activation(500ms);
    Instant now{};
    for (int second = 0; second < 100; ++second) {
        now = now + 1s;
        REQUIRE_FALSE(activation.add_sync(900ms, now));
    }
    now = now + 10s;
    int syncs = 1;
    while (!activation.add_sync(2ms, now)) {
        ++syncs;
    }
    REQUIRE(syncs == 250);
}

}  // namespace space_test
