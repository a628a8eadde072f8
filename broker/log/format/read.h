// What a read of a log asks for, and what it finds.
#pragma once

#include <cstdint>
#include <memory>

#include "lib/runtime/file_system.h"

namespace millrace::broker::log {

struct ReadRequest {
    std::int64_t offset = 0;
    std::int64_t upper_bound = 0;  // exclusive: log end, high watermark or last stable offset
    std::uint32_t max_bytes = 0;
    bool whole_batch_min = false;  // yield the first batch even when it is above max_bytes
    bool always_check = false;     // also what was written a moment ago
    bool shares_checks = false;    // a long range that another read has just verified is trusted
    bool reads_deleted = false;    // below the start of the log, while the segment is still there
};

// A stretch of whole batches in a file.
struct ReadResult {
    std::shared_ptr<runtime::File> file;  // null when size is 0; reading it may block
    std::uint64_t position = 0;
    std::uint32_t size = 0;
    std::int64_t base_offset = -1;  // of the first batch; at most the offset asked for
    std::int64_t end_offset = -1;   // behind the last batch; the offset asked for when size is 0
    std::int64_t segment_base_offset = -1;
    bool needs_check = false;  // by LogView::verify, before the bytes are passed on
};

// One of the batches of a read.
struct ListedBatch {
    std::int64_t base_offset = 0;
    std::int64_t end_offset = 0;
    std::uint32_t position = 0;  // from the start of the read
    std::uint32_t size = 0;
    bool is_aborted = false;  // it holds records of an aborted transaction
    bool is_empty = false;    // it is a transaction marker, or compaction has left only its header
};

struct TimestampAndOffset {
    std::int64_t timestamp = -1;
    std::int64_t offset = -1;
    std::int32_t leader_epoch = -1;
};

struct AbortedTransaction {
    std::int64_t producer_id = 0;
    std::int64_t first_offset = 0;
};

}  // namespace millrace::broker::log
