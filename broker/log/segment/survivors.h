// What a compaction keeps: of each key the last record, tombstones and markers of transactions for a time, and what continues a
// producer's sequence. Pure; stands for Kafka's Cleaner.cleanInto and RecordFilter.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "broker/log/format/key_offsets.h"
#include "broker/log/format/read.h"
#include "broker/log/segment/transaction_trail.h"
#include "lib/base/result.h"
#include "lib/kafka/record.h"

namespace millrace::broker::log {

// The batch that must stay because the next one of its producer is compared with it.
struct LastBatch {
    std::int64_t offset = -1;  // the last one of records; -1: only the marker of the epoch is known
    std::int16_t epoch = -1;
};
using LastBatches = std::map<std::int64_t, LastBatch>;  // by producer id

struct CompactionRules {
    std::int64_t keys_end = 0;  // below it the last offset of each key is known
    std::int64_t now_millis = 0;
    std::int64_t delete_retention_ms = 0;
};

class Survivors {
 public:
    // keys outlives this.
    Survivors(const KeyOffsets& keys, const CompactionRules& rules,
              std::vector<AbortedEntry> aborted)
        : x_keys(keys), x_rules(rules), x_transactions(std::move(aborted), 0) {}

    // What comes goes into a segment that ends at an offset: the batch before it stays, if need be without records. So a segment
    // says itself which ones it has replaced, and the log does not end too early.
    void begin_segment(std::int64_t end_offset, LastBatches last_batches) {
        x_segment_end = end_offset;
        x_last_batches = std::move(last_batches);
    }

    struct Kept {
        BytesView
            bytes;  // empty: nothing stays. Valid until the next call, and as long as the batch
        std::optional<AbortedEntry> aborted;  // goes into the index of the new segment
        std::uint64_t inflated_bytes = 0;     // of the records that were looked at
    };
    // The batches of a log in their order. Offsets, epochs, sequences and times stay as they are; what must be written again is of
    // magic 2 then. Errors: malformed, too_large, unsupported.
    Result<Kept> keep(const BatchHeader& header, BytesView batch);

 private:
    struct Selection {
        std::vector<bool> stays;  // by record
        std::size_t count = 0;    // that stay
        bool is_whole = true;
        bool has_tombstones = false;
        std::int64_t first_offset = -1;  // of a record, whether it stays or not
        std::uint64_t inflated_bytes = 0;
    };
    bool must_stay(const BatchHeader& header) const;
    Result<Selection> select(const BatchHeader& header, BytesView batch) const;
    Result<BytesView> write_again(const BatchHeader& header, BytesView batch,
                                  const Selection& selection, bool begins_horizon);
    bool is_last(const kafka::Record& record) const;

    const KeyOffsets& x_keys;
    CompactionRules x_rules;
    TransactionTrail x_transactions;
    std::int32_t x_epoch = 0;  // the latest leader epoch so far
    std::int64_t x_segment_end = -1;
    LastBatches x_last_batches;
    Bytes x_written;
};

// Builds a batch again with the records for which `stays` is true. Without keeps_producer it is no
// longer a part of a transaction. Errors: those of Survivors::keep.
Result<Bytes> thin_out(const BatchHeader& header, BytesView batch,
                       const std::function<bool(std::int64_t offset)>& stays, bool keeps_producer);

// Takes the batches and the aborted transactions of a fetch with read_committed, and empties each
// batch of those transactions. The result ends before a batch that is not intact.
Bytes empty_aborted_batches(BytesView batches, std::vector<AbortedTransaction> aborted);

}  // namespace millrace::broker::log
