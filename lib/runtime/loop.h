// One event loop: one thread, its clock, its timers and the work posted to it. Everything a process
// owns belongs to one loop. epoll/ has the real one, tests/sim the one in virtual time.
#pragma once

#include <cstdint>
#include <functional>

#include "lib/base/clock_verdict.h"
#include "lib/base/random.h"
#include "lib/base/time.h"
#include "lib/runtime/loop_monitor.h"

namespace millrace::runtime {

using Task = std::move_only_function<void()>;

// Names one timer; 0 names none.
enum class TimerId : std::uint64_t { none = 0 };

class Loop {
 public:
    virtual ~Loop() = default;

    // Monotonic time, read once per turn.
    virtual Instant now() const = 0;
    // Wall clock, read once per turn. May jump.
    virtual WallTime wall_now() const = 0;
    // The time for every decision to delete something for its age; nothing while expiry is held.
    std::optional<WallTime> expiry_now(std::int64_t lifetime_ms = 0) const {
        return x_clock.expiry_time(wall_now(), now(), lifetime_ms);
    }
    // The time for what is stored and expires later. A jump back would make it look old.
    WallTime stamp_now() const { return x_clock.stamp_time(wall_now(), now()); }
    // Why the wall clock is in doubt; empty if it is not.
    std::string clock_doubt() const { return x_clock.doubt(wall_now(), now()); }
    ClockVerdict& clock_verdict() { return x_clock; }

    // Runs the task on this loop in a later turn, in the order of the calls. The only member that
    // other threads may call.
    virtual void post(Task task) = 0;

    // Runs the task once, not before the time given.
    virtual TimerId run_at(Instant when, Task task) = 0;
    TimerId run_after(Duration delay, Task task) { return run_at(now() + delay, std::move(task)); }
    // Forgets a timer. Nothing happens when it has run already or is none.
    virtual void cancel(TimerId timer) = 0;

    // Runs the task once after all events of the present turn, before the loop waits again. For
    // work that collects over a turn: one write per connection, one append per file, one sync per
    // batch.
    virtual void at_turn_end(Task task) = 0;

    virtual Random& random() = 0;

    LoopMonitor& monitor() { return x_monitor; }

 private:
    LoopMonitor x_monitor;
    ClockVerdict x_clock;
};

}  // namespace millrace::runtime
