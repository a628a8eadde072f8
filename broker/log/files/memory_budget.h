// The memory that the records of one log directory take on their way to its files and in its cache.
#pragma once

#include <cstddef>
#include <cstdint>

#include "lib/runtime/locks.h"

namespace millrace::broker::log {

// Any thread may use it.
struct MemoryBudget {
    // Both limits are divided among the log directories of a broker, so that a slow disk cannot
    // take the memory of the others.
    static constexpr std::size_t kCopiedBytesMax = std::size_t{16} << 20;
    static constexpr std::size_t kUnwrittenBytesMax = std::size_t{24} << 20;

    explicit MemoryBudget(std::size_t directories = 1)
        : copied_max(kCopiedBytesMax / directories),
          unwritten_max(kUnwrittenBytesMax / directories) {}

    // Appends that are written anyway may be delayed, to be written together with later ones.
    bool may_gather() const { return copied < copied_max; }
    // Appends that are written may stay in memory for readers.
    bool may_cache() const { return copied < copied_max / 2; }
    // Producers must wait.
    bool is_backlogged() const { return unwritten >= unwritten_max; }

    const std::size_t copied_max;
    const std::size_t unwritten_max;
    runtime::Atomic<std::size_t> copied = 0;     // the buffers of small appends, written or not
    runtime::Atomic<std::size_t> unwritten = 0;  // the bytes of all queued writes
};

}  // namespace millrace::broker::log
