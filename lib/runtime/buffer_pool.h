// Large buffers that are used again. All functions may be called on any thread.
#pragma once

#include <cstddef>

#include "lib/base/shared_bytes.h"
#include "lib/base/time.h"

namespace millrace::runtime {

// The limit for the bytes of all buffers that wait in the pool.
inline constexpr std::size_t kPooledBytesMax = std::size_t{12} << 20;
// The limit while buffers of 8 to 12 MiB come back, as when a follower or a link catches up.
inline constexpr std::size_t kEnlargedPoolBytesMax = std::size_t{48} << 20;

// Returns a buffer that goes back to the pool with its last slice. Its capacity may be up to half
// more than was asked for.
SharedBuffer pooled_buffer(std::size_t capacity);
// Copies the bytes into such a buffer.
SharedBytes pooled_copy(BytesView bytes);
// Returns to the lower limit if no such buffer has come back for a second or two. Every loop calls
// it in each turn.
void trim_buffer_pool(Instant now);
// The bytes of all buffers that wait in the pool.
std::size_t pooled_bytes();

}  // namespace millrace::runtime
