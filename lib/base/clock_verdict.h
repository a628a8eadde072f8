// Whether the wall clock of a process may decide that something has expired. It is compared with
// the clocks of other servers, and with its own past by the monotonic clock.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lib/base/time.h"

namespace millrace {

class ClockVerdict {
 public:
    enum class Witness : std::uint8_t { coordinators, store };
    // Times in milliseconds that no monotonic clock has seen pass, in a jump or a stop; oldest first.
    using Gaps = std::vector<std::pair<std::int64_t, std::int64_t>>;

    // Nothing expires until the coordinators have been heard.
    void await_coordinators() { x_awaits_coordinators = true; }
    // The clock of a witness shows this time now.
    void hear(Witness witness, WallTime time, Instant now);
    // The last time on which the clocks agreed before this process started.
    void recall(WallTime agreed, Instant now, Gaps gaps = {});
    const Gaps& gaps() const { return x_gaps; }
    // Must be called regularly. A jump is measured from the last call at which the clocks agreed.
    void review(WallTime own, Instant now);

    // Why the clock is in doubt; empty if it is not.
    std::string doubt(WallTime own, Instant now) const;
    // The time by which things expire; nothing while expiry is held. After an hour of doubt it is
    // the earliest time of all clocks, so that a lasting difference does not fill the disks.
    // With a lifetime, it is earlier by the gaps within that lifetime, so nothing ages in them.
    std::optional<WallTime> expiry_time(WallTime own, Instant now,
                                        std::int64_t lifetime_ms = 0) const;
    // The own time, or after a jump back that is not accepted yet, the time without that jump.
    WallTime stamp_time(WallTime own, Instant now) const;

 private:
    struct Reading {
        WallTime time;
        Instant at;
        Duration tolerance{};

        WallTime time_at(Instant now) const { return {time.millis + to_millis(now - at)}; }
        bool contradicts(WallTime own, Instant now) const;
    };

    std::map<Witness, Reading> x_witnesses;
    std::optional<Reading> x_agreed;   // the own clock when it was last beyond doubt
    std::optional<Reading> x_doubted;  // the own clock when the doubt began, or at its last jump
    Gaps x_gaps;
    bool x_awaits_coordinators = false;
};

}  // namespace millrace
