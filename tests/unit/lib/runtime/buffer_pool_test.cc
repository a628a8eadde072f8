#include "lib/runtime/buffer_pool.h"

#include <catch2/catch.hpp>
#include <vector>

namespace millrace::runtime::buffer_pool_test {
namespace {

constexpr std::size_t kKiB = 1024;

// Other tests may have enlarged the pool, at any time of the real clock.
void pass_seconds(int count) {
    static Instant now = Instant{} + std::chrono::years(100);
    for (; count > 0; --count) {
        now = now + 1s;
        trim_buffer_pool(now);
    }
}

TEST_CASE("the pool keeps several huge buffers only while they are used") {
    for (int round = 0; round < 3; ++round) {
        std::vector<SharedBuffer> huge(6);
        for (SharedBuffer& buffer : huge) {
            buffer = pooled_buffer(10 * kKiB * kKiB);
        }
        huge.clear();
        pass_seconds(1);
        REQUIRE(pooled_bytes() == 40 * kKiB * kKiB);
    }
    pass_seconds(1);
    REQUIRE(pooled_bytes() == 10 * kKiB * kKiB);
}

TEST_CASE("a buffer returns to a bounded pool with its last slice") {
    pass_seconds(2);
    SharedBytes slice = pooled_buffer(300 * kKiB).share(0, 1);
    const std::byte* const start = slice.data();
    REQUIRE(pooled_buffer(300 * kKiB).data() != start);
    slice = {};
    REQUIRE(pooled_buffer(300 * kKiB).data() == start);
    REQUIRE(pooled_buffer(100 * kKiB).data() != start);

    std::vector<SharedBuffer> many(40);
    for (SharedBuffer& buffer : many) {
        buffer = pooled_buffer(1024 * kKiB);
    }
    many.clear();
    REQUIRE(pooled_bytes() <= kPooledBytesMax);
    REQUIRE(pooled_bytes() > kPooledBytesMax / 2);
}

}  // namespace
}  // namespace millrace::runtime::buffer_pool_test
