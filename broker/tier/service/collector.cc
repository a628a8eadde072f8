#include "broker/tier/service/collector.h"

#include <algorithm>
#include <ranges>

#include "lib/base/backoff.h"

namespace millrace::broker::tier {

void Collector::add(const Names& names, Duration delay, bool has_more) {
    x_has_left_out |= has_more;
    for (const bucket::ObjectName& name : names) {
        if (x_due.size() < kNamesMax) {
            x_due.try_emplace(name, x_loop.now() + delay);
        } else {
            x_has_left_out = true;
        }
    }
    x_added.notify();
    if (!x_due.empty() && x_job.size() == 0) {
        x_job.start(run(), [this](const Status& /*ended*/) {
            x_on_emptied(std::exchange(x_has_left_out, false));
        });
    }
}

void Collector::withdraw() {
    x_job.clear();
    x_due.clear();
    x_problem.clear();
}

jobs::Job<> Collector::run() {
    constexpr Duration kFirstPause = 250ms;
    Backoff retry{kFirstPause, std::clamp<Duration>(x_pause_max, kFirstPause, 30s)};
    CO_TRY(co_await jobs::next_turn(x_loop));
    while (!x_due.empty()) {
        Names names;
        for (const auto& [name, due] : x_due) {
            if (due <= x_loop.now()) {
                names.push_back(name);
            }
        }
        if (names.empty()) {
            const Instant next = std::ranges::min(x_due | std::views::values);
            CO_TRY(co_await x_added.wait(next - x_loop.now()));
            continue;
        }
        const Status removed = co_await x_remove(names);
        const bool is_fault = !removed && removed.error().code != Errc::conflict;
        x_problem = is_fault ? removed.error().message : "";
        if (!removed) {
            CO_TRY(co_await jobs::after(x_loop, retry.failed()));
            continue;
        }
        retry.reset();
        for (const bucket::ObjectName& name : names) {
            x_due.erase(name);
        }
    }
    co_return {};
}

}  // namespace millrace::broker::tier
