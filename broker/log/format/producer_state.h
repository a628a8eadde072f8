// What a log knows about the producers that write to it: the last batches of each for the idempotence checks (KIP-98), open
// transactions, and aborted ones. Pure: it takes batch headers and answers; nothing here touches a file.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/format/batch_header.h"
#include "lib/base/bytes.h"
#include "lib/base/result.h"
#include "lib/kafka/cut_over_epochs.h"
#include "lib/kafka/error_code.h"

namespace millrace::broker::log {

struct ProducerBatch {
    std::int32_t last_sequence = -1;
    std::int64_t last_offset = -1;
    std::int32_t offset_delta = 0;  // last offset minus first offset
    std::int64_t timestamp = -1;

    std::int64_t first_offset() const { return last_offset - offset_delta; }
    std::int32_t first_sequence() const;
    bool operator==(const ProducerBatch&) const = default;
};

struct ProducerEntry {
    static constexpr std::size_t kBatchesMax = 5;  // as many as a producer may have in flight

    std::int64_t producer_id = -1;
    std::int16_t epoch = -1;
    std::vector<ProducerBatch> batches;  // oldest first, at most kBatchesMax
    std::int32_t coordinator_epoch = -1;
    std::int64_t last_timestamp = -1;
    std::optional<std::int64_t> transaction_first_offset;

    std::int32_t last_sequence() const {
        return batches.empty() ? -1 : batches.back().last_sequence;
    }
    bool operator==(const ProducerEntry&) const = default;
};

// A transaction that a marker ended.
struct EndedTransaction {
    std::int64_t producer_id = -1;
    std::int64_t first_offset = -1;
    std::int64_t last_offset = -1;  // of the marker
    bool aborted = false;
};

// The answer for one batch before it is appended.
struct ProducerVerdict {
    kafka::ErrorCode error = kafka::ErrorCode::none;
    std::string message;
    std::optional<ProducerBatch> duplicate = std::nullopt;  // the batch is in the log already, here
};

class ProducerState {
 public:
    // Whether a batch may follow what is known; `marker` is that of a control batch. Nothing changes.
    // A marker that bumps the epoch cannot end a transaction of its own epoch (KIP-1228).
    ProducerVerdict check(const BatchHeader& batch, const std::optional<TransactionMarker>& marker,
                          bool bumps_epoch = false) const;
    // Notes a batch that is in the log, whatever check would say of it. Answers the transaction it ended, if any.
    std::optional<EndedTransaction> apply(const BatchHeader& batch,
                                          const std::optional<TransactionMarker>& marker);

    // The first offset of an open transaction, or of an ended one whose marker is not below the high watermark.
    std::optional<std::int64_t> first_unstable_offset() const;
    std::optional<std::int64_t> first_open_offset() const;
    // The last stable offset as it is once `ended` counts as complete; goes into the transaction index.
    std::int64_t stable_offset_after(const EndedTransaction& ended) const;
    void on_high_watermark(std::int64_t high_watermark);

    // Forgets producers without an open transaction that were silent for so long.
    void expire(std::int64_t now_millis, std::int64_t expiration_millis);
    // Forgets the producers without an open transaction if this is the epoch of a new cut-over.
    void begin_epoch(std::int32_t leader_epoch);
    std::int32_t cut_over() const { return x_cut_over; }
    // Ends an open transaction whose marker and records are no longer in the log.
    void forget_transaction(std::int64_t producer_id);

    // Notes that damage has hidden batches up to this offset, which may have been markers.
    void note_unread(std::int64_t offset) { x_last_unread = std::max(x_last_unread, offset); }
    void forget_unread() { x_last_unread = -1; }
    std::int64_t last_unread() const { return x_last_unread; }  // -1 when no batch was hidden

    const std::map<std::int64_t, ProducerEntry>& producers() const { return x_producers; }
    const ProducerEntry* find(std::int64_t producer_id) const;  // null if it is unknown
    // Whether a known producer has begun or ended a transaction.
    bool has_transactions() const;
    bool has_open_transaction() const { return !x_ongoing.empty(); }
    // The highest offset that it knows of; -1 when it knows none.
    std::int64_t last_offset() const;
    // Adds a producer as a snapshot holds it.
    void restore(ProducerEntry entry);
    // Notes a batch that may lie before the last one known of its producer: a snapshot holds that one only.
    void recall(const BatchHeader& batch);

    void invariants() const;

 private:
    bool follows_cut_over(const BatchHeader& batch) const;

    std::map<std::int64_t, ProducerEntry> x_producers;  // by producer id
    std::map<std::int64_t, std::int64_t> x_ongoing;     // first offset -> producer id
    // First offset -> offset of the marker, which is not below the high watermark.
    std::map<std::int64_t, std::int64_t> x_unreplicated;
    std::int64_t x_last_unread = -1;
    std::int32_t x_cut_over = 0;  // the last one
};

// The producer snapshot file (<offset>.snapshot): state of all batches below the offset in its name.
inline constexpr std::uint64_t kSnapshotBytesMax = 1U << 30;
Bytes encode_producer_snapshot(const ProducerState& state);
// Errors: malformed (wrong checksum, version or length).
Result<ProducerState> decode_producer_snapshot(BytesView bytes);

}  // namespace millrace::broker::log
