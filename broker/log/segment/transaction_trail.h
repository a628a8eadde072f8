// The transactions of a log as a compaction comes by: which records were aborted, and which markers have none left before them.
// Pure; stands for Kafka's CleanedTransactionMetadata. All transactions that it meets have ended.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "broker/log/format/batch_header.h"
#include "broker/log/segment/txn_index.h"

namespace millrace::broker::log {

class TransactionTrail {
 public:
    // The walk begins at an offset; aborted transactions that ended before do not matter.
    TransactionTrail(std::vector<AbortedEntry> aborted, std::int64_t from);

    // Batches in the order of the log, each to one of these. Whether the records of a data batch were aborted:
    bool passes_aborted(const BatchHeader& batch);

    struct Marker {
        bool is_spent = false;                // no record of its transaction is left
        std::optional<AbortedEntry> aborted;  // what the index must go on to say
    };
    // marker: none when the batch is empty or of another kind.
    Marker passes_marker(const BatchHeader& batch, const std::optional<TransactionMarker>& marker);

 private:
    struct Aborted {
        AbortedEntry entry;
        bool has_records = false;
    };
    void advance_to(const BatchHeader& batch);

    std::vector<AbortedEntry> x_aborted;  // by first offset
    std::size_t x_next = 0;
    std::map<std::int64_t, Aborted> x_open_aborted;  // by producer id
    std::set<std::int64_t> x_open_committed;
};

}  // namespace millrace::broker::log
