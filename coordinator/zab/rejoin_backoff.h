// Decides how long a learner waits before it connects to its leader. It has no clock and no I/O.
//
// While a quorum follows a leader, an election takes only one exchange of messages. A learner that
// the leader refuses would therefore return hundreds of times a second, and fill the logs of both.
#pragma once

#include <algorithm>
#include <optional>

#include "coordinator/zab/server_line.h"
#include "lib/base/backoff.h"

namespace millrace::coordinator::zab {

class RejoinBackoff {
 public:
    // The delay is at most half a tick, so that a new leader does not give up on its quorum.
    explicit RejoinBackoff(Duration tick) : x_delays(1ms, std::min<Duration>(tick / 2, 1s)) {}

    // Counts an attempt to join this leader, and returns its delay. The first one has none.
    Duration attempt(ServerId leader) {
        if (x_leader == leader) {
            return x_delays.failed();
        }
        x_leader = leader;
        x_delays.reset();
        return 0ms;
    }
    // The server has become a part of a working ensemble.
    void reset() { x_leader.reset(); }

 private:
    Backoff x_delays;
    std::optional<ServerId> x_leader;  // of the last attempt, unless that has succeeded
};

}  // namespace millrace::coordinator::zab
