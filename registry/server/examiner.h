// Parses and compares schemas on worker threads.
#pragma once

#include "lib/jobs/signal.h"
#include "lib/runtime/worker_threads.h"
#include "registry/api/examination.h"

namespace millrace::registry {

inline constexpr unsigned kParsingThreads = 2;
inline constexpr std::size_t kExaminationsMax = 256;

class Examiner {
 public:
    Examiner(runtime::Loop& loop, const Formats& formats, bool has_threads)
        : x_loop(loop), x_formats(formats), x_has_threads(has_threads), x_ended(loop) {}

    // Work that has no thread by its deadline is never begun, and work that is under way then ends
    // after its current comparison. Errors: busy, timed_out.
    jobs::Job<Findings> examine(Examination work, Instant deadline);

 private:
    runtime::Loop& x_loop;
    Formats x_formats;
    bool x_has_threads;
    std::size_t x_waiting = 0;
    unsigned x_running = 0;
    jobs::Signal x_ended;
    runtime::WorkerThreads x_workers{kParsingThreads, kParsingThreads};
};

}  // namespace millrace::registry
