// The decisions of `millrace link copy-back`: where a partition goes on, and what is written next.
//
// Produce takes no offsets and no gaps. So committed records are written in order, and each other
// offset is filled with an abort marker of an unused producer, which consumers skip. The producer
// id of every batch and marker tells the offset that it was meant for. The last batch in the source
// therefore shows whether its tail is an earlier copy or the work of another writer.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "lib/base/bytes.h"
#include "lib/base/result.h"
#include "lib/kafka/uuid.h"

namespace millrace::cli {

inline constexpr std::int64_t kFillersInRequest = 1000;
// Each filler costs the source 78 bytes on disk, and a producer's state in memory for a day.
inline constexpr std::int64_t kGapMax = 1'000'000;
// The default batch.size of Java's producer, which every topic should take.
inline constexpr std::size_t kSmallBatchBytes = 16 << 10;

struct CutOver {
    std::int64_t offset = 0;   // the first that the source did not have
    std::int32_t epoch = -1;   // of the record before it; -1: there is none
    std::int64_t id_base = 0;  // a producer id is this plus an offset
};
// Far above the ids that any cluster hands out, and different for each topic that is copied back.
std::int64_t producer_id_base(const kafka::Uuid& topic_id);

// What the source says about a partition.
struct SourceTail {
    std::int64_t end = 0;
    std::int32_t epoch = -1;  // its highest epoch up to that of the cut-over
    std::int64_t epoch_end = -1;
    Bytes last_batch = {};  // needed only if the end is beyond the cut-over
};

struct CopyPosition {
    std::int64_t offset = 0;      // the next to write
    std::int64_t run_start = -1;  // of the records right before it; -1 after a filler
};
// Errors: conflict if the source has lost records, or has records that this cluster lacks.
Result<CopyPosition> resume_position(const CutOver& cut, const SourceTail& tail);

// One request. The source must give it exactly the offsets from `offset` on.
struct CopyStep {
    std::int64_t offset = 0;
    std::int64_t count = 0;
    Bytes batch;  // empty: `count` fillers
    bool continues =
        false;  // its sequence number makes the source refuse it without the step before
};

// The answer to a fetch of committed records at the position.
struct FetchedLog {
    struct Aborted {
        std::int64_t producer_id = 0;
        std::int64_t first_offset = 0;
    };
    BytesView batches;
    std::vector<Aborted> aborted;
};

// The steps that copy what was fetched, up to `end` at most. They advance `position`. Small batches
// are joined. Errors: malformed, unsupported (records in format 0 or 1), too_large (a gap).
Result<std::vector<CopyStep>> plan_copy(const CutOver& cut, CopyPosition& position,
                                        const FetchedLog& log, std::int64_t end,
                                        std::size_t joined_bytes = kSmallBatchBytes);
// The steps that fill all offsets from the position up to `end`. Errors: too_large above kGapMax.
Result<std::vector<CopyStep>> plan_gap(CopyPosition& position, std::int64_t end);

}  // namespace millrace::cli
