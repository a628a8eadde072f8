// Waits for several callbacks on one loop.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <utility>

#include "lib/runtime/loop.h"

namespace millrace::runtime {

class CountDown {
 public:
    // Returns a callback that must be called once.
    std::function<void()> add() {
        x_state->open += 1;
        return [state = x_state] { state->count(); };
    }
    // Calls then when all callbacks have been called, which may be at once.
    void wait(Task then) && {
        x_state->then = std::move(then);
        x_state->count();
    }

 private:
    struct State {
        std::size_t open = 1;
        Task then;

        void count() {
            if (--open == 0) {
                std::exchange(then, nullptr)();
            }
        }
    };
    std::shared_ptr<State> x_state = std::make_shared<State>();
};

}  // namespace millrace::runtime
