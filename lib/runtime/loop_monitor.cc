#include "lib/runtime/loop_monitor.h"

#include <algorithm>
#include <utility>

#include "lib/base/limited_log.h"
#include "lib/runtime/processors.h"

namespace millrace::runtime {
namespace {

thread_local Duration time_in_turns{};

LoopMonitor*& current_monitor() {
    thread_local LoopMonitor* monitor = nullptr;
    return monitor;
}

std::int64_t second_of(Instant instant) {
    return std::chrono::floor<std::chrono::seconds>(instant.since_start).count();
}

}  // namespace

LoopMonitor::Scope::Scope(LoopMonitor* monitor)
    : x_outer(std::exchange(current_monitor(), monitor)) {}

LoopMonitor::Scope::~Scope() {
    current_monitor() = x_outer;
}

void LoopMonitor::note_turn(Instant end, Duration length) {
    const std::int64_t number = second_of(end);
    Second& second = x_seconds.at(static_cast<std::size_t>(number) % x_seconds.size());
    second = {number, second.number == number ? std::max(second.longest, length) : length};
    x_last_turn_end = end;
    time_in_turns += length;
}

Duration thread_busy_time() {
    return time_in_turns;
}

Duration LoopMonitor::longest_turn(Instant now, std::size_t seconds) const {
    const std::int64_t first = second_of(now) - static_cast<std::int64_t>(seconds);
    Duration longest{};
    for (const Second& second : x_seconds) {
        if (second.number >= first) {
            longest = std::max(longest, second.longest);
        }
    }
    return longest;
}

bool is_on_loop() {
    return current_monitor() != nullptr;
}

void note_blocking_call(std::string_view call, std::string_view path) {
    LoopMonitor* const monitor = current_monitor();
    if (monitor == nullptr || !monitor->x_is_forbidden) {
        return;
    }
    monitor->x_blocking_calls += 1;
    if (monitor->x_observer) {
        monitor->x_observer(call, path);
        return;
    }
    log_limited(LogLevel::warning, "runtime", monitor->x_last_turn_end,
                "blocking call on the event loop: {} {}. All clients wait while the disk is slow; "
                "please report this as a bug",
                call, path);
}

}  // namespace millrace::runtime
