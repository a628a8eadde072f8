// The last offset of each key in a part of a log. A key takes 24 bytes whatever its length: a hash of 128 bits stands for it, whose
// secret is new each time, so that nobody can write keys that are taken for each other.
// The table grows with the keys, so a log with few distinct keys is compacted within the processor's
// cache. While it grows for the last time, it takes up to an eighth more than the memory allowed.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "lib/base/bytes.h"

namespace millrace::broker::log {

using HashKey = std::array<std::uint64_t, 2>;

// SipHash-2-4 with 128 bits.
std::array<std::uint64_t, 2> hash_of(BytesView bytes, const HashKey& key);

class KeyOffsets {
 public:
    struct Room {
        std::uint64_t keys_max = 0;  // so many can come at most
        std::uint64_t memory_bytes = 0;
        double load_factor = 0.9;  // of the table, above 0 and at most 1
    };

    KeyOffsets(const Room& room, const HashKey& secret);

    // Offsets rise. False when there is no room for another key.
    bool note(BytesView key, std::int64_t offset);
    // -1 for a key that was not noted.
    std::int64_t find(BytesView key) const;
    std::size_t size() const { return x_size; }
    // Of the memory that is allowed, from 0 to 1.
    double use() const;

 private:
    struct Slot {
        std::array<std::uint64_t, 2> hash{};
        std::int64_t offset = -1;  // -1: free
    };
    std::size_t slot_of(const std::array<std::uint64_t, 2>& hash) const;
    void grow();

    HashKey x_secret;
    std::size_t x_slots_max;
    std::size_t x_slots_wanted;  // for as many keys as can come
    std::size_t x_size_max;
    std::size_t x_size = 0;
    std::vector<Slot> x_slots;
};

}  // namespace millrace::broker::log
