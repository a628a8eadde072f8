#include "tests/support/manual_loop.h"

#include <algorithm>

namespace millrace::testing {

using runtime::DiskLane;
using runtime::Task;
using runtime::TimerId;

TimerId ManualLoop::run_at(Instant when, Task task) {
    const std::uint64_t id = ++x_timers_made;
    x_timers.emplace(std::pair{std::max(when, x_now), id}, std::move(task));
    return TimerId{id};
}

void ManualLoop::cancel(TimerId timer) {
    std::erase_if(x_timers, [&](const auto& entry) {
        return entry.first.second == static_cast<std::uint64_t>(timer);
    });
}

bool ManualLoop::run_until_idle() {
    bool ran = false;
    while (!x_posted.empty() || !x_turn_end.empty() ||
           (!x_timers.empty() && x_timers.begin()->first.first <= x_now)) {
        ran = true;
        // One turn: the work that was there at its start, then what it left for its end.
        std::deque<Task> posted = std::exchange(x_posted, {});
        for (Task& task : posted) {
            task();
        }
        while (!x_timers.empty() && x_timers.begin()->first.first <= x_now) {
            Task task = std::move(x_timers.begin()->second);
            x_timers.erase(x_timers.begin());
            task();
        }
        while (!x_turn_end.empty()) {
            std::vector<Task> ending = std::exchange(x_turn_end, {});
            for (Task& task : ending) {
                task();
            }
        }
    }
    return ran;
}

void ManualLoop::advance(Duration by) {
    const Instant until = x_now + by;
    run_until_idle();
    while (!x_timers.empty() && x_timers.begin()->first.first <= until) {
        x_now = std::max(x_now, x_timers.begin()->first.first);
        run_until_idle();
    }
    x_now = until;
    run_until_idle();
}

DiskLane ManualDiskPool::new_lane_in(runtime::ThreadGroup group) {
    x_group_of_lane.push_back(group);
    return DiskLane{static_cast<std::uint32_t>(x_group_of_lane.size() - 1)};
}

void ManualDiskPool::submit(DiskLane lane, Task work, Task then) {
    // Tests may make up the numbers of lanes.
    const auto index = static_cast<std::size_t>(lane);
    const auto group =
        index < x_group_of_lane.size() ? x_group_of_lane[index] : runtime::ThreadGroup::shared;
    x_waiting.push_back({group, lane, std::move(work), std::move(then)});
}

void ManualDiskPool::submit_to(runtime::ThreadGroup group, Task work, Task then) {
    x_waiting.push_back({group, std::nullopt, std::move(work), std::move(then)});
}

bool ManualDiskPool::run(const std::deque<Piece>::iterator& found) {
    if (found == x_waiting.end()) {
        return false;
    }
    Piece piece = std::move(*found);
    x_waiting.erase(found);
    {
        const runtime::LoopMonitor::Scope worker(nullptr);
        std::exchange(piece.work, nullptr)();
    }
    if (piece.then) {
        x_loop.post(std::move(piece.then));
    }
    return true;
}

bool ManualDiskPool::run_one(DiskLane lane) {
    return run(std::ranges::find(x_waiting, std::optional(lane), &Piece::lane));
}

bool ManualDiskPool::run_unordered() {
    return run(std::ranges::find(x_waiting, std::optional<DiskLane>(), &Piece::lane));
}

bool ManualDiskPool::run_one() {
    return run(std::ranges::find_if(
        x_waiting, [this](const Piece& piece) { return !x_held.contains(piece.group); }));
}

bool ManualDiskPool::run_any(Random& random) {
    if (x_waiting.empty()) {
        return false;
    }
    const auto chosen = x_waiting.begin() + random.between(0, std::ssize(x_waiting) - 1);
    return chosen->lane ? run_one(*chosen->lane) : run(chosen);
}

void ManualDiskPool::run_until_idle() {
    do {
        x_loop.run_until_idle();
    } while (run_one());
    x_loop.run_until_idle();
}

}  // namespace millrace::testing
