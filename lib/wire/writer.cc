#include "lib/wire/writer.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "lib/base/check.h"

namespace millrace::wire {
namespace {

// The response to a heartbeat and the key of a group's record usually fit without growing.
constexpr std::size_t kFirstCapacity = 64;
// Room is filled with zeros, so only this much of the capacity is turned into room at a time.
constexpr std::size_t kRoomAhead = 1024;

static_assert(std::endian::native == std::endian::little);

}  // namespace

Writer::Writer(Writer&& other) noexcept {
    *this = std::move(other);
}

Writer& Writer::operator=(Writer&& other) noexcept {
    x_bytes = std::exchange(other.x_bytes, {});
    x_size = std::exchange(other.x_size, 0);
    x_gaps = std::exchange(other.x_gaps, {});
    x_gap_bytes = std::exchange(other.x_gap_bytes, 0);
    return *this;
}

template <class T>
void Writer::integer(T value) {
    const T swapped = std::byteswap(value);
    bytes(std::as_bytes(std::span(&swapped, 1)));
}

void Writer::uint8(std::uint8_t value) {
    integer(value);
}

void Writer::uint16(std::uint16_t value) {
    integer(value);
}

void Writer::uint32(std::uint32_t value) {
    integer(value);
}

void Writer::uint64(std::uint64_t value) {
    integer(value);
}

void Writer::bytes(BytesView value) {
    if (value.size() > x_bytes.size() - x_size) [[unlikely]] {
        grow_and_append(value);
    } else if (!value.empty()) {
        std::memcpy(x_bytes.data() + x_size, value.data(), value.size());
        x_size += value.size();
    }
}

[[gnu::noinline]] void Writer::grow_and_append(BytesView value) {
    x_bytes.resize(x_size);
    if (x_bytes.capacity() == 0) {
        x_bytes.reserve(std::max(kFirstCapacity, value.size()));
    }
    x_bytes.insert(x_bytes.end(), value.begin(), value.end());
    x_size = x_bytes.size();
    x_bytes.resize(std::min(x_bytes.capacity(), x_size + kRoomAhead));
}

Bytes Writer::take() {
    x_bytes.resize(std::exchange(x_size, 0));
    return std::exchange(x_bytes, {});
}

void Writer::clear() {
    x_size = 0;
    x_gaps.clear();
    x_gap_bytes = 0;
}

void Writer::float64(double value) {
    uint64(std::bit_cast<std::uint64_t>(value));
}

void Writer::unsigned_varint(std::uint32_t value) {
    while (value >= 0x80) {
        uint8(static_cast<std::uint8_t>(value | 0x80));
        value >>= 7;
    }
    uint8(static_cast<std::uint8_t>(value));
}

void Writer::varint(std::int32_t value) {
    unsigned_varint((static_cast<std::uint32_t>(value) << 1) ^
                    static_cast<std::uint32_t>(value >> 31));
}

void Writer::varlong(std::int64_t value) {
    std::uint64_t raw =
        (static_cast<std::uint64_t>(value) << 1) ^ static_cast<std::uint64_t>(value >> 63);
    while (raw >= 0x80) {
        uint8(static_cast<std::uint8_t>(raw | 0x80));
        raw >>= 7;
    }
    uint8(static_cast<std::uint8_t>(raw));
}

void Writer::external(std::uint32_t id, std::uint32_t size) {
    x_gaps.push_back({x_size, id, size});
    x_gap_bytes += size;
}

void Writer::patch_int32(std::size_t position, std::int32_t value) {
    CHECK(position + sizeof(value) <= x_size);
    const std::int32_t swapped = std::byteswap(value);
    std::memcpy(x_bytes.data() + position, &swapped, sizeof(swapped));
}

}  // namespace millrace::wire
