#include "lib/wire/crc32c.h"
#include "lib/base/random.h"
#include "lib/wire/adler32.h"

namespace millrace::wire::crc32c_test {

// The definition, bit by bit.
std::uint32_t crc32c_portable(BytesView bytes, std::uint32_t previous = 0) {
    std::uint32_t state = ~previous;
    for (const std::byte b : bytes) {
        state ^= std::to_integer<std::uint32_t>(b);
        for (int bit = 0; bit < 8; ++bit) {
            state = (state >> 1) ^ ((state & 1) != 0 ? 0x82f63b78U : 0U);
        }
    }
    return ~state;
}

TEST_CASE("crc32c of the check string of RFC 3720") {
    REQUIRE(crc32c(as_bytes("123456789")) == 0xe3069283U);
    REQUIRE(crc32c_portable(as_bytes("123456789")) == 0xe3069283U);
}

TEST_CASE("hardware and portable crc32c agree at every length and split") {
    Random random(7);
    Bytes bytes(5000);
    for (std::byte& b : bytes) {
        b = static_cast<std::byte>(random.next());
    }
    for (const std::size_t size : {0UL, 1UL, 7UL, 8UL, 9UL, 2047UL, 2048UL, 2049UL, 5000UL}) {
        const BytesView view = BytesView(bytes).first(size);
        REQUIRE(crc32c(view) == crc32c_portable(view));
        const std::size_t half = size / 3;
        REQUIRE(crc32c(view.subspan(half), crc32c(view.first(half))) == crc32c(view));
    }
}

TEST_CASE("checksums of long inputs are right at every alignment") {
    Random random(11);
    Bytes bytes(20'000);
    for (std::byte& b : bytes) {
        b = static_cast<std::byte>(random.next());
    }
    for (std::size_t first = 0; first < 17; ++first) {
        const BytesView view = BytesView(bytes).subspan(first, 2048 + first * 1021);
        REQUIRE(crc32c(view, 7) == crc32c_portable(view, 7));
        std::uint32_t low = 1;
        std::uint32_t high = 0;
        for (const std::byte b : view) {
            low = (low + std::to_integer<std::uint32_t>(b)) % 65'521;
            high = (high + low) % 65'521;
        }
        REQUIRE(adler32(view) == (high << 16 | low));
    }
}

TEST_CASE("adler32 of the example in RFC 1950's usual test") {
    REQUIRE(adler32(as_bytes("Wikipedia")) == 0x11e60398U);
    REQUIRE(adler32(as_bytes("pedia"), adler32(as_bytes("Wiki"))) == 0x11e60398U);
    REQUIRE(adler32({}) == 1);
    REQUIRE(adler32({}, 0x11e60398U) == 0x11e60398U);
}

}  // namespace millrace::wire::crc32c_test
