// Decides when a busy leader sends its next batch of proposals. It has no clock and no I/O.
//
// A batch costs each member a sync, and several messages and thread wake-ups, whatever its size.
// So while a large batch is under way, new proposals collect until the next commit, and leave in
// one message with it. The wait is limited by the time that the leader's own sync takes, so a
// distant quorum still has several batches under way.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "lib/base/time.h"

namespace millrace::coordinator::zab {

class ProposalPacer {
 public:
    // Both count from the moment at which the previous batch was sent.
    static constexpr Duration kWaitMax = 4ms;
    static constexpr int kWaitSyncsMax = 4;

    // Proposals never wait while fewer than busy_txns transactions are under way.
    explicit ProposalPacer(std::size_t busy_txns) : x_busy_txns(busy_txns) {}

    // Everything up to zxid has gone to the followers and to the leader's own log.
    void sent(std::int64_t zxid, std::size_t uncommitted, Instant now);
    // The leader's own log is durable up to zxid.
    void synced(std::int64_t zxid, Instant now);
    void committed() { x_batch.reset(); }

    // The time until which new proposals wait, or nullopt if they may be sent now.
    std::optional<Instant> waits_until(Instant now) const;

 private:
    struct Batch {
        std::int64_t last_zxid = 0;
        Instant sent;
        Duration wait = kWaitMax;
    };

    std::size_t x_busy_txns;
    std::optional<Batch> x_batch;  // that new proposals wait for
};

}  // namespace millrace::coordinator::zab
