#include "lib/runtime/epoll/input_buffer.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <string>

#include "lib/base/random.h"

namespace millrace::runtime::input_buffer_test {
namespace {

TEST_CASE("Buffers with one counter admit only the frames that fit together") {
    const StreamLimits limits{.input_bytes_max = 150,
                              .shared_input = std::make_shared<std::atomic<std::size_t>>()};
    const Bytes length{std::byte{0}, std::byte{0}, std::byte{0}, std::byte{96}};
    {
        InputBuffer first;
        InputBuffer second;
        first.append(length);
        second.append(length);
        REQUIRE(first.check(limits));
        REQUIRE(second.check(limits).error().code == Errc::too_large);
        first.append(Bytes(96));
        REQUIRE(first.check(limits));
        first.consume(100);
        REQUIRE(first.check(limits));
        REQUIRE(second.check(limits));
    }
    REQUIRE(limits.shared_input->load() == 0);
}

TEST_CASE("an input buffer holds what was received and not consumed, in place or appended") {
    Random random(7);
    InputBuffer buffer;
    std::string expected;
    char next = 0;
    const auto fresh = [&](std::size_t count) {
        std::string text(count, '\0');
        for (char& one : text) {
            one = next++;
        }
        expected += text;
        return text;
    };
    for (int i = 0; i < 20'000; ++i) {
        const std::size_t count = random.below(random.chance(0.1) ? 5000 : 50);
        if (!buffer.empty() && random.chance(0.5)) {
            const std::span<std::byte> room = buffer.room();
            const std::size_t fits = std::min(count, room.size());
            std::ranges::copy(as_bytes(fresh(fits)), room.begin());
            buffer.commit(fits);
        } else {
            buffer.append(as_bytes(fresh(count)), random.below(8000));
        }
        const std::size_t consumed = random.below(buffer.size() + 1);
        buffer.consume(consumed);
        expected.erase(0, consumed);
        REQUIRE(as_text(buffer.view()) == expected);
    }
}

TEST_CASE("a buffer that was consumed in large part has room again without new memory") {
    InputBuffer buffer;
    buffer.append(as_bytes(std::string(1000, 'x')), 4000);
    REQUIRE(buffer.room().size() == 3000);
    buffer.consume(900);
    REQUIRE(buffer.room().size() == 3900);
    REQUIRE(buffer.size() == 100);
}

}  // namespace
}  // namespace millrace::runtime::input_buffer_test
