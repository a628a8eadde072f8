// For the little state that a loop shares with work on the disk pool. The simulator runs each piece
// of work from its start to its end without interruption, so these never wait there. A lock that a
// loop takes must never be held during a call that may block.
#pragma once

#include <atomic>
#include <mutex>

namespace millrace::runtime {

using Mutex = std::mutex;
template <class T>
using Atomic = std::atomic<T>;

}  // namespace millrace::runtime
