// Decides when a share group asks the share coordinators whether they still have its state. They lose
// it if __share_group_state is deleted or truncated, or is missing from restored coordinators.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "lib/base/time.h"
#include "lib/kafka/uuid.h"

namespace millrace::broker::group {

class StateAudit {
 public:
    static constexpr Duration kInterval = 30s;
    static constexpr Duration kRetryPause = 1s;

    // state_topic is the id of __share_group_state, and zero if there is no such topic.
    bool is_due(Instant now, const kafka::Uuid& state_topic) const {
        return now >= x_due || (!x_running && state_topic != x_state_topic);
    }
    // An audit that has not ended after the interval is superseded by the next one.
    void begin(std::uint64_t id, Instant now, const kafka::Uuid& state_topic) {
        x_running = id;
        x_due = now + kInterval;
        x_state_topic = state_topic;
    }
    // Returns whether the findings of this audit still hold.
    bool end(std::uint64_t id) {
        const bool is_current = x_running == id;
        x_running = is_current ? std::nullopt : x_running;
        return is_current;
    }
    // The state is about to change, so what a running audit finds does not count.
    void cancel() { x_running.reset(); }
    // Brings the next audit forward, unless one is running.
    void request(Instant at) { x_due = x_running ? x_due : std::min(x_due, at); }

 private:
    Instant x_due{};
    std::optional<std::uint64_t> x_running;
    kafka::Uuid x_state_topic;
};

}  // namespace millrace::broker::group
