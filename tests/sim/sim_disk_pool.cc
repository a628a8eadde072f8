#include "tests/sim/sim_disk_pool.h"

#include <fmt/format.h>

namespace millrace::sim {

runtime::ThreadGroup SimDiskPool::new_group(std::string_view name, unsigned threads_max) {
    x_groups.push_back({.name = std::string(name),
                        .idle = x_random.below(std::min(threads_max, kThreadsMax)) + 1});
    return runtime::ThreadGroup{static_cast<std::uint32_t>(x_groups.size() - 1)};
}

runtime::DiskLane SimDiskPool::new_lane_in(runtime::ThreadGroup group) {
    x_lanes.push_back({.group = static_cast<std::size_t>(group)});
    return runtime::DiskLane{static_cast<std::uint32_t>(x_lanes.size() - 1)};
}

void SimDiskPool::submit(runtime::DiskLane lane, runtime::Task work, runtime::Task then) {
    if (x_ended) {
        return;
    }
    const auto index = static_cast<std::size_t>(lane);
    Lane& at = x_lanes.at(index);
    Pieces& into = std::exchange(at.busy, true) ? at.waiting : x_groups[at.group].ready;
    into.push_back({at.group, index, std::move(work), std::move(then)});
    start_waiting(at.group);
}

void SimDiskPool::submit_to(runtime::ThreadGroup group, runtime::Task work, runtime::Task then) {
    if (x_ended) {
        return;
    }
    const auto index = static_cast<std::size_t>(group);
    x_groups.at(index).ready.push_back({index, std::nullopt, std::move(work), std::move(then)});
    start_waiting(index);
}

void SimDiskPool::end() {
    x_ended = true;
    x_running.clear();
    x_groups.clear();
    x_lanes.clear();
}

void SimDiskPool::start_waiting(std::size_t group) {
    Group& at = x_groups[group];
    while (at.idle > 0 && !at.ready.empty()) {
        --at.idle;
        const auto piece = at.ready.begin();
        x_running.splice(x_running.end(), at.ready, piece);
        start(piece);
    }
}

Duration SimDiskPool::sync_time() {
    // Mostly 0.1 to 2 ms; now and then what a busy disk needs.
    const std::int64_t micros =
        x_random.chance(0.03) ? x_random.between(5'000, 60'000) : x_random.between(100, 2'000);
    return std::chrono::microseconds(micros) + x_extra;
}

void SimDiskPool::start(Pieces::iterator piece) {
    const Duration queued = std::chrono::microseconds(x_random.between(5, 50));
    if (x_random.chance(0.5)) {
        x_loop.turn_after(queued + sync_time(), [this, piece] {
            if (const Duration waited = work(piece); waited > Duration{}) {
                x_loop.turn_after(waited, [this, piece] { finish(piece); });
            } else {
                finish(piece);
            }
        });
        return;
    }
    x_loop.turn_after(queued, [this, piece] {
        const std::uint64_t before = x_disk.syncs();
        const Duration waited = work(piece);
        const Duration rest = x_disk.syncs() > before ? sync_time() : Duration{10us};
        x_loop.turn_after(rest + waited, [this, piece] { finish(piece); });
    });
}

Duration SimDiskPool::work(Pieces::iterator piece) {
    const runtime::LoopMonitor::Scope worker(nullptr);
    x_disk.take_used_mounts();
    std::exchange(piece->work, nullptr)();
    Group& group = x_groups[piece->group];
    for (const std::string& mount : x_disk.take_used_mounts()) {
        // A disk that hangs would take these threads from all other work of the group.
        if (group.mounts.insert(mount).second && (group.mounts.size() > 1 || piece->group == 0)) {
            x_on_violation(
                fmt::format("{} is used by {} threads that are not its own", mount, group.name));
        }
    }
    return x_disk.take_wait_time();
}

void SimDiskPool::finish(Pieces::iterator piece) {
    Piece done = std::move(*piece);
    x_running.erase(piece);
    Group& group = x_groups[done.group];
    ++group.idle;
    if (done.lane) {
        Lane& lane = x_lanes[*done.lane];
        lane.busy = !lane.waiting.empty();
        if (lane.busy) {
            group.ready.splice(group.ready.end(), lane.waiting, lane.waiting.begin());
        }
    }
    start_waiting(done.group);
    if (done.then) {
        x_loop.post(std::move(done.then));
    }
}

}  // namespace millrace::sim
