#include "lib/wire/crc32c.h"

#include <isa-l/crc.h>

#if defined(__x86_64__)
#include <nmmintrin.h>
#elif defined(__aarch64__)
#include <arm_acle.h>
#endif

#include <cstring>

namespace millrace::wire {
namespace {

// Below this many bytes, one stream of CRC instructions is faster than ISA-L's set-up.
constexpr std::size_t kFoldingFrom = 2048;

// The -march option in cmake/toolchain.cmake guarantees these instructions.
#if defined(__x86_64__)
std::uint64_t crc_of_word(std::uint64_t state, std::uint64_t word) {
    return _mm_crc32_u64(state, word);
}
std::uint32_t crc_of_byte(std::uint32_t state, std::uint8_t byte) {
    return _mm_crc32_u8(state, byte);
}
#elif defined(__aarch64__)
std::uint64_t crc_of_word(std::uint64_t state, std::uint64_t word) {
    return __crc32cd(static_cast<std::uint32_t>(state), word);
}
std::uint32_t crc_of_byte(std::uint32_t state, std::uint8_t byte) {
    return __crc32cb(state, byte);
}
#endif

std::uint32_t crc32c_instructions(BytesView bytes, std::uint32_t state) {
    const std::byte* at = bytes.data();
    std::size_t left = bytes.size();
    std::uint64_t wide = state;
    for (; left >= 8; left -= 8, at += 8) {
        std::uint64_t word = 0;
        std::memcpy(&word, at, 8);
        wide = crc_of_word(wide, word);
    }
    auto narrow = static_cast<std::uint32_t>(wide);
    for (; left > 0; --left, ++at) {
        narrow = crc_of_byte(narrow, std::to_integer<std::uint8_t>(*at));
    }
    return narrow;
}

}  // namespace

std::uint32_t crc32c(BytesView bytes, std::uint32_t previous) {
    if (bytes.size() < kFoldingFrom) {
        return ~crc32c_instructions(bytes, ~previous);
    }
    // ISA-L's prototype lacks const; it only reads.
    auto* data = reinterpret_cast<unsigned char*>(const_cast<std::byte*>(bytes.data()));
    return ~crc32_iscsi(data, static_cast<int>(bytes.size()), ~previous);
}

}  // namespace millrace::wire
