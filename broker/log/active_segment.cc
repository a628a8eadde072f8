#include "broker/log/active_segment.h"

namespace millrace::broker::log {

namespace {

struct EndLoad {
    Segment copy;
    Status status;
};

// After any other error the next append begins a new segment, and a reader rebuilds the indexes.
void take_loaded_end(LogState& state, const EndLoad& load) {
    if (!load.status && load.status.error().code == Errc::io_error) {
        (void)fail_log(state, load.status.error());
    }
    state.active().take_end(load.status ? &load.copy : nullptr);
}

}  // namespace

bool needs_active_end(const LogState& state) {
    const Segment& active = state.active();
    return !active.is_end_loaded() && active.base_offset() < state.log_end;
}

void load_active_end(LogState& state, runtime::Task then) {
    const bool is_running = state.end_waiters != nullptr;
    if (!is_running) {
        state.end_waiters = std::make_shared<std::vector<runtime::Task>>();
    }
    if (then) {
        state.end_waiters->push_back(std::move(then));
    }
    if (is_running) {
        return;
    }
    const auto load = std::make_shared<EndLoad>(state.active(), Status{});
    state.context.disk.submit_to(
        state.context.threads.reads, [load] { load->status = load->copy.load_end(); },
        [load, weak = state.self, waiters = state.end_waiters,
         segment = state.segments.rbegin()->second, generation = state.flushing.generation] {
            if (const auto log = weak.lock()) {
                log->end_waiters = nullptr;
                if (!log->is_closed && &log->active() == segment.get() &&
                    log->flushing.generation == generation) {
                    take_loaded_end(*log, *load);
                }
            }
            for (runtime::Task& waiter : *waiters) {
                waiter();
            }
        });
}

}  // namespace millrace::broker::log
