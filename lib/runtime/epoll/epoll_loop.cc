#include "lib/runtime/epoll/epoll_loop.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <time.h>

#include <algorithm>
#include <array>

#include "lib/base/check.h"
#include "lib/runtime/buffer_pool.h"
#include "lib/runtime/posix/posix_error.h"

namespace millrace::runtime {
namespace {

constexpr std::size_t kEventsPerWait = 256;
constexpr std::uint64_t kWakeToken = UINT64_MAX;
constexpr Duration kBusyTurn = std::chrono::microseconds(250);
constexpr Duration kForever = std::chrono::hours(1);

std::array<std::uint64_t, 4> seed_from_system() {
    std::array<std::uint64_t, 4> seed{};
    CHECK(::getrandom(seed.data(), sizeof seed, 0) == static_cast<ssize_t>(sizeof seed));
    return seed;
}

Duration read_clock(clockid_t clock) {
    timespec time{};
    CHECK(::clock_gettime(clock, &time) == 0);
    return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

std::uint32_t watch_index(WatchId id) {
    return static_cast<std::uint32_t>(static_cast<std::uint64_t>(id));
}
std::uint32_t watch_generation(WatchId id) {
    return static_cast<std::uint32_t>(static_cast<std::uint64_t>(id) >> 32);
}

void run_and_clear(std::vector<Task>& tasks) {
    for (Task& task : tasks) {
        task();
        task = nullptr;
    }
    tasks.clear();
}

}  // namespace

EpollLoop::EpollLoop()
    : x_epoll(::epoll_create1(EPOLL_CLOEXEC)),
      x_wake(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      x_read_buffer(std::make_unique_for_overwrite<std::byte[]>(kReadBufferBytes)),
      x_random(seed_from_system()) {
    CHECK(x_epoll.is_open() && x_wake.is_open(), "no descriptors left for an event loop");
    epoll_event event{};
    event.events = EPOLLIN | EPOLLET;
    event.data.u64 = kWakeToken;
    CHECK(::epoll_ctl(x_epoll.get(), EPOLL_CTL_ADD, x_wake.get(), &event) == 0);
    read_clocks();
}

EpollLoop::~EpollLoop() {
    // Tasks that never ran may hold streams and timers of this loop: they go while it is whole.
    // What they hold may post further tasks as it goes, so each list is taken out first.
    for (bool has_dropped = true; has_dropped;) {
        std::unique_lock lock(x_mutex);
        const std::array lists{std::exchange(x_turn_end, {}), std::exchange(x_posted_here, {}),
                               std::exchange(x_posted_elsewhere, {})};
        lock.unlock();
        has_dropped = x_timers.size() > 0 || !std::ranges::all_of(lists, &std::vector<Task>::empty);
        while (const auto due = x_timers.next()) {
            x_timers.take_due(*due);
        }
    }
}

void EpollLoop::read_clocks() {
    x_now = Instant{read_clock(CLOCK_MONOTONIC)};
    x_wall = WallTime{to_millis(read_clock(CLOCK_REALTIME))};
}

void EpollLoop::post(Task task) {
    if (std::this_thread::get_id() == x_thread.load(std::memory_order_relaxed)) {
        x_posted_here.push_back(std::move(task));
        return;
    }
    bool must_wake = false;
    {
        const std::lock_guard lock(x_mutex);
        must_wake = x_is_asleep.exchange(false);
        x_posted_elsewhere.push_back(std::move(task));
    }
    if (must_wake) {
        // The counter is never read: an edge-triggered eventfd reports every write.
        const std::uint64_t one = 1;
        CHECK(::write(x_wake.get(), &one, sizeof one) == static_cast<ssize_t>(sizeof one));
    }
}

Result<WatchId> EpollLoop::watch(int descriptor, Watched& watched) {
    if (x_free_slots.empty()) {
        x_free_slots.push_back(static_cast<std::uint32_t>(x_slots.size()));
        x_slots.emplace_back();
    }
    const std::uint32_t index = x_free_slots.back();
    const auto id = WatchId((std::uint64_t{x_slots[index].generation} << 32) | index);
    epoll_event event{};
    event.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET;
    event.data.u64 = static_cast<std::uint64_t>(id);
    if (::epoll_ctl(x_epoll.get(), EPOLL_CTL_ADD, descriptor, &event) < 0) {
        return fail_errno(errno, "watch", "descriptor");
    }
    x_free_slots.pop_back();
    x_slots[index].watched = &watched;
    return id;
}

void EpollLoop::unwatch(int descriptor, WatchId id) {
    CHECK(find(id) != nullptr);
    Slot& slot = x_slots[watch_index(id)];
    slot.watched = nullptr;
    slot.generation += 1;
    x_free_slots.push_back(watch_index(id));
    ::epoll_ctl(x_epoll.get(), EPOLL_CTL_DEL, descriptor, nullptr);
}

Watched* EpollLoop::find(WatchId id) const {
    const std::uint32_t index = watch_index(id);
    if (index >= x_slots.size() || x_slots[index].generation != watch_generation(id)) {
        return nullptr;
    }
    return x_slots[index].watched;
}

int EpollLoop::wait_millis(Duration wait_max) {
    if (has_local_work()) {
        return 0;
    }
    Duration wait = std::min(wait_max, kForever);
    if (const auto next = x_timers.next()) {
        // The clock of the last turn is stale by the time that turn took.
        wait = std::min(wait, *next - Instant{read_clock(CLOCK_MONOTONIC)});
    }
    // Rounded up: a wait that ends early would turn in circles until the timer is due.
    return static_cast<int>(to_millis(std::max(wait, Duration{}) + Duration(999'999)));
}

// Returns false if another thread has posted a task since the last turn took them.
bool EpollLoop::fall_asleep() {
    const std::lock_guard lock(x_mutex);
    x_is_asleep = x_posted_elsewhere.empty();
    return x_is_asleep;
}

void EpollLoop::serve_events(int wait) {
    // Only the events that the kernel fills in are read. Clearing all would touch 3 KiB in each turn.
    std::array<epoll_event, kEventsPerWait> events;
    const int count = ::epoll_wait(x_epoll.get(), events.data(), kEventsPerWait,
                                   wait > 0 && fall_asleep() ? wait : 0);
    CHECK(count >= 0 || errno == EINTR, "epoll_wait failed");
    x_is_asleep.store(false, std::memory_order_relaxed);
    read_clocks();
    for (int i = 0; i < count; ++i) {
        const epoll_event& event = events[static_cast<std::size_t>(i)];
        if (event.data.u64 == kWakeToken) {
            continue;
        }
        if (Watched* const watched = find(WatchId(event.data.u64))) {
            watched->on_events(event.events);
        }
    }
}

void EpollLoop::serve_going_on(const std::vector<WatchId>& batch) {
    for (const WatchId id : batch) {
        if (Watched* const watched = find(id)) {
            watched->on_go_on();
        }
    }
}

void EpollLoop::run_posted() {
    // The lists are local while they run, because a task may throw or run a turn itself.
    std::vector<Task> here = std::exchange(x_spare_here, {});
    std::vector<Task> elsewhere = std::exchange(x_spare_elsewhere, {});
    here.swap(x_posted_here);
    {
        const std::lock_guard lock(x_mutex);
        elsewhere.swap(x_posted_elsewhere);
    }
    run_and_clear(here);
    run_and_clear(elsewhere);
    x_spare_here = std::move(here);
    x_spare_elsewhere = std::move(elsewhere);
}

void EpollLoop::run_timers() {
    // A timer made by a timer for a time already past waits for the next turn.
    std::size_t left = x_timers.size();
    while (left-- > 0) {
        Task task = x_timers.take_due(x_now);
        if (task == nullptr) {
            return;
        }
        task();
    }
}

void EpollLoop::end_turn() {
    while (!x_turn_end.empty() || !x_flushing.empty()) {
        x_tasks_now.swap(x_turn_end);
        run_and_clear(x_tasks_now);
        // Flushes come when no task of this round can add to them, so that each stream needs one system call.
        if (!x_turn_end.empty()) {
            continue;
        }
        x_flushing_now.swap(x_flushing);
        for (const WatchId id : x_flushing_now) {
            if (Watched* const watched = find(id)) {
                watched->on_flush();
            }
        }
        x_flushing_now.clear();
    }
}

void EpollLoop::serve_backlogs() {
    if (x_backlogs.empty()) {
        return;
    }
    const bool is_busy = Instant{read_clock(CLOCK_MONOTONIC)} - x_now >= kBusyTurn;
    for (const WatchId id : std::exchange(x_backlogs, {})) {
        if (Watched* const watched = find(id)) {
            watched->on_flush_backlog(is_busy);
        }
    }
    end_turn();
}

void EpollLoop::run_turn(Duration wait_max) {
    x_thread.store(std::this_thread::get_id(), std::memory_order_relaxed);
    const LoopMonitor::Scope scope(&monitor());
    const int wait = wait_millis(wait_max);
    // Taken before the events: what they put off is for the next turn, behind what is flushed at the end of this one.
    const std::vector<WatchId> going_on = std::exchange(x_going_on, {});
    serve_events(wait);
    serve_going_on(going_on);
    run_posted();
    run_timers();
    end_turn();
    serve_backlogs();
    trim_buffer_pool(x_now);
    const Instant end{read_clock(CLOCK_MONOTONIC)};
    monitor().note_turn(end, end - x_now);
}

int EpollLoop::run() {
    while (!x_exit_code.has_value()) {
        run_turn(kForever);
    }
    return *x_exit_code;
}

}  // namespace millrace::runtime
