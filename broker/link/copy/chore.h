// Work that a link repeats, and the outcome of its last round. Each kind fails alone.
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "broker/link/model/link_store.h"
#include "lib/runtime/count_down.h"

namespace millrace::broker::link {

class Chore {
 public:
    // A round calls its argument once. The first one begins at once.
    Chore(runtime::Loop& loop, Duration interval, std::function<void(Done)> round)
        : x_loop(loop), x_interval(interval), x_round(std::move(round)) {
        hurry();
    }
    ~Chore() { x_loop.cancel(x_timer); }
    Chore(const Chore&) = delete;
    Chore& operator=(const Chore&) = delete;

    // The next round begins after this pause at the latest, counted from the end of a running one.
    void hurry(Duration pause = {}) {
        if (x_is_running) {
            x_pause_max = std::min(x_pause_max, pause);
        } else if (x_loop.now() + pause < x_due) {
            x_due = x_loop.now() + pause;
            x_loop.cancel(x_timer);
            x_timer = x_loop.run_at(x_due, [this] { run(); });
        }
    }
    const std::string& problem() const { return x_problem; }

 private:
    static constexpr Duration kPauseMax = 30s;
    // A large cluster is asked less often.
    static constexpr int kPausePerRound = 10;

    void run() {
        x_is_running = true;
        x_pause_max = kPauseMax;
        x_round(x_life.guard([this, begun = x_loop.now()](const Status& status) {
            x_is_running = false;
            x_problem = status ? "" : status.error().message;
            x_due = Instant{Duration::max()};
            const Duration took = status ? x_loop.now() - begun : Duration{};
            hurry(std::min(std::max(x_interval, took * kPausePerRound), x_pause_max));
        }));
    }

    runtime::Loop& x_loop;
    Duration x_interval;
    std::function<void(Done)> x_round;
    bool x_is_running = false;
    Duration x_pause_max = kPauseMax;
    Instant x_due{Duration::max()};
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::string x_problem;
    runtime::Life x_life;
};

// Waits for several steps, and keeps the first error.
class Steps {
 public:
    // Returns a callback that must be called once.
    Done add() {
        return [first = x_first, done = x_open.add()](const Status& status) {
            *first = *first ? status : *first;
            done();
        };
    }
    void note(const Status& status) { add()(status); }
    // `then` may run at once.
    void wait(Done then) && {
        std::move(x_open).wait([first = x_first, then = std::move(then)] { then(*first); });
    }

 private:
    std::shared_ptr<Status> x_first = std::make_shared<Status>();
    runtime::CountDown x_open;
};

}  // namespace millrace::broker::link
