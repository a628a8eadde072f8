// The records that a share group writes to its dead-letter topic (KIP-1191).
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "broker/queue/delivery/share_partition.h"
#include "lib/base/bytes.h"
#include "lib/kafka/ids.h"

namespace millrace::broker::queue {

// Records of one share partition that wait for their dead letters.
struct DeadRecords {
    std::string group;
    kafka::TopicPartition source;
    std::vector<DeadRange> ranges;  // ascending, and never empty
};

// A queue owns its order, and cancels it by dropping it.
struct LetterOrder {
    DeadRecords records;
    // Gets the offset below which the records may be archived, or nothing after a failure.
    std::function<void(std::optional<std::int64_t>)> done;
};

struct Letters {
    Bytes batch;  // empty if all offsets were those of transaction markers
    std::int32_t count = 0;
    std::int32_t without_copy = 0;  // letters that should have had a key and a value
    std::int64_t end_offset = 0;    // the dead records below it are dealt with
};

struct LetterRules {
    bool copies_records = false;
    std::size_t batch_bytes_max = 0;  // that the dead-letter topic accepts
    std::int64_t timestamp = 0;
    std::size_t shared_bytes_max = 1 << 20;  // of a batch with more than one letter

    // Lowers a limit after the leader has refused a batch as too large. Only the refusal of a single
    // letter can cost a letter its copy. Returns false if no smaller batch can be made.
    bool shrink_below(const Letters& refused);
};

// Makes one batch for the first dead records, and deals with at least one. `stored` has the whole
// batches that the log still holds from the first dead record to stored_end, which lies above it.
// It inflates and compresses, so it belongs on a worker thread.
Letters make_letters(const DeadRecords& records, BytesView stored, std::int64_t stored_end,
                     const LetterRules& rules);

}  // namespace millrace::broker::queue
