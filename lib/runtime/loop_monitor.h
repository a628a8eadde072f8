// What holds up an event loop: the length of its turns, and file calls that may wait for a disk.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string_view>

#include "lib/base/time.h"

namespace millrace::runtime {

// Each loop has one, and only the loop's thread uses it.
class LoopMonitor {
 public:
    // While it lives, the calling thread counts as running a turn of the monitor's loop. With a
    // null monitor it counts as a worker thread, which the simulator needs.
    class Scope {
     public:
        explicit Scope(LoopMonitor* monitor);
        ~Scope();
        Scope(const Scope&) = delete;
        Scope& operator=(const Scope&) = delete;

     private:
        LoopMonitor* x_outer;
    };
    using Observer = std::function<void(std::string_view call, std::string_view path)>;

    static constexpr std::size_t kWindowSecondsMax = 60;

    void note_turn(Instant end, Duration length);
    // The longest turn that ended in the current second or in the `seconds` before it.
    Duration longest_turn(Instant now, std::size_t seconds) const;

    // A server forbids blocking calls while it serves, and allows them while it starts and stops.
    // A forbidden call is still made, but it is counted and reported.
    void forbid_blocking_calls(bool is_forbidden) { x_is_forbidden = is_forbidden; }
    std::uint64_t blocking_calls() const { return x_blocking_calls; }
    // The observer replaces the warning in the log.
    void observe_blocking_calls(Observer observer) { x_observer = std::move(observer); }

 private:
    friend void note_blocking_call(std::string_view call, std::string_view path);

    struct Second {
        std::int64_t number = 0;
        Duration longest{};
    };

    std::array<Second, kWindowSecondsMax + 1> x_seconds{};
    Instant x_last_turn_end{};
    bool x_is_forbidden = false;
    std::uint64_t x_blocking_calls = 0;
    Observer x_observer;
};

// Whether the calling thread is in a turn of any loop.
bool is_on_loop();
// File systems call this before each operation that may wait for a disk.
void note_blocking_call(std::string_view call, std::string_view path);

}  // namespace millrace::runtime
