// Work that a link repeats, and the outcome of its last round. Each kind fails alone.
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "broker/link/model/link_store.h"

namespace millrace::broker::link {

class Chore {
 public:
    // The first round begins at once. A running one ends with the chore.
    Chore(runtime::Loop& loop, Duration interval, std::function<Job<>()> round)
        : x_loop(loop), x_interval(interval), x_round(std::move(round)) {
        hurry();
    }
    ~Chore() { x_loop.cancel(x_timer); }
    Chore(const Chore&) = delete;
    Chore& operator=(const Chore&) = delete;

    // The next round begins after this pause at the latest, counted from the end of a running one.
    void hurry(Duration pause = {}) {
        if (x_running.size() > 0) {
            x_pause_max = std::min(x_pause_max, pause);
        } else if (x_loop.now() + pause < x_due) {
            x_due = x_loop.now() + pause;
            x_loop.cancel(x_timer);
            x_timer = x_loop.run_at(x_due, [this] { run(); });
        }
    }
    // The running round has spent this time without work, which counts as a part of its pause.
    void note_idle(Duration time) { x_idle = time; }
    const std::string& problem() const { return x_problem; }

 private:
    static constexpr Duration kPauseMax = 30s;
    // A large cluster is asked less often.
    static constexpr int kPausePerRound = 10;

    void run() {
        x_pause_max = kPauseMax;
        x_running.start(x_round(), [this, begun = x_loop.now()](const Status& status) {
            x_problem = status ? "" : status.error().message;
            x_due = Instant{Duration::max()};
            const Duration idle = std::exchange(x_idle, {});
            const Duration took = status ? x_loop.now() - begun - idle : Duration{};
            hurry(std::min(std::max(x_interval - idle, took * kPausePerRound), x_pause_max));
        });
    }

    runtime::Loop& x_loop;
    Duration x_interval;
    std::function<Job<>()> x_round;
    Duration x_pause_max = kPauseMax;
    Duration x_idle = {};
    Instant x_due{Duration::max()};
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::string x_problem;
    jobs::Jobs x_running;
};

}  // namespace millrace::broker::link
