// Keeps the verdict on this broker's clock current, and reports its changes. The time of the
// coordinators is that of a write to a znode, which also keeps the last time that was beyond doubt.
#pragma once

#include "broker/cluster/znodes.h"
#include "broker/events/event.h"
#include "lib/runtime/life.h"

namespace millrace::broker::server {

class ClockWatch {
 public:
    // Holds expiry until the first comparison.
    ClockWatch(runtime::Loop& loop, Znodes znodes, events::Sink events);

    // The Znodes have got a session.
    void attach(std::int32_t broker_id);

 private:
    void tick();
    void begin_comparison();
    jobs::Job<> compare();
    jobs::Job<> write(const Znodes::Node& node);
    void review();

    runtime::Loop& x_loop;
    Znodes x_znodes;
    events::Sink x_events;
    std::int32_t x_broker_id = -1;
    std::optional<Instant> x_compared_at;  // also in vain
    bool x_has_stored_time = false;        // the last comparison has ended without doubt
    bool x_is_doubted = false;             // as the last event has said
    // How far the wall clock was ahead of the monotonic one when it was last beyond doubt.
    std::optional<std::int64_t> x_trusted_lead_ms;
    jobs::Jobs x_comparison;
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
