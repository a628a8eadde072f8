#include "broker/log/format/epoch_check.h"

#include <algorithm>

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
    const std::int32_t expected = epochs.epoch_at(batch.base_offset);
    const bool is_in_order = neighbors.before && neighbors.before->leader_epoch <= epoch;
    // Had the epoch fallen to the expected one, the log would have that start behind this batch.
    if (epoch > expected && neighbors.after && neighbors.after->leader_epoch == expected) {
        return true;
    }
    if (epoch < expected) {
        return !is_in_order;
    }
    if (is_strict && epoch > epochs.latest()) {
        return true;
    }
    // What is left may be a forgotten epoch, unless it is far above all that are known.
    std::int64_t highest = epochs.latest();
    for (const auto& neighbor : {neighbors.before, neighbors.after}) {
        highest = std::max<std::int64_t>(highest, neighbor ? neighbor->leader_epoch : -1);
    }
    return epoch - highest > kEpochFallMax;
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
