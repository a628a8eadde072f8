// Finds where two logs of a partition part, from a few of their batches. A batch that has the same
// offsets, leader epoch and checksum in both stands for all that precedes it, unless a sample differs.
#pragma once

#include <functional>
#include <optional>

#include "broker/link/partition/mirror_record.h"
#include "broker/log/format/batch_header.h"
#include "lib/jobs/job.h"

namespace millrace::broker::link {

using FoundBatch = std::optional<log::BatchHeader>;

struct ComparedLog {
    std::int64_t start = 0;
    std::int64_t end = 0;
    // The first batch that ends at this offset or later.
    std::function<jobs::Job<FoundBatch>(std::int64_t offset)> batch_at;
    std::function<bool()> reads_ahead;  // so that the next batch costs little
};

struct Comparison {
    std::int64_t common_end = 0;
    std::int64_t own_end = 0;
    std::int64_t tail = 0;  // the offsets behind common_end that this cluster still has
    std::optional<std::int64_t> common_time = std::nullopt;  // of the last common batch
    std::int64_t head = 0;  // the offsets that following the source's start would delete early
    std::int64_t sampled_from = INT64_MAX;  // the first offset that was passed over
};

// A batch that the source has deleted or compacted counts as common only if it lies before the
// cut-over of an earlier link between the two, and no other batch there differs. Without a cut-over,
// the same producer may have filled both logs, so every batch is compared while both read ahead, and
// then evenly spread samples. Errors: those of batch_at.
jobs::Job<Comparison> compare_logs(ComparedLog own, ComparedLog source,
                                   std::optional<mirror::CutOver> cut_over, std::int64_t samples);

}  // namespace millrace::broker::link
