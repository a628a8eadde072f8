// Builds the producer state and the leader epochs of a log from its batches. Damage is logged, noted
// in the producer state and passed over.
#pragma once

#include "broker/log/partition/producer_history.h"
#include "broker/log/segment/log_view.h"

namespace millrace::broker::log {

// A producer that got no answer sends its last five batches again, and a snapshot knows one of
// them. The others are looked for among so many offsets.
inline constexpr std::int64_t kRecentOffsets = 2'000;

// Errors: io_error and busy, which say nothing about the file; all others mean that it is unusable.
Result<ProducerState> read_producer_snapshot(runtime::FileSystem& files,
                                             const std::string& directory, std::int64_t offset);
// A state in which those transactions are open that began below the offset, and that the indexes list
// as aborted behind it. A tiered log still serves their records, and no replay finds them.
Result<ProducerState> find_aborted_below(std::int64_t offset, std::span<const TxnIndex> indexes);
// Applies the batch that the cursor returned last. Returns the transaction that it aborts, if any.
Result<std::optional<AbortedEntry>> replay_batch(ProducerState& producers, BatchCursor& cursor,
                                                 const BatchHeader& header);
// The same for a batch that is known to be intact.
std::optional<AbortedEntry> apply_batch(ProducerState& producers, const BatchHeader& header,
                                        const std::optional<TransactionMarker>& marker);

// Reads the headers of the batches among the kRecentOffsets before end_offset.
Result<std::vector<BatchHeader>> read_recent_headers(LogView& view, std::int64_t end_offset);
// Reads the header of every batch of [from, end_offset).
Result<LeaderEpochs> read_epochs(LogView& view, std::int64_t from, std::int64_t end_offset);

// A producer state that is being built. All calls block.
class ProducerReplay {
 public:
    // A loading log removes the files of damaged snapshots, and a read thread only passes over them.
    ProducerReplay(LogView& view, Snapshots snapshots, bool removes_damaged)
        : x_view(view), x_snapshots(std::move(snapshots)), x_removes_damaged(removes_damaged) {}

    const ProducerState& state() const { return x_state; }
    const Snapshots& snapshots() const { return x_snapshots; }  // without those found damaged
    ProducerState take_state() { return std::exchange(x_state, {}); }

    // Begins again at the newest snapshot at or below the offset, and returns where that is.
    Result<std::int64_t> load_snapshot(std::int64_t offset);
    // Returns a snapshot for the first segment if that is lost and aborted or open transactions
    // began in the bucket. It must be stored before the indexes or later snapshots forget them.
    Result<std::optional<Bytes>> remake_first_snapshot();
    // Sets the state to that at an offset: the newest snapshot, and the batches behind it.
    Status rebuild(std::int64_t end_offset);
    // The same, and adds the batches before the last one of each producer if they are recent.
    Status rebuild_with_recent(std::int64_t end_offset);
    // Applies the batches of [from, end_offset), and can collect the transactions that they abort.
    Status replay(std::int64_t from, std::int64_t end_offset,
                  std::vector<AbortedEntry>* aborts = nullptr);
    Result<std::optional<AbortedEntry>> apply(BatchCursor& cursor, const BatchHeader& header) {
        return replay_batch(x_state, cursor, header);
    }
    void note_unread(std::int64_t offset) { x_state.note_unread(offset); }
    // Forgets the transactions that have ended below the offset.
    void note_replicated(std::int64_t offset) { x_state.on_high_watermark(offset); }

 private:
    LogView& x_view;
    Snapshots x_snapshots;
    bool x_removes_damaged;
    ProducerState x_state;
};

}  // namespace millrace::broker::log
