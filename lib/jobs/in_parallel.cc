#include "lib/jobs/in_parallel.h"

namespace millrace::jobs {

// The steps begin from this loop, so those that end at once do not pile up on the stack.
Job<> in_parallel(std::size_t count, std::size_t width, std::function<Job<>(std::size_t)> step) {
    Status result;
    std::function<void(Status)> wake;
    Jobs running;
    const auto ended = [&](Status status) {
        if (result) {
            result = std::move(status);
        }
        if (const auto waiting = std::exchange(wake, nullptr)) {
            waiting({});
        }
    };
    for (std::size_t next = 0; (next < count && result) || running.size() > 0;) {
        if (next < count && result && running.size() < width) {
            running.start(step(next++), ended);
        } else {
            (void)co_await Future<>([&](const auto& done) { wake = done; });
        }
    }
    co_return result;
}

Job<> all_of(std::vector<Future<>> calls) {
    Status result;
    for (Future<>& call : calls) {
        const Status status = co_await call;
        result = result ? status : result;
    }
    co_return result;
}

}  // namespace millrace::jobs
