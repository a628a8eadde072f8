// Decides whether the leader epoch of a batch is damaged. No checksum covers that field, so it is
// compared with the epochs of the log and with the batches next to it. Pure.
//
// A difference alone is not damage. The file of the epochs may be the one that is wrong, and when
// the epoch of a partition has fallen, that file has forgotten all later epochs.
#pragma once

#include "broker/log/format/batch_header.h"
#include "broker/log/format/leader_epochs.h"

namespace millrace::broker::log {

// Whether the epochs of the log name another epoch for the batch.
bool contradicts_epochs(const LeaderEpochs& epochs, const BatchHeader& batch);

// With is_strict, every epoch above the newest one of the log is damage, because no follower could
// append that batch.
bool has_damaged_epoch(const LeaderEpochs& epochs, const BatchHeader& batch,
                       const BatchNeighbors& neighbors, bool is_strict);

// For batches whose epochs the log does not know yet: whether the neighbors are in order and the
// epoch of the batch does not lie between theirs.
bool is_epoch_outlier(const BatchHeader& batch, const BatchNeighbors& neighbors);

}  // namespace millrace::broker::log
