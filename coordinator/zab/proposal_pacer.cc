#include "coordinator/zab/proposal_pacer.h"

#include <algorithm>

namespace millrace::coordinator::zab {
namespace {

// After the leader's own sync, the quorum is awaited for three times as long, up to this limit.
constexpr Duration kWaitAfterSyncMax = 3ms;
constexpr std::size_t kSkipsStep = 4;
constexpr std::size_t kSkipsMax = 128;

}  // namespace

std::optional<Instant> ProposalPacer::waits_until(Instant now) const {
    if (x_awaits == Awaits::nothing || now >= x_until || x_waiting >= x_enough) {
        return std::nullopt;
    }
    return x_until;
}

void ProposalPacer::sent(std::int64_t zxid, Instant now) {
    if (x_awaits == Awaits::clients && x_waiting < x_enough) {
        x_skips = x_next_skips;
        x_next_skips = std::min((2 * x_next_skips) + kSkipsStep, kSkipsMax);
    } else if (x_awaits == Awaits::clients && x_next_skips > 0) {
        --x_next_skips;
    }
    x_awaits = x_waiting >= x_busy_txns ? Awaits::commit : Awaits::nothing;
    x_until = now + kCommitWaitMax;
    x_enough = kFullBatchTxns;
    x_batch_zxid = zxid;
    x_batch_txns = x_waiting;
    x_batch_sent = now;
    x_waiting = 0;
}

void ProposalPacer::synced(std::int64_t zxid, Instant now) {
    if (x_awaits == Awaits::commit && zxid >= x_batch_zxid) {
        x_until = std::min(x_until, now + std::min((now - x_batch_sent) * 3, kWaitAfterSyncMax));
    }
}

void ProposalPacer::committed(std::int64_t zxid, Instant now) {
    if (x_awaits != Awaits::commit || zxid < x_batch_zxid) {
        return;
    }
    if (x_skips > 0) {
        --x_skips;
        x_awaits = Awaits::nothing;
        return;
    }
    x_awaits = Awaits::clients;
    x_until = now + kClientWaitMax;
    // The slowest eighth is not awaited.
    x_enough = std::min(x_waiting + x_batch_txns - (x_batch_txns / 8), kFullBatchTxns);
}

}  // namespace millrace::coordinator::zab
