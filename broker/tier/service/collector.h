// Removes the objects that one leader no longer needs. It runs beside the passes of its partition,
// so a store that refuses or delays deletions holds up no upload.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "broker/tier/format/layout.h"
#include "lib/jobs/signal.h"

namespace millrace::broker::tier {

class Collector {
 public:
    static constexpr std::size_t kNamesMax = 10'000;

    using Names = std::vector<bucket::ObjectName>;
    // It is repeated after an error. A conflict means that deletions are held, and is no problem.
    using Remove = std::function<jobs::Job<>(Names)>;
    // Says whether names were left out, which a listing has to find.
    using Emptied = std::function<void(bool has_left_out)>;

    Collector(runtime::Loop& loop, Duration pause_max, Remove remove, Emptied on_emptied)
        : x_loop(loop),
          x_pause_max(pause_max),
          x_remove(std::move(remove)),
          x_on_emptied(std::move(on_emptied)) {}

    // A name that waits already keeps its time. has_more: the caller has left names out.
    void add(const Names& names, Duration delay, bool has_more = false);
    // Keeps all objects whose removal has not begun.
    void withdraw();
    bool is_empty() const { return x_due.empty(); }
    // Why the last removal has failed; empty if it has not.
    const std::string& problem() const { return x_problem; }

 private:
    jobs::Job<> run();

    runtime::Loop& x_loop;
    Duration x_pause_max;
    Remove x_remove;
    Emptied x_on_emptied;
    std::map<bucket::ObjectName, Instant> x_due;
    bool x_has_left_out = false;
    std::string x_problem;
    jobs::Signal x_added{x_loop};
    jobs::Jobs x_job;
};

}  // namespace millrace::broker::tier
