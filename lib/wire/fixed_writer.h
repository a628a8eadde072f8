// Integers side by side, big-endian, in a record whose size is known: put together on the stack, then written at once.
#pragma once

#include <array>
#include <bit>
#include <concepts>
#include <cstring>

#include "lib/base/bytes.h"
#include "lib/base/check.h"

namespace millrace::wire {

template <std::size_t Size>
class FixedWriter {
 public:
    // A signed value goes out as its two's complement.
    template <std::integral T>
    FixedWriter& put(T value) {
        const auto swapped = std::byteswap(value);
        CHECK(x_used + sizeof(T) <= Size);
        std::memcpy(x_bytes.data() + x_used, &swapped, sizeof(T));
        x_used += sizeof(T);
        return *this;
    }
    // The record is whole.
    BytesView view() const {
        CHECK(x_used == Size);
        return x_bytes;
    }

 private:
    std::array<std::byte, Size> x_bytes;
    std::size_t x_used = 0;
};

}  // namespace millrace::wire
