// The memory that the records of one log directory take on their way to its files and in its cache.
#pragma once

#include <cstddef>

#include "lib/runtime/locks.h"

namespace millrace::broker::log {

// Any thread may use it.
class MemoryBudget {
 public:
    // Both limits are divided among the log directories of a broker, so that a slow disk cannot
    // take the memory of the others.
    static constexpr std::size_t kCopiedBytesMax = std::size_t{16} << 20;
    static constexpr std::size_t kUnwrittenBytesMax = std::size_t{24} << 20;
    static constexpr std::size_t kShares = 16;  // of the memory that is free for unwritten bytes

    explicit MemoryBudget(std::size_t directories = 1) : x_directories(directories) {}

    // The buffers of small appends, written or not.
    std::size_t copied() const { return x_copied; }
    // The bytes of all queued writes.
    std::size_t unwritten() const { return x_unwritten; }
    // Appends that are written anyway may be delayed, to be written together with later ones.
    bool may_gather() const { return x_copied * x_directories < kCopiedBytesMax; }
    // Appends that are written may stay in memory for readers.
    bool may_cache() const { return x_copied * x_directories < kCopiedBytesMax / 2; }
    // Producers must wait.
    bool is_backlogged() const { return x_unwritten * x_directories >= kUnwrittenBytesMax; }
    // Whether a log with so many unwritten bytes must leave the rest of the memory to others.
    bool is_whole_share(std::size_t bytes) const {
        return (x_unwritten + kShares * bytes) * x_directories >= kUnwrittenBytesMax;
    }

 private:
    friend class FileQueue;  // counts the unwritten bytes
    friend class LogFile;    // counts the copied bytes

    std::size_t x_directories;
    runtime::Atomic<std::size_t> x_copied = 0;
    runtime::Atomic<std::size_t> x_unwritten = 0;
};

}  // namespace millrace::broker::log
