// Work that blocks or takes long, away from the loop. Threads belong to groups, and work in one
// group never waits for the threads of another. Work of one lane runs in order, one piece at a
// time; lanes run in parallel.
#pragma once

#include <cstdint>
#include <string_view>

#include "lib/runtime/loop.h"

namespace millrace::runtime {

enum class DiskLane : std::uint32_t {};
// Every pool has the shared group. A broker uses it for work that touches no log directory.
enum class ThreadGroup : std::uint32_t { shared = 0 };

class DiskPool {
 public:
    virtual ~DiskPool() = default;

    // Threads start when work needs them, and carry the name (at most 15 characters). Groups and
    // lanes last as long as the pool.
    virtual ThreadGroup new_group(std::string_view name, unsigned threads_max) = 0;
    virtual DiskLane new_lane_in(ThreadGroup group) = 0;
    DiskLane new_lane() { return new_lane_in(ThreadGroup::shared); }

    // Runs work on a thread of the pool, then `then` on the loop. work must touch nothing that the
    // loop touches meanwhile. The queue of a lane is bounded by its callers: each keeps at most a
    // declared number of pieces in flight. `work` is destroyed on its thread, before `then` runs.
    // `then` may be null. Any thread may submit.
    virtual void submit(DiskLane lane, Task work, Task then) = 0;
    // Like submit, but without a lane: pieces run in parallel and may end in any order.
    virtual void submit_to(ThreadGroup group, Task work, Task then) = 0;
    // A pool may leave what the loop submits until the end of the turn. This starts it at once.
    virtual void start_now(ThreadGroup /*group*/) {}
};

}  // namespace millrace::runtime
