#include "lib/kafka/hashing.h"

#include <limits>

#include "lib/base/check.h"
#include "lib/base/unicode.h"

namespace millrace::kafka {

namespace {

std::uint32_t byte_at(BytesView bytes, std::size_t at) {
    return std::to_integer<std::uint32_t>(bytes[at]);
}

}  // namespace

std::int32_t murmur2(BytesView bytes) {
    constexpr std::uint32_t kSeed = 0x9747b28c;
    constexpr std::uint32_t kFactor = 0x5bd1e995;
    constexpr unsigned kShift = 24;
    std::uint32_t hash = kSeed ^ static_cast<std::uint32_t>(bytes.size());
    std::size_t at = 0;
    for (; at + 4 <= bytes.size(); at += 4) {
        std::uint32_t word = byte_at(bytes, at) | (byte_at(bytes, at + 1) << 8) |
                             (byte_at(bytes, at + 2) << 16) | (byte_at(bytes, at + 3) << 24);
        word *= kFactor;
        word ^= word >> kShift;
        word *= kFactor;
        hash = (hash * kFactor) ^ word;
    }
    const std::size_t rest = bytes.size() - at;
    for (std::size_t i = rest; i > 0; --i) {
        hash ^= byte_at(bytes, at + i - 1) << (8 * (i - 1));
    }
    if (rest > 0) {
        hash *= kFactor;
    }
    hash ^= hash >> 13;
    hash *= kFactor;
    hash ^= hash >> 15;
    return static_cast<std::int32_t>(hash);
}

std::int32_t partition_for_key(BytesView key, std::int32_t partitions) {
    CHECK(partitions > 0, "a topic has at least one partition");
    return (murmur2(key) & std::numeric_limits<std::int32_t>::max()) % partitions;
}

std::int32_t java_string_hash(std::string_view utf8) {
    std::uint32_t hash = 0;
    while (!utf8.empty()) {
        const unicode::Character next = unicode::first_character(utf8);
        utf8.remove_prefix(next.length);
        if (next.code < 0x10000) {
            hash = hash * 31 + next.code;
            continue;
        }
        const std::uint32_t above = next.code - 0x10000;
        hash = hash * 31 + (0xd800 + (above >> 10));
        hash = hash * 31 + (0xdc00 + (above & 0x3ff));
    }
    return static_cast<std::int32_t>(hash);
}

std::int32_t partition_for_id(std::string_view id, std::int32_t partitions) {
    CHECK(partitions > 0, "a topic has at least one partition");
    const std::int32_t hash = java_string_hash(id);
    // The smallest int has no absolute value; Kafka takes 0 for it.
    if (hash == std::numeric_limits<std::int32_t>::min()) {
        return 0;
    }
    return (hash < 0 ? -hash : hash) % partitions;
}

}  // namespace millrace::kafka
