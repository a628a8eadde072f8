#include "coordinator/zab/proposal_pacer.h"

#include <algorithm>

namespace millrace::coordinator::zab {

void ProposalPacer::sent(std::int64_t zxid, std::size_t uncommitted, Instant now) {
    x_batch.reset();
    if (uncommitted >= x_busy_txns) {
        x_batch = Batch{.last_zxid = zxid, .sent = now};
    }
}

void ProposalPacer::synced(std::int64_t zxid, Instant now) {
    if (x_batch && zxid >= x_batch->last_zxid) {
        x_batch->wait = std::min(x_batch->wait, (now - x_batch->sent) * kWaitSyncsMax);
    }
}

std::optional<Instant> ProposalPacer::waits_until(Instant now) const {
    if (!x_batch || now >= x_batch->sent + x_batch->wait) {
        return std::nullopt;
    }
    return x_batch->sent + x_batch->wait;
}

}  // namespace millrace::coordinator::zab
