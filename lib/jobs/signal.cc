#include "lib/jobs/signal.h"

namespace millrace::jobs {

Future<> next_turn(runtime::Loop& loop) {
    return Future<>([&loop](const auto& then) { loop.post([then] { then({}); }); });
}

Future<> after(runtime::Loop& loop, Duration pause) {
    return Future<>([&](const auto& done) { loop.run_after(pause, [done] { done({}); }); });
}

Job<> Signal::wait(Duration at_most) {
    const std::uint64_t number = ++x_count;
    const auto time_out = [this, number] {
        if (auto waiter = x_waiters.extract(number)) {
            waiter.mapped().then({});
        }
    };
    co_return co_await Future<>([&](auto then) {
        x_waiters[number] = {x_loop.run_after(at_most, x_life.guard(time_out)), std::move(then)};
    });
}

void Signal::notify() {
    for (auto& [number, waiter] : std::exchange(x_waiters, {})) {
        x_loop.cancel(waiter.timer);
        x_loop.post([then = std::move(waiter.then)] { then({}); });
    }
}

}  // namespace millrace::jobs
