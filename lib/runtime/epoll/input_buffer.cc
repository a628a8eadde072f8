#include "lib/runtime/epoll/input_buffer.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <utility>

#include "lib/base/copy_bytes.h"
#include "lib/runtime/buffer_pool.h"

namespace millrace::runtime {
namespace {

constexpr std::size_t kKeptWhenEmpty = 4096;

std::atomic<std::size_t> reserved_for_frames{0};

// Takes bytes from the budget. One frame gets at most half of it.
bool reserve_for_frame(std::size_t bytes) {
    if (bytes > InputBuffer::kReservedBytesMax / 2) {
        return false;
    }
    if (reserved_for_frames.fetch_add(bytes) + bytes > InputBuffer::kReservedBytesMax) {
        reserved_for_frames -= bytes;
        return false;
    }
    return true;
}

}  // namespace

std::size_t frame_size(BytesView bytes) {
    if (bytes.size() < kLengthBytes) {
        return 0;
    }
    std::size_t length = 0;
    for (const std::byte byte : bytes.first(kLengthBytes)) {
        length = length << 8 | std::to_integer<std::size_t>(byte);
    }
    return kLengthBytes + length;
}

InputBuffer::~InputBuffer() {
    end_reservation();
    if (x_admitted > 0) {
        *x_shared_input -= x_admitted;
    }
}

Status InputBuffer::admit(const StreamLimits& limits) {
    if (size() > limits.input_bytes_max) {
        return fail(Errc::too_large, fmt::format("{} unconsumed bytes; at most {} are held", size(),
                                                 limits.input_bytes_max));
    }
    x_shared_input = limits.shared_input;
    const std::size_t before = std::exchange(x_admitted, std::max(size(), frame_size(view())));
    const std::size_t all = *x_shared_input += x_admitted - before;
    if (x_admitted <= before || all <= limits.input_bytes_max) {
        return {};
    }
    *x_shared_input -= std::exchange(x_admitted, 0);
    return fail(Errc::too_large,
                fmt::format("{} bytes are arriving at once, but the limit is {}; use fewer "
                            "connections",
                            all, limits.input_bytes_max));
}

std::span<std::byte> InputBuffer::room() {
    if (x_begin > size()) {
        move_to_front();
    }
    return {x_bytes + x_end, x_capacity - x_end};
}

void InputBuffer::append(BytesView bytes, std::size_t expected) {
    if (bytes.empty() || (empty() && move_to_frame_buffer(bytes))) {
        return;
    }
    if (bytes.size() > x_capacity - x_end) {
        make_room(bytes.size(), expected);
    }
    std::memcpy(x_bytes + x_end, bytes.data(), bytes.size());
    x_end += bytes.size();
}

void InputBuffer::consume(std::size_t count) {
    if (x_frame.data() != nullptr) {
        if (count > 0 || missing() == 0) {
            end_reservation();
        }
        if (count > 0) {
            const BytesView rest = view().subspan(count);
            const SharedBuffer holds_rest = std::exchange(x_frame, {});
            x_bytes = nullptr;
            x_capacity = x_end = 0;
            append(rest);
        }
        return;
    }
    x_begin += count;
    if (!empty()) {
        move_to_frame_buffer(view());
        return;
    }
    x_begin = x_end = 0;
    if (x_capacity > kKeptWhenEmpty) {
        x_plain.reset();
        x_bytes = nullptr;
        x_capacity = 0;
    }
}

bool InputBuffer::begins_large_frame(BytesView bytes) const {
    if (x_frame_size_max == 0) {
        return false;
    }
    const std::size_t total = frame_size(bytes);
    return total >= kLargeFrame && total <= x_frame_size_max;
}

std::size_t InputBuffer::missing() const {
    return x_frame.data() != nullptr ? std::max(frame_size(view()), size()) - size() : 0;
}

bool InputBuffer::move_to_frame_buffer(BytesView bytes) {
    if (!begins_large_frame(bytes) || bytes.size() >= frame_size(bytes)) {
        return false;
    }
    const std::size_t capacity = frame_size(bytes) + x_slack;
    // A peer that has sent a quarter of the frame needs nothing from the budget.
    if (bytes.size() < capacity / 4) {
        if (!reserve_for_frame(capacity)) {
            return false;
        }
        x_reserved = capacity;
    }
    x_frame = pooled_buffer(capacity);
    x_bytes = x_frame.data();
    std::memcpy(x_bytes, bytes.data(), bytes.size());
    x_plain.reset();
    x_capacity = capacity;
    x_begin = 0;
    x_end = bytes.size();
    return true;
}

void InputBuffer::end_reservation() {
    if (x_reserved > 0) {
        reserved_for_frames -= std::exchange(x_reserved, 0);
    }
}

void InputBuffer::make_room(std::size_t count, std::size_t expected) {
    // The bytes move to the front if that frees half of the memory, or else to twice the memory.
    if (x_begin >= x_capacity / 2 && size() + count <= x_capacity) {
        move_to_front();
        return;
    }
    const std::size_t capacity = std::max({2 * size(), size() + count, expected});
    auto bytes = std::make_unique_for_overwrite<std::byte[]>(capacity);
    copy_bytes(view(), bytes.get());
    end_reservation();
    x_frame = {};
    x_plain = std::move(bytes);
    x_bytes = x_plain.get();
    x_capacity = capacity;
    x_end = size();
    x_begin = 0;
}

void InputBuffer::move_to_front() {
    std::memmove(x_bytes, x_bytes + x_begin, size());
    x_end = size();
    x_begin = 0;
}

}  // namespace millrace::runtime
