#include "broker/log/files/read_queue.h"

#include <algorithm>
#include <vector>

namespace millrace::broker::log {

namespace {

// When many reads wait, a thread takes several at once, which saves wake-ups.
constexpr std::size_t kReadGroupMax = 32;
// Producers count as active for this long after they last waited for the disk.
constexpr Duration kProducerPause = 1s;

}  // namespace

void ReadQueue::add(std::shared_ptr<QueuedRead> read, Kind kind) {
    x_lines.at(std::to_underlying(kind)).waiting.push_back(std::move(read));
    start_soon();
}

void ReadQueue::note_durable_write() {
    x_producers_active_until = x_loop.now() + kProducerPause;
}

// One large read is several requests to the disk, and a sync waits behind all that are queued.
std::size_t ReadQueue::threads_for(const Line& asked) const {
    return &asked == &line(Kind::large) && are_producers_active() ? 1 : kThreads;
}

void ReadQueue::start_soon() {
    if (std::exchange(x_is_start_scheduled, true)) {
        return;
    }
    x_loop.at_turn_end(while_alive([this] {
        x_is_start_scheduled = false;
        for (Line& line : x_lines) {
            while (!line.waiting.empty() && line.busy_threads < threads_for(line)) {
                start_group(line);
            }
        }
    }));
}

void ReadQueue::start_group(Line& line) {
    // The results of a group arrive together, so large reads are not grouped.
    const std::size_t count_max = &line == &this->line(Kind::large) ? 1 : kReadGroupMax;
    const std::size_t count = std::clamp<std::size_t>(line.waiting.size() / kThreads, 1, count_max);
    std::vector<std::shared_ptr<QueuedRead>> group;
    std::vector<std::shared_ptr<QueuedRead>> to_run;
    while (group.size() < count) {
        group.push_back(std::move(line.waiting.front()));
        line.waiting.pop_front();
        if (group.back()->begin()) {
            to_run.push_back(group.back());
        }
    }
    ++line.busy_threads;
    x_disk.submit_to(
        x_threads,
        [to_run = std::move(to_run)] {
            for (const auto& read : to_run) {
                read->run();
            }
        },
        while_alive([this, &line, group = std::move(group)] {
            --line.busy_threads;
            start_soon();
            for (const auto& read : group) {
                read->end();
            }
        }));
}

}  // namespace millrace::broker::log
