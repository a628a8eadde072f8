#include "lib/runtime/buffer_pool.h"

#include <catch2/catch.hpp>
#include <vector>

namespace millrace::runtime::buffer_pool_test {
namespace {

constexpr std::size_t kKiB = 1024;

TEST_CASE("a buffer returns to a bounded pool with its last slice") {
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
