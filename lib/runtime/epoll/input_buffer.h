// Received bytes that were not consumed yet, as one stretch. The buffer grows with what arrives.
// Only a large frame gets its memory in advance, and only within a budget of the process.
#pragma once

#include <cstddef>
#include <memory>
#include <span>

#include "lib/base/shared_bytes.h"
#include "lib/runtime/network.h"

namespace millrace::runtime {

// The size of the length that precedes each frame.
inline constexpr std::size_t kLengthBytes = 4;

// The bytes of the frame at the start, including its length; 0 if the length is incomplete.
std::size_t frame_size(BytesView bytes);

class InputBuffer {
 public:
    // A smaller frame costs less to copy than to receive with system calls of its own.
    static constexpr std::size_t kLargeFrame = std::size_t{48} * 1024;
    // The memory that all buffers of the process may reserve for frames that have hardly begun.
    static constexpr std::size_t kReservedBytesMax = std::size_t{32} << 20;

    InputBuffer() = default;
    ~InputBuffer();
    InputBuffer(const InputBuffer&) = delete;
    InputBuffer& operator=(const InputBuffer&) = delete;

    bool empty() const { return x_begin == x_end; }
    std::size_t size() const { return x_end - x_begin; }
    BytesView view() const { return {x_bytes + x_begin, size()}; }

    // Room behind the bytes, for receiving in place; `commit` makes it part of them. The bytes are
    // moved to the front when that costs less than the room it gives.
    std::span<std::byte> room();
    // Makes the room at least count bytes.
    void reserve(std::size_t count) {
        if (count > x_capacity - x_end) {
            make_room(count, 0);
        }
    }
    void commit(std::size_t count) { x_end += count; }
    // New memory is made for at least `expected` bytes, which are likely to be held before long.
    void append(BytesView bytes, std::size_t expected = 0);
    void consume(std::size_t count);
    // Errors: too_large.
    Status check(const StreamLimits& limits) {
        return size() <= limits.input_bytes_max && !limits.shared_input ? Status() : admit(limits);
    }

    // From now on, append and consume move the start of a large frame into a pooled buffer that
    // holds the whole frame and `slack` more bytes. Frames above size_max get no such buffer.
    void expect_frames(std::size_t size_max, std::size_t slack) {
        x_frame_size_max = size_max;
        x_slack = slack;
    }
    bool begins_large_frame(BytesView bytes) const;
    // How many bytes the frame in a pooled buffer still lacks; 0 if there is no such frame.
    std::size_t missing() const;
    // All bytes if they lie in a pooled buffer, and otherwise nothing.
    SharedBytes shared() const { return x_frame.data() ? x_frame.share(0, x_end) : SharedBytes(); }

 private:
    Status admit(const StreamLimits& limits);
    void make_room(std::size_t count, std::size_t expected);
    void move_to_front();
    // Replaces the content with these bytes, if they begin a frame that gets a pooled buffer.
    bool move_to_frame_buffer(BytesView bytes);
    void end_reservation();

    // The memory is one of these two. Bytes in x_frame start at its front and are never moved or
    // overwritten, because slices may refer to them.
    std::unique_ptr<std::byte[]> x_plain;
    SharedBuffer x_frame;
    std::byte* x_bytes = nullptr;
    std::size_t x_capacity = 0;
    std::size_t x_begin = 0;
    std::size_t x_end = 0;
    std::size_t x_frame_size_max = 0;
    std::size_t x_slack = 0;
    std::size_t x_reserved = 0;  // this buffer's part of kReservedBytesMax
    std::shared_ptr<std::atomic<std::size_t>> x_shared_input;
    std::size_t x_admitted = 0;  // its part of that counter
};

}  // namespace millrace::runtime
