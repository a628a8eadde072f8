// Keeps a deposed leader from delivering records that its successor has finished.
//
// A new leader's first read fences the writes of its predecessors at the share coordinator. A leader
// serves only fetches that began less than kDuration after it sent a write that succeeded, and a new
// leader waits longer than that after its first read. The lease of a predecessor has then ended.
#pragma once

#include <cstdint>
#include <optional>

#include "lib/base/time.h"
#include "lib/runtime/loop.h"

namespace millrace::broker::queue {

// A loop reads its clock once in a turn, and the process may be paused after that. The task runs in
// the next turn, whose time is therefore not earlier than anything that has been received so far.
inline void run_with_fresh_time(runtime::Loop& loop, runtime::Task task) {
    loop.at_turn_end([&loop, task = std::move(task)] mutable { loop.post(std::move(task)); });
}

// A read with these epochs has succeeded.
struct Fence {
    std::int32_t leader_epoch = -1;
    std::int32_t state_epoch = -1;
    Instant leases_end{};  // of the previous leaders
};

class Lease {
 public:
    static constexpr Duration kDuration = 1s;
    // The excess allows for the different rates of two brokers' monotonic clocks.
    static constexpr Duration kTakeoverWait = kDuration + kDuration / 10;

    // The start of the fetch counts, so a write that takes longer than kDuration still serves the
    // fetches that have waited for it.
    bool covers(Instant fetch_began) const { return x_end && fetch_began < *x_end; }

    // Since when a fetch has been waiting for a write to end.
    std::optional<Instant> wanted_since() const { return x_wanted_since; }
    void want(Instant now) { x_wanted_since = now; }

    // A queue has one write under way at a time, so they end in the order in which they were sent.
    void end_write(Instant sent, bool is_stored) {
        x_end = is_stored ? sent + kDuration : x_end;
        x_wanted_since.reset();
    }

 private:
    std::optional<Instant> x_end;
    std::optional<Instant> x_wanted_since;
};

}  // namespace millrace::broker::queue
