// Reference-counted bytes that pass between threads without a copy.
#pragma once

#include <cstddef>
#include <memory>

#include "lib/base/bytes.h"

namespace millrace {

// An immutable slice of a buffer. The buffer lives as long as any slice of it. Different objects
// may be used and destroyed on different threads.
class SharedBytes {
 public:
    SharedBytes() = default;
    // Takes over the vector's memory.
    explicit SharedBytes(Bytes bytes);
    static SharedBytes copy_of(BytesView bytes);

    BytesView view() const { return {x_bytes.get(), size()}; }
    const std::byte* data() const { return x_bytes.get(); }
    std::size_t size() const { return x_bytes ? x_size : 0; }
    bool empty() const { return size() == 0; }
    // The size of the whole buffer that this slice keeps in memory.
    std::size_t pinned_bytes() const { return x_bytes ? x_pinned : 0; }
    bool contains(BytesView part) const;

    // A slice of this slice. The part must lie within it.
    SharedBytes slice(BytesView part) const;
    SharedBytes slice(std::size_t offset, std::size_t size) const;
    // Returns the part for a queue that soon releases it. The part is copied if it does not lie
    // within this slice, or if it is so small that it should not pin the buffer.
    SharedBytes keep(BytesView part) const;
    // Returns these bytes for a cache. They are copied unless they fill half of their buffer.
    SharedBytes compact() const;

 private:
    friend class SharedBuffer;
    SharedBytes(std::shared_ptr<const std::byte> bytes, std::size_t size, std::size_t pinned);

    std::shared_ptr<const std::byte> x_bytes;
    std::size_t x_size = 0;
    std::size_t x_pinned = 0;
};

// Uninitialized memory that one owner fills and then hands out as slices.
// lib/runtime/buffer_pool.h has large buffers that are used again.
class SharedBuffer {
 public:
    SharedBuffer() = default;
    explicit SharedBuffer(std::size_t capacity);
    SharedBuffer(std::shared_ptr<std::byte> bytes, std::size_t capacity)
        : x_bytes(std::move(bytes)), x_capacity(capacity) {}
    SharedBuffer(SharedBuffer&&) = default;
    SharedBuffer& operator=(SharedBuffer&&) = default;

    std::byte* data() const { return x_bytes.get(); }
    std::size_t capacity() const { return x_bytes ? x_capacity : 0; }
    // The owner must not write to this range afterwards.
    SharedBytes share(std::size_t offset, std::size_t size) const;

 private:
    std::shared_ptr<std::byte> x_bytes;
    std::size_t x_capacity = 0;
};

}  // namespace millrace
