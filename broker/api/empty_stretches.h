// Stretches of a log that hold no record for a client, and how a fetch gets past them.
#pragma once

#include "broker/api/exchange.h"
#include "broker/log/partition_log.h"

namespace millrace::broker::api {

// Whole batches that were read for one partition.
struct Stretch {
    FilePiece piece;
    std::int64_t end_offset = 0;
};

// Whether a message set has a message at or above an offset. One that is cut short counts: its client asks for more bytes.
bool reaches(BytesView set, std::int64_t offset);

// The offset up to which a stretch has no records for a client that got this set of earlier ones, or an empty one.
std::int64_t end_of_gap(const Stretch& stretch, BytesView set);

// Compaction leaves an empty batch at the end of a segment. librdkafka takes an answer of nothing else for a record that is too large,
// and after ten of them it fails. So a consumer gets what follows, where anything does.
Result<log::ReadResult> read_past_empty_batches(log::PartitionLog& log, log::ReadRequest request);

}  // namespace millrace::broker::api
