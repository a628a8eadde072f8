// Decides when a busy leader sends its next batch of proposals. It has no clock and no I/O.
//
// A batch costs each member a sync, several messages and thread wake-ups, whatever its size. So new
// proposals wait in two cases, both only after a large batch:
//
// - While that batch is under way. The time that the leader's own sync takes limits this wait, so a
//   distant quorum still has several batches under way.
// - For a moment after its commit, until its clients have sent their next requests. Otherwise the
//   clients form two groups that wait for each other's syncs. Where the requests do not come in
//   time, this is tried less and less often.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "lib/base/time.h"

namespace millrace::coordinator::zab {

class ProposalPacer {
 public:
    static constexpr Duration kCommitWaitMax = 10ms;
    static constexpr Duration kClientWaitMax = 2ms;
    // A batch of this many transactions waits for nothing.
    static constexpr std::size_t kFullBatchTxns = 1024;

    // A batch is large from busy_txns transactions on.
    explicit ProposalPacer(std::size_t busy_txns) : x_busy_txns(busy_txns) {}

    // One more transaction is ready to be proposed.
    void add() { ++x_waiting; }
    std::size_t waiting() const { return x_waiting; }
    // The time until which those transactions wait, or nullopt if they may be sent now.
    std::optional<Instant> waits_until(Instant now) const;
    // They have gone to the followers and to the leader's own log. The last one has this zxid.
    void sent(std::int64_t zxid, Instant now);
    // The leader's own log is durable up to zxid.
    void synced(std::int64_t zxid, Instant now);
    void committed(std::int64_t zxid, Instant now);

 private:
    enum class Awaits : std::uint8_t { nothing, commit, clients };

    std::size_t x_busy_txns;
    std::size_t x_waiting = 0;
    Awaits x_awaits = Awaits::nothing;
    Instant x_until;
    std::size_t x_enough = 0;  // so many waiting transactions end the wait

    // The last batch.
    std::int64_t x_batch_zxid = 0;
    std::size_t x_batch_txns = 0;
    Instant x_batch_sent;

    // Large batches after which clients are not awaited: now, and after the next vain wait.
    std::size_t x_skips = 0;
    std::size_t x_next_skips = 0;
};

}  // namespace millrace::coordinator::zab
