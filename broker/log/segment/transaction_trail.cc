#include "broker/log/segment/transaction_trail.h"

#include <algorithm>

namespace millrace::broker::log {

TransactionTrail::TransactionTrail(std::vector<AbortedEntry> aborted, std::int64_t from)
    : x_aborted(std::move(aborted)) {
    std::erase_if(x_aborted, [&](const AbortedEntry& entry) { return entry.last_offset < from; });
    std::ranges::sort(x_aborted, {}, &AbortedEntry::first_offset);
}

// An entry ends at its last offset even if no marker is there, or it would claim the producer's
// later transactions.
void TransactionTrail::advance_to(const BatchHeader& batch) {
    const auto is_over = [&](const AbortedEntry& entry) {
        return entry.last_offset < batch.base_offset;
    };
    for (; x_next < x_aborted.size() && x_aborted[x_next].first_offset <= batch.last_offset();
         ++x_next) {
        const AbortedEntry& entry = x_aborted[x_next];
        Aborted& open =
            x_open_aborted.try_emplace(entry.producer_id, Aborted{.entry = entry}).first->second;
        if (is_over(open.entry)) {
            open = {.entry = entry};
        }
    }
    const auto open = x_open_aborted.find(batch.producer_id);
    if (open != x_open_aborted.end() && is_over(open->second.entry)) {
        x_open_aborted.erase(open);
    }
}

bool TransactionTrail::passes_aborted(const BatchHeader& batch) {
    advance_to(batch);
    if (!batch.transactional()) {
        return false;
    }
    const auto found = x_open_aborted.find(batch.producer_id);
    if (found == x_open_aborted.end()) {
        x_open_committed.insert(batch.producer_id);
        return false;
    }
    found->second.has_records = true;
    return true;
}

TransactionTrail::Marker TransactionTrail::passes_marker(
    const BatchHeader& batch, const std::optional<TransactionMarker>& marker) {
    advance_to(batch);
    if (!marker) {
        return {.is_spent = batch.record_count == 0, .aborted = {}};
    }
    if (marker->commit) {
        return {.is_spent = x_open_committed.erase(batch.producer_id) == 0, .aborted = {}};
    }
    const auto ended = x_open_aborted.extract(batch.producer_id);
    if (!ended || !ended.mapped().has_records) {
        return {.is_spent = true, .aborted = {}};
    }
    return {.is_spent = false, .aborted = ended.mapped().entry};
}

}  // namespace millrace::broker::log
