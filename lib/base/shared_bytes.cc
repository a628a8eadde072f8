#include "lib/base/shared_bytes.h"

#include <sanitizer/asan_interface.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <deque>
#include <functional>
#include <mutex>
#include <utility>

#include "lib/base/check.h"

namespace millrace {
namespace {

// The allocator's thread caches serve smaller buffers faster than the pool.
constexpr std::size_t kPooledFrom = std::size_t{16} * 1024;
// A part is copied if it is smaller than this and fills less than half of its buffer.
constexpr std::size_t kSharedPartMin = std::size_t{8} * 1024;
// A part is copied if its buffer is more than this many times as large.
constexpr std::size_t kPinnedFactorMax = 64;

// Buffers are filled on one thread and released on another. The allocator would return them to the
// kernel or spread them over its arenas, so the pool hands out the most recently used one instead.
class BufferPool {
 public:
    struct Block {
        std::unique_ptr<std::byte[]> bytes;
        std::size_t capacity = 0;
    };

    // The pool is never destroyed, because threads may release buffers while the process exits.
    static BufferPool& instance() {
        static BufferPool& pool = *new BufferPool;
        return pool;
    }

    Block take(std::size_t wanted) {
        {
            const std::lock_guard lock(x_mutex);
            const auto found = std::find_if(x_idle.rbegin(), x_idle.rend(), [&](const Block& idle) {
                return idle.capacity >= wanted && idle.capacity <= wanted + wanted / 2;
            });
            if (found != x_idle.rend()) {
                Block block = std::move(*found);
                x_idle.erase(std::next(found).base());
                x_idle_bytes -= block.capacity;
                ASAN_UNPOISON_MEMORY_REGION(block.bytes.get(), block.capacity);
                return block;
            }
        }
        // There are four sizes between two powers of two, as in the allocator.
        const std::size_t step = std::bit_floor(wanted) / 4;
        const std::size_t capacity = (wanted + step - 1) / step * step;
        return {std::make_unique_for_overwrite<std::byte[]>(capacity), capacity};
    }

    void give_back(Block block) {
        if (block.capacity > SharedBuffer::kPooledBytesMax) {
            return;
        }
        ASAN_POISON_MEMORY_REGION(block.bytes.get(), block.capacity);
        std::vector<Block> evicted;  // freed after the lock is released
        const std::lock_guard lock(x_mutex);
        x_idle_bytes += block.capacity;
        x_idle.push_back(std::move(block));
        while (x_idle_bytes > SharedBuffer::kPooledBytesMax) {
            x_idle_bytes -= x_idle.front().capacity;
            evicted.push_back(std::move(x_idle.front()));
            x_idle.pop_front();
        }
    }

    std::size_t idle_bytes() {
        const std::lock_guard lock(x_mutex);
        return x_idle_bytes;
    }

 private:
    std::mutex x_mutex;
    std::deque<Block> x_idle;  // the most recently used one is last
    std::size_t x_idle_bytes = 0;
};

}  // namespace

SharedBuffer::SharedBuffer(std::size_t capacity) : x_capacity(capacity) {
    if (capacity < kPooledFrom) {
        auto bytes = std::make_shared_for_overwrite<std::byte[]>(capacity);
        std::byte* const start = bytes.get();
        x_bytes = {std::move(bytes), start};
        return;
    }
    BufferPool::Block block = BufferPool::instance().take(capacity);
    x_capacity = block.capacity;
    x_bytes = {block.bytes.release(), [size = x_capacity](std::byte* bytes) {
                   BufferPool::instance().give_back({std::unique_ptr<std::byte[]>(bytes), size});
               }};
}

SharedBytes SharedBuffer::share(std::size_t offset, std::size_t size) const {
    CHECK(offset <= capacity() && size <= capacity() - offset);
    return {{x_bytes, data() + offset}, size, x_capacity};
}

std::size_t SharedBuffer::pooled_bytes() {
    return BufferPool::instance().idle_bytes();
}

SharedBytes::SharedBytes(std::shared_ptr<const std::byte> bytes, std::size_t size,
                         std::size_t pinned)
    : x_bytes(size > 0 ? std::move(bytes) : nullptr), x_size(size), x_pinned(pinned) {}

SharedBytes::SharedBytes(Bytes bytes) : x_size(bytes.size()), x_pinned(bytes.capacity()) {
    if (!bytes.empty()) {
        const auto owner = std::make_shared<const Bytes>(std::move(bytes));
        x_bytes = {owner, owner->data()};
    }
}

SharedBytes SharedBytes::copy_of(BytesView bytes) {
    if (bytes.empty()) {
        return {};
    }
    const SharedBuffer buffer(bytes.size());
    std::memcpy(buffer.data(), bytes.data(), bytes.size());
    return buffer.share(0, bytes.size());
}

bool SharedBytes::contains(BytesView part) const {
    const std::less_equal<const std::byte*> not_after;
    return not_after(data(), part.data()) && not_after(part.data() + part.size(), data() + size());
}

SharedBytes SharedBytes::slice(BytesView part) const {
    CHECK(part.empty() || contains(part));
    return {{x_bytes, part.data()}, part.size(), x_pinned};
}

SharedBytes SharedBytes::slice(std::size_t offset, std::size_t size) const {
    CHECK(offset <= this->size() && size <= this->size() - offset);
    return slice(view().subspan(offset, size));
}

SharedBytes SharedBytes::keep(BytesView part) const {
    const std::size_t factor = part.size() < kSharedPartMin ? 2 : kPinnedFactorMax;
    return contains(part) && part.size() * factor >= x_pinned ? slice(part) : copy_of(part);
}

SharedBytes SharedBytes::compact() const {
    return size() * 2 >= pinned_bytes() ? *this : copy_of(view());
}

}  // namespace millrace
