#include "broker/log/epoch_check.h"

namespace millrace::broker::log {

namespace {

// An epoch that is further above the newest one is not taken for a remainder of a fall.
constexpr std::int64_t kEpochFallMax = 255;

}  // namespace

bool contradicts_epochs(const LeaderEpochs& epochs, const BatchHeader& batch) {
    if (batch.leader_epoch < 0) {
        return batch.leader_epoch != -1;
    }
    const std::int32_t expected = epochs.epoch_at(batch.base_offset);
    return expected >= 0 && expected != batch.leader_epoch;
}

bool has_damaged_epoch(const LeaderEpochs& epochs, const BatchHeader& batch,
                       const BatchNeighbors& neighbors, bool is_strict) {
    if (!contradicts_epochs(epochs, batch)) {
        return false;
    }
    const std::int32_t epoch = batch.leader_epoch;
    if (epoch < 0) {
        return true;
    }
    // A disk does not change two batches in the same way.
    for (const auto& neighbor : {neighbors.before, neighbors.after}) {
        if (neighbor && neighbor->leader_epoch == epoch && contradicts_epochs(epochs, *neighbor)) {
            return false;
        }
    }
    // The forgotten epochs lie directly before the one to which the log fell, and are not lower.
    const auto next = epochs.start_after(batch.base_offset);
    const bool returns =
        neighbors.after && neighbors.after->leader_epoch == epochs.epoch_at(batch.base_offset);
    if (!next || epoch < next->epoch || returns) {
        return true;
    }
    return std::int64_t{epoch} - epochs.latest() > (is_strict ? 0 : kEpochFallMax);
}

bool is_epoch_outlier(const BatchHeader& batch, const BatchNeighbors& neighbors) {
    if (batch.leader_epoch < 0) {
        return batch.leader_epoch != -1;
    }
    if (!neighbors.before || !neighbors.after) {
        return false;
    }
    const std::int32_t before = neighbors.before->leader_epoch;
    const std::int32_t after = neighbors.after->leader_epoch;
    return before >= 0 && before <= after &&
           (batch.leader_epoch < before || batch.leader_epoch > after);
}

}  // namespace millrace::broker::log
