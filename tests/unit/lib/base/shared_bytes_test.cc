#include "lib/base/shared_bytes.h"

#include <catch2/catch.hpp>
#include <cstring>

namespace millrace::shared_bytes_test {
namespace {

constexpr std::size_t kKiB = 1024;

SharedBytes filled(std::size_t size) {
    const SharedBuffer buffer(size);
    std::memset(buffer.data(), 'x', size);
    return buffer.share(0, size);
}

TEST_CASE("A slice keeps its buffer alive", "[shared_bytes]") {
    SharedBytes whole(to_bytes("one two three"));
    const SharedBytes part = whole.slice(4, 3);
    REQUIRE(part.data() == whole.data() + 4);
    whole = {};
    REQUIRE(whole.empty());
    REQUIRE(as_text(part.view()) == "two");
    REQUIRE(part.slice(1, 0).pinned_bytes() == 0);
}

TEST_CASE("A small part does not pin a large buffer", "[shared_bytes]") {
    const SharedBytes whole = filled(1024 * kKiB);
    const auto is_shared = [&](std::size_t size) {
        const SharedBytes kept = whole.keep(whole.view().last(size));
        REQUIRE(as_text(kept.view()) == std::string(size, 'x'));
        return whole.contains(kept.view());
    };
    REQUIRE(is_shared(128 * kKiB));
    REQUIRE_FALSE(is_shared(12 * kKiB));
    REQUIRE_FALSE(is_shared(100));
    REQUIRE(whole.compact().data() == whole.data());
    REQUIRE(whole.slice(0, 128 * kKiB).compact().pinned_bytes() < 256 * kKiB);

    const SharedBytes small = filled(kKiB);
    REQUIRE(small.keep(small.view().subspan(100)).data() == small.data() + 100);
}

TEST_CASE("Bytes outside of a slice are copied when they are kept", "[shared_bytes]") {
    const Bytes borrowed = to_bytes("borrowed");
    for (const SharedBytes& owner : {SharedBytes(), filled(8)}) {
        const SharedBytes kept = owner.keep(borrowed);
        REQUIRE(kept.data() != borrowed.data());
        REQUIRE(as_text(kept.view()) == "borrowed");
    }
}

}  // namespace
}  // namespace millrace::shared_bytes_test
