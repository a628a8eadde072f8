// Runs work that would keep the loop too long on worker threads: records that have to be inflated
// or compressed, and the regular expressions that clients send.
#pragma once

#include <array>

#include "lib/runtime/disk_pool.h"
#include "lib/runtime/life.h"

namespace millrace::broker::api {

class Offload {
 public:
    explicit Offload(runtime::DiskPool& pool);

    // Runs work on a thread, then `then` on the loop. Pieces may overtake each other. When this
    // object is gone, `then` does not run any more. Each connection has at most one piece of Produce
    // and one piece of Fetch under way.
    void run(runtime::Task work, runtime::Task then);
    // Like run, for a regular expression that a request waits for. All of these take turns on one
    // thread. Returns false, and runs nothing, if too many are waiting.
    [[nodiscard]] bool run_pattern(runtime::Task work, runtime::Task then);
    // Like run, on a thread for the regular expressions of groups. There is one piece at a time.
    void run_resolution(runtime::Task work, runtime::Task then);
    // Returns a task that does nothing once this object, and with it the broker, is gone.
    runtime::Task guard(runtime::Task task) const { return x_life.guard(std::move(task)); }

    // How many more bytes the loop may inflate itself in the turn that began at `now`. A small batch
    // takes less time than the way to a thread and back. The caller subtracts what it uses.
    std::size_t& loop_budget(Instant now);

 private:
    struct Lane {
        runtime::DiskLane id{};
        std::size_t pieces = 0;
    };

    void run_in(Lane& lane, runtime::Task work, runtime::Task then);

    runtime::DiskPool& x_pool;
    std::array<Lane, 4> x_lanes;  // few, because each may hold an inflated batch of 128 MiB
    Lane x_pattern_lane;
    Lane x_resolution_lane;
    Instant x_budget_turn;
    std::size_t x_loop_budget = 0;
    runtime::Life x_life;
};

}  // namespace millrace::broker::api
