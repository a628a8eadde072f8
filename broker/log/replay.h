// Builds the producer state and the leader epochs of a log from its batches. Damage is logged, noted
// in the producer state and passed over. rebuild_producers, recall_batches and marker_of of
// log_state.h are here too.
#pragma once

#include "broker/log/log_state.h"

namespace millrace::broker::log {

// Errors: io_error and busy, which say nothing about the file; all others mean that it is unusable.
Result<ProducerState> read_producer_snapshot(runtime::FileSystem& files,
                                             const std::string& directory, std::int64_t offset);
// Applies the batch that the cursor returned last. Returns the transaction that it aborts, if any.
Result<std::optional<AbortedEntry>> replay_batch(ProducerState& producers, BatchCursor& cursor,
                                                 const BatchHeader& header);
// The same for a batch that is known to be intact.
std::optional<AbortedEntry> apply_batch(ProducerState& producers, const BatchHeader& header,
                                        const std::optional<TransactionMarker>& marker);
// Applies the batches of [from, end_offset) to the producer state of the log.
Status replay_producers(LogState& state, std::int64_t from, std::int64_t end_offset);
// Whether the newest snapshot that can be read knows of transactions. It becomes the producer
// state.
Result<bool> has_transactions_in_snapshot(LogState& state);
// Reads the header of every batch of the log.
Status rebuild_epochs(LogState& state);

}  // namespace millrace::broker::log
