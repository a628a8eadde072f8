// Limits for jobs: how much runs at a time, and how fast bytes move.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>

#include "lib/jobs/job.h"
#include "lib/runtime/life.h"
#include "lib/runtime/loop.h"

namespace millrace::jobs {

// Lets a number of jobs go on at a time, and the others in the order in which they came. Each job
// waits at most once, so the queue is as bounded as they are.
class Turns {
 public:
    using Turn = std::shared_ptr<void>;  // it lasts until it is dropped

    Turns(runtime::Loop& loop, std::size_t count) : x_loop(loop), x_free(count) {}
    Future<Turn> take();
    bool is_free() const { return x_free > 0 && x_waiting.empty(); }

 private:
    void hand_out();

    runtime::Loop& x_loop;
    std::size_t x_free;
    std::deque<std::function<void(Result<Turn>)>> x_waiting;
    runtime::Life x_life;
};

// Spaces transfers so that they keep to a rate.
class Pace {
 public:
    explicit Pace(runtime::Loop& loop) : x_loop(loop) {}
    // Waits until the earlier transfers have had their time. The rate is in bytes a second.
    Future<> admit(std::uint64_t bytes, std::int64_t rate);

 private:
    runtime::Loop& x_loop;
    Instant x_free_at{};
    std::int64_t x_rate = 0;
};

}  // namespace millrace::jobs
