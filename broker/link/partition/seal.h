// What the leader of a mirror partition appends at a cut-over. Pure.
#pragma once

#include <vector>

#include "broker/link/partition/mirror_record.h"
#include "broker/log/format/leader_epochs.h"
#include "broker/log/format/producer_state.h"

namespace millrace::broker::mirror {

// Where the copy ends, and its transactions that are still open. Batches from `epoch_floor` on are
// this cluster's own.
CutOver end_of_copy(const log::LeaderEpochs& epochs, std::int64_t log_end,
                    const log::ProducerState& producers, std::int32_t epoch_floor);

// The markers that abort those transactions. During the upgrade to 0.6 the floor is not the epoch of
// a cut-over, and a closing record then removes the copied producers, if there are any.
std::vector<Bytes> sealing_batches(const CutOver& copy, std::int64_t log_end,
                                   std::int32_t epoch_floor, const log::ProducerState& producers,
                                   std::int64_t now_millis);

}  // namespace millrace::broker::mirror
