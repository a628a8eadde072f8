// What a producer's batch must fulfil, record by record, and what becomes of one that does not suit its topic: it is compressed
// otherwise, or its records are numbered. Stands for Kafka's LogValidator. Pure: it may run on any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/format/log_config.h"
#include "lib/base/bytes.h"
#include "lib/kafka/error_code.h"

namespace millrace::broker::log {

// Of one batch, inflated: what is above is an attack on the memory.
inline constexpr std::size_t kInflatedBytesMax = 128 << 20;

// Why one record of a batch is the reason to refuse it.
struct RecordError {
    std::int32_t index = 0;  // in the batch
    std::string message;
};

struct ValidBatch {
    kafka::ErrorCode error = kafka::ErrorCode::none;
    std::string message;                     // for people; may be empty
    std::vector<RecordError> record_errors;  // producers send the other records again (KIP-467)
    BytesView bytes;                         // the whole batch: as it came, or rewritten
    Bytes rewritten;
    std::int64_t max_timestamp =
        -1;  // of its records; headers of some producers say something else
};

// records: exactly one batch of magic 2, which must outlive the answer.
ValidBatch validate_batch(BytesView records, const TopicPartition& partition,
                          const LogConfig& config, std::int64_t now_millis);

// What is known of a flawless batch without its topic's settings. Its checksum is correct, and its
// records are well formed and numbered from 0.
struct BatchScan {
    BytesView bytes;
    std::int64_t min_timestamp = 0;  // as in kafka::RecordScan
    std::int64_t max_timestamp = -1;
    bool has_null_key = false;
};

// Reads every byte of the batch at the start of `records`. Returns nothing if the batch has a flaw,
// or if it inflates to more than the budget. The work of inflating is subtracted from the budget.
std::optional<BatchScan> scan_batch(BytesView records, std::size_t& inflate_budget);

// Returns the result of validate_batch if that needs no compressing, and no inflating beyond a
// small batch within the budget. Otherwise it returns nothing, as it does for messages of magic 0
// and 1. With a scan of these bytes, a batch that suits its topic is accepted by its header alone.
std::optional<ValidBatch> validate_quickly(BytesView records, const TopicPartition& partition,
                                           const LogConfig& config, std::int64_t now_millis,
                                           const BatchScan* scan, std::size_t& inflate_budget);

}  // namespace millrace::broker::log
