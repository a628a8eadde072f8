#include "lib/runtime/buffer_pool.h"

// The header comes with the sanitizers' package, which a plain build does not install.
#if __has_feature(address_sanitizer)
#include <sanitizer/asan_interface.h>
#endif

#include <algorithm>
#include <atomic>
#include <bit>
#include <deque>
#include <mutex>
#include <utility>
#include <vector>

#include "lib/base/copy_bytes.h"

namespace millrace::runtime {
namespace {

// The allocator's thread caches serve smaller buffers faster than the pool.
constexpr std::size_t kPooledFrom = std::size_t{14} * 1024;
// jemalloc returns buffers of this size to the kernel at once, so each new one costs page faults.
constexpr std::size_t kHugeFrom = std::size_t{8} << 20;
constexpr Duration kTrimInterval = 1s;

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
#if __has_feature(address_sanitizer)
                ASAN_UNPOISON_MEMORY_REGION(block.bytes.get(), block.capacity);
#endif
                return block;
            }
        }
        // There are four sizes between two powers of two, as in the allocator.
        const std::size_t step = std::bit_floor(wanted) / 4;
        const std::size_t capacity = (wanted + step - 1) / step * step;
        return {std::make_unique_for_overwrite<std::byte[]>(capacity), capacity};
    }

    void give_back(Block block) {
        if (block.capacity > kPooledBytesMax) {
            return;
        }
#if __has_feature(address_sanitizer)
        ASAN_POISON_MEMORY_REGION(block.bytes.get(), block.capacity);
#endif
        std::vector<Block> evicted;  // freed after the lock is released
        const std::lock_guard lock(x_mutex);
        if (block.capacity >= kHugeFrom) {
            x_is_enlarged.store(x_had_huge = true, std::memory_order_relaxed);
        }
        x_idle_bytes += block.capacity;
        x_idle.push_back(std::move(block));
        evict(evicted);
    }

    void trim(Instant now) {
        if (!x_is_enlarged.load(std::memory_order_relaxed)) {
            return;
        }
        std::vector<Block> evicted;  // freed after the lock is released
        const std::lock_guard lock(x_mutex);
        if (now >= x_trim_at) {
            x_trim_at = now + kTrimInterval;
            x_is_enlarged.store(std::exchange(x_had_huge, false), std::memory_order_relaxed);
            evict(evicted);
        }
    }

    std::size_t idle_bytes() {
        const std::lock_guard lock(x_mutex);
        return x_idle_bytes;
    }

 private:
    void evict(std::vector<Block>& evicted) {
        while (x_idle_bytes > (x_is_enlarged ? kEnlargedPoolBytesMax : kPooledBytesMax)) {
            x_idle_bytes -= x_idle.front().capacity;
            evicted.push_back(std::move(x_idle.front()));
            x_idle.pop_front();
        }
    }

    std::mutex x_mutex;
    std::deque<Block> x_idle;  // the most recently used one is last
    std::size_t x_idle_bytes = 0;
    std::atomic<bool> x_is_enlarged = false;  // changed only under the lock
    bool x_had_huge = false;                  // since the last trim
    Instant x_trim_at;
};

}  // namespace

SharedBuffer pooled_buffer(std::size_t capacity) {
    if (capacity < kPooledFrom) {
        return SharedBuffer(capacity);
    }
    BufferPool::Block block = BufferPool::instance().take(capacity);
    const auto give_back = [size = block.capacity](std::byte* bytes) {
        BufferPool::instance().give_back({std::unique_ptr<std::byte[]>(bytes), size});
    };
    return {{block.bytes.release(), give_back}, block.capacity};
}

SharedBytes pooled_copy(BytesView bytes) {
    const SharedBuffer buffer = pooled_buffer(bytes.size());
    copy_bytes(bytes, buffer.data());
    return buffer.share(0, bytes.size());
}

void trim_buffer_pool(Instant now) {
    BufferPool::instance().trim(now);
}

std::size_t pooled_bytes() {
    return BufferPool::instance().idle_bytes();
}

}  // namespace millrace::runtime
