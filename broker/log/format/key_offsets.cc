#include "broker/log/format/key_offsets.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <utility>

#include "lib/base/check.h"

namespace millrace::broker::log {

namespace {

constexpr std::size_t kSlotsMin = 64;
constexpr std::size_t kFirstSlots = 4096;
constexpr std::size_t kLastGrowthMin = 8;

std::size_t next_slot_count(std::size_t doubled, std::size_t wanted) {
    return doubled * kLastGrowthMin <= wanted ? doubled : wanted;
}

std::uint64_t little_endian_word(const std::byte* from, std::size_t size) {
    std::uint64_t word = 0;
    std::memcpy(&word, from, size);
    static_assert(std::endian::native == std::endian::little);
    return word;
}

struct SipState {
    std::uint64_t a, b, c, d;

    void rounds(int count) {
        for (int i = 0; i < count; ++i) {
            a += b;
            b = std::rotl(b, 13) ^ a;
            a = std::rotl(a, 32);
            c += d;
            d = std::rotl(d, 16) ^ c;
            a += d;
            d = std::rotl(d, 21) ^ a;
            c += b;
            b = std::rotl(b, 17) ^ c;
            c = std::rotl(c, 32);
        }
    }
    void take(std::uint64_t word) {
        d ^= word;
        rounds(2);
        a ^= word;
    }
    std::uint64_t result() const { return a ^ b ^ c ^ d; }
};

}  // namespace

std::array<std::uint64_t, 2> hash_of(BytesView bytes, const HashKey& key) {
    SipState state{key[0] ^ 0x736f6d6570736575, key[1] ^ 0x646f72616e646f6d ^ 0xee,
                   key[0] ^ 0x6c7967656e657261, key[1] ^ 0x7465646279746573};
    std::size_t at = 0;
    for (; at + 8 <= bytes.size(); at += 8) {
        state.take(little_endian_word(bytes.data() + at, 8));
    }
    const std::size_t rest = bytes.size() - at;
    const std::uint64_t last = rest == 0 ? 0 : little_endian_word(bytes.data() + at, rest);
    state.take(last | static_cast<std::uint64_t>(bytes.size()) << 56);
    state.c ^= 0xee;
    state.rounds(4);
    const std::uint64_t low = state.result();
    state.b ^= 0xdd;
    state.rounds(4);
    return {low, state.result()};
}

KeyOffsets::KeyOffsets(const Room& room, const HashKey& secret)
    : x_secret(secret), x_slots_max(std::max(room.memory_bytes / sizeof(Slot), kSlotsMin)) {
    const double load = std::clamp(room.load_factor, 0.01, 0.99);
    const double wanted = std::ceil(static_cast<double>(room.keys_max) / load) + 1;
    x_slots_wanted = wanted < static_cast<double>(x_slots_max)
                         ? std::max(static_cast<std::size_t>(wanted), kSlotsMin)
                         : x_slots_max;
    x_size_max = std::max<std::size_t>(
        static_cast<std::size_t>(static_cast<double>(x_slots_wanted) * load), 1);
    CHECK(x_size_max < x_slots_wanted, "a search ends at a free slot");
    x_slots.resize(next_slot_count(kFirstSlots, x_slots_wanted));
}

void KeyOffsets::grow() {
    const std::size_t count = next_slot_count(2 * x_slots.size(), x_slots_wanted);
    for (const Slot& slot : std::exchange(x_slots, std::vector<Slot>(count))) {
        if (slot.offset >= 0) {
            x_slots[slot_of(slot.hash)] = slot;
        }
    }
}

// Where a hash stands, or the free place that it would take.
std::size_t KeyOffsets::slot_of(const std::array<std::uint64_t, 2>& hash) const {
    // Scales the hash to the table without a division.
    auto at = static_cast<std::size_t>((__uint128_t{hash[0]} * x_slots.size()) >> 64);
    while (x_slots[at].offset >= 0 && x_slots[at].hash != hash) {
        at = at + 1 == x_slots.size() ? 0 : at + 1;
    }
    return at;
}

bool KeyOffsets::note(BytesView key, std::int64_t offset) {
    const auto hash = hash_of(key, x_secret);
    Slot& slot = x_slots[slot_of(hash)];
    if (slot.offset < 0) {
        if (x_size == x_size_max) {
            return false;
        }
        ++x_size;
        slot.hash = hash;
    }
    slot.offset = offset;
    if (x_slots.size() < x_slots_wanted && 3 * x_size > 2 * x_slots.size()) {
        grow();
    }
    return true;
}

std::int64_t KeyOffsets::find(BytesView key) const {
    return x_slots[slot_of(hash_of(key, x_secret))].offset;
}

double KeyOffsets::use() const {
    return static_cast<double>(x_size) / static_cast<double>(x_slots_max);
}

}  // namespace millrace::broker::log
