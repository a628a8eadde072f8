#include "lib/jobs/turns.h"

#include <algorithm>

namespace millrace::jobs {

Future<Turns::Turn> Turns::take() {
    return Future<Turn>([this](const auto& done) {
        x_waiting.emplace_back(done);
        if (x_waiting.size() == 1) {
            hand_out();
        }
    });
}

// A turn ends in a destructor, where no other job may go on, so the next one begins later.
void Turns::hand_out() {
    while (x_free > 0 && !x_waiting.empty()) {
        --x_free;
        const auto give = std::move(x_waiting.front());
        x_waiting.pop_front();
        give(Turn(nullptr, x_life.guard([this](void* /*nothing*/) {
            ++x_free;
            if (!x_waiting.empty()) {
                x_loop.post(x_life.guard([this] { hand_out(); }));
            }
        })));
    }
}

Future<> Pace::admit(std::uint64_t bytes, std::int64_t rate) {
    constexpr double kSecondsMax = 3600;
    const Instant now = x_loop.now();
    const Instant begin = std::exchange(x_rate, rate) == rate ? std::max(now, x_free_at) : now;
    const double seconds =
        static_cast<double>(bytes) / static_cast<double>(std::max<std::int64_t>(rate, 1));
    x_free_at = begin + std::chrono::duration_cast<Duration>(
                            std::chrono::duration<double>(std::min(seconds, kSecondsMax)));
    return Future<>([&](const auto& done) {
        if (begin <= now) {
            done({});
        } else {
            x_loop.run_at(begin, [done] { done({}); });
        }
    });
}

}  // namespace millrace::jobs
