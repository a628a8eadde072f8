// Summarizes, limits, logs and keeps the events of one broker.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "broker/events/rate_limit.h"
#include "broker/events/recent_events.h"
#include "lib/runtime/life.h"
#include "lib/runtime/loop.h"

namespace millrace::broker::events {

class Recorder {
 public:
    // Events are logged at the end of the turn. A change that has the text of a recent one waits up
    // to this long for more of them, and so does any event that repeats for the same group.
    static constexpr Duration kSummaryInterval = 1s;

    explicit Recorder(runtime::Loop& loop) : x_loop(loop), x_started(loop.wall_now()) {}
    // Logs what is still waiting.
    ~Recorder();
    Recorder(const Recorder&) = delete;
    Recorder& operator=(const Recorder&) = delete;

    Sink sink() { return Sink(*this); }
    const RecentEvents& recent() const { return x_recent; }
    WallTime started() const { return x_started; }

 private:
    friend class Sink;

    // What one component has not logged yet. The events of a subject stay in their order.
    struct Queue {
        std::vector<Summary> summaries;
        std::map<std::string, std::size_t> last_with_text;  // Both hold indexes of summaries.
        std::map<Subject, std::size_t> last_with_subject;
        std::size_t bytes = 0;
        bool is_due = false;
    };

    void record(Summary event);
    void keep_logged(Summary event);
    void publish(std::vector<Summary> summaries);
    void flush(Queue& queue);
    void flush_all(bool ends_period);
    void tick();

    runtime::Loop& x_loop;
    WallTime x_started;
    std::map<std::string_view, Queue> x_queues;                      // by component
    std::map<std::pair<std::string, Subject>, Instant> x_last_seen;  // of events that may wait
    RateLimit x_limit;
    Instant x_period_end;
    RecentEvents x_recent;
    runtime::TimerId x_timer = runtime::TimerId::none;
    runtime::Life x_life;
};

}  // namespace millrace::broker::events
