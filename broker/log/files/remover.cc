#include "broker/log/files/remover.h"

#include <algorithm>

#include "lib/base/log.h"
#include "lib/runtime/large_files.h"

namespace millrace::broker::log {

namespace {

constexpr int kPausePerStep = 3;  // times the duration of the step
constexpr Duration kStepPauseMax = 200ms;
constexpr Duration kRemovalRetry = 1s;

}  // namespace

// While a step runs, only the pool touches it.
struct Remover::Removal {
    std::vector<std::string> paths;
    bool is_tree = false;
    Instant asked_at;
    std::size_t done = 0;                           // of the paths
    std::unique_ptr<runtime::File> file = nullptr;  // it has no name any more
    bool has_freed_much = false;                    // in the last step
    Status status = {};

    void step(runtime::FileSystem& files) {
        auto* const large = dynamic_cast<runtime::LargeFiles*>(&files);
        has_freed_much = false;
        for (; done < paths.size(); ++done) {
            if (file == nullptr && large != nullptr) {
                file = large->take_large_file(paths[done], kStepBytes / 2);
            }
            if (file != nullptr) {
                shorten_file();
                return;
            }
            status = is_tree ? files.remove_tree(paths[done]) : files.remove(paths[done]);
            if (lacks_descriptor()) {
                return;
            }
        }
    }

    void shorten_file() {
        has_freed_much = true;
        const std::uint64_t size = file->size().value_or(0);
        if (size <= kStepBytes || !file->truncate((size - 1) / kStepBytes * kStepBytes)) {
            file = nullptr;
        }
    }

    bool lacks_descriptor() const {
        return is_tree && !status && status.error().code == Errc::busy;
    }
};

void Remover::after_delay(Duration delay, runtime::Task task) {
    x_delayed.emplace(++x_delays, std::move(task));
    end_delay_after(x_is_urgent ? Duration{} : delay, x_delays);
}

void Remover::set_urgent(bool is_urgent) {
    if (!std::exchange(x_is_urgent, is_urgent) && is_urgent) {
        for (const auto& [number, task] : x_delayed) {
            end_delay_after({}, number);
        }
    }
}

void Remover::end_delay_after(Duration delay, std::uint64_t number) {
    x_loop.run_after(delay, while_alive([this, number] {
                         if (x_delayed.contains(number)) {
                             x_delayed.extract(number).mapped()();
                         }
                     }));
}

void Remover::add(std::vector<std::string> paths, bool is_tree) {
    x_removals.push_back(std::make_shared<Removal>(std::move(paths), is_tree, x_loop.now()));
    if (x_removals.size() == 1) {
        start_step();
    }
}

void Remover::start_step() {
    if (x_is_stopped) {
        return;
    }
    x_disk.submit(
        x_lane, [removal = x_removals.front(), &files = x_files] { removal->step(files); },
        while_alive([this, begun = x_loop.now()] { end_step(x_loop.now() - begun); }));
}

void Remover::end_step(Duration took) {
    const Removal& removal = *x_removals.front();
    Duration pause{};
    if (removal.done == removal.paths.size()) {
        if (removal.is_tree && !removal.status) {
            log_warning("log", "cannot remove {}: {}", removal.paths.front(),
                        removal.status.error().to_string());
        }
        x_removals.pop_front();
    } else if (!removal.has_freed_much) {
        // The others may need no descriptor.
        x_loop.run_after(kRemovalRetry,
                         while_alive([this, path = removal.paths.front()] { remove_tree(path); }));
        x_removals.pop_front();
    } else if (!x_is_urgent && x_reads.are_producers_active() &&
               x_loop.now() - removal.asked_at < kPatience) {
        pause = std::min(took * kPausePerStep, kStepPauseMax);
    }
    if (pause > Duration{}) {
        x_loop.run_after(pause, while_alive([this] { start_step(); }));
    } else if (!x_removals.empty()) {
        start_step();
    }
}

}  // namespace millrace::broker::log
