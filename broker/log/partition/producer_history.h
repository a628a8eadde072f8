// What a log knows about its producers: their state at its end, and the snapshots of earlier states.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "broker/log/format/producer_state.h"
#include "broker/log/segment/txn_index.h"
#include "lib/base/result.h"

namespace millrace::broker::log {

class LogParts;

using Snapshots = std::set<std::int64_t>;  // the offsets of the .snapshot files

// The batches that change the state of producers, which a log appends while a repair rebuilds it.
class AppendTrail {
 public:
    using Batches = std::vector<std::pair<BatchHeader, std::optional<TransactionMarker>>>;
    static constexpr std::size_t kBatchesMax = 64 << 10;

    void note(const BatchHeader& header, const std::optional<TransactionMarker>& marker) {
        if ((header.has_producer() || header.resets_producers()) && !is_full()) {
            x_batches.emplace_back(header, marker);
        }
    }
    bool is_full() const { return x_batches.size() == kBatchesMax; }
    const Batches& batches() const { return x_batches; }

 private:
    Batches x_batches;
};

class ProducerHistory {
 public:
    explicit ProducerHistory(LogParts& log) : x_log(log) {}

    const ProducerState& state() const { return x_state; }
    const Snapshots& snapshots() const { return x_snapshots; }
    std::int64_t last_stable_offset() const;
    // The state has transactions and was built across damage. Until the repair, the last stable
    // offset and the aborted transactions may be wrong.
    bool is_in_doubt() const;
    // Whether the segment with this offset, or a later one, is known to be damaged.
    bool has_damage_from(std::int64_t offset) const;

    // Notes an appended batch. Returns the transaction that it aborts, if any.
    std::optional<AbortedEntry> apply(const BatchHeader& header,
                                      const std::optional<TransactionMarker>& marker);
    // The later appends are also noted in the result, for as long as it lives.
    std::shared_ptr<const AppendTrail> start_trail();
    void replace(ProducerState state);
    void copy_from(const ProducerHistory& other);
    void begin_epoch(std::int32_t leader_epoch) { x_state.begin_epoch(leader_epoch); }
    void note_high_watermark();
    void expire(std::int64_t expiration_ms);
    // Damage has hidden batches up to this offset, or no longer hides any.
    void note_unread(std::int64_t offset) { x_state.note_unread(offset); }
    void forget_unread() { x_state.forget_unread(); }
    // To be called when the log start has risen, or the state is new. Forgets damage below the
    // start, and the open transactions that have no readable batch and whose markers it may hide.
    void forget_deleted_damage();

    // Below this offset the state knows only the last batch of each producer.
    void set_unloaded_end(std::int64_t offset) { x_unloaded_end = offset; }
    // Whether a batch that is out of sequence may repeat or follow one that is not loaded. A thread
    // or a repair then loads those, and the producer must send its batch again.
    bool is_reloading(const BatchHeader& batch);

    // These are the snapshots that a start has found to be usable.
    void set_snapshots(Snapshots snapshots);
    // Writes nothing while the log is in doubt, so that the next start meets the damage again.
    Status save_snapshot(std::int64_t offset);
    // Queues a durable write of a snapshot that was built elsewhere.
    Status store_snapshot(std::int64_t offset, BytesView bytes);
    Status remove_snapshots(const std::function<bool(std::int64_t)>& is_removed);

 private:
    LogParts& x_log;
    ProducerState x_state;
    Snapshots x_snapshots;
    std::weak_ptr<AppendTrail> x_trail;
    std::optional<std::int64_t> x_unloaded_end;
    bool x_is_reloading = false;
};

}  // namespace millrace::broker::log
