// Lets jobs wait until something has changed.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "lib/jobs/job.h"
#include "lib/runtime/life.h"
#include "lib/runtime/loop.h"

namespace millrace::jobs {

// Takes a job out of the callback of an object that the job may go on to destroy.
Future<> next_turn(runtime::Loop& loop);
Future<> after(runtime::Loop& loop, Duration pause);

// Runs work with submit, which is given two tasks as DiskPool takes them. The work must own all
// that it uses, because its job may be destroyed meanwhile.
template <class T, class Submit, class Work>
Future<T> off_the_loop(Submit submit, Work work) {
    return Future<T>([&](const auto& done) {
        const auto result = std::make_shared<std::optional<Result<T>>>();
        submit([result, work = std::move(work)]() mutable { *result = work(); },
               [result, done] { done(**std::move(result)); });
    });
}

class Signal {
 public:
    explicit Signal(runtime::Loop& loop) : x_loop(loop) {}

    // Ends after the next notify(), or after that time. The caller then checks its condition again.
    Job<> wait(Duration at_most);
    // The jobs go on in a later turn, in the order in which they began to wait.
    void notify();

 private:
    struct Waiter {
        runtime::TimerId timer = runtime::TimerId::none;
        std::function<void(Status)> then;
    };

    runtime::Loop& x_loop;
    std::map<std::uint64_t, Waiter> x_waiters;
    std::uint64_t x_count = 0;
    runtime::Life x_life;
};

}  // namespace millrace::jobs
