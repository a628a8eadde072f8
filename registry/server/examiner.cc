#include "registry/server/examiner.h"

#include <memory>

#include "lib/base/check.h"
#include "lib/runtime/locks.h"

namespace millrace::registry {

jobs::Job<Findings> Examiner::examine(Examination work, Instant deadline) {
    if (x_waiting >= kExaminationsMax) {
        co_return fail(Errc::busy, "too many schemas wait to be parsed");
    }
    // A newcomer must not take the thread for which others have just been woken.
    if (x_waiting++ > 0) {
        (void)co_await jobs::next_turn(x_loop);
    }
    while (x_running == kParsingThreads && x_loop.now() < deadline) {
        (void)co_await x_ended.wait(deadline - x_loop.now());
    }
    --x_waiting;
    if (x_loop.now() >= deadline) {
        co_return fail(Errc::timed_out, "other schemas are still being parsed");
    }
    ++x_running;
    const auto is_late = std::make_shared<runtime::Atomic<bool>>(false);
    const runtime::TimerId timer = x_loop.run_at(deadline, [is_late] { *is_late = true; });
    auto found = co_await jobs::Future<Findings>([&](const auto& then) {
        auto task = [this, then, is_late, work = std::move(work)] {
            Findings findings = work.run(x_formats, [&is_late] { return is_late->load(); });
            x_loop.post([then, done = std::move(findings)]() mutable { then(std::move(done)); });
        };
        if (x_has_threads) {
            const bool is_taken = x_workers.submit(std::move(task));
            CHECK(is_taken);
        } else {
            task();
        }
    });
    x_loop.cancel(timer);
    --x_running;
    x_ended.notify();
    co_return found;
}

}  // namespace millrace::registry
